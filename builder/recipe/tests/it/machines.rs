//! Recipes whose nodes differ in board or architecture.

use imgbuild_recipe::resolved::{
    ArchiveComponent, ArtifactSource, BootReserve, DiskSize, Firmware, Machine, Node, Warning,
};
use imgbuild_recipe::{LockInputs, Recipe, load, public_recipe};

const ARMHF_PI: &str = "image = { board = 'raspberry-pi', arch = 'armhf' }";

/// Returns a recipe with the PC `a`, and a node `b` with the keys `own`.
fn recipe_text(shared: &str, own: &str) -> String {
    format!(
        "cluster.name = 'home'\nimage.board = 'vm'\nnetwork.subnet = '10.0.0.0/24'\n{shared}\n\
         [[node]]\nname = 'a'\naddress = '10.0.0.10'\n\
         [[node]]\nname = 'b'\naddress = '10.0.0.11'\n{own}\n"
    )
}

#[track_caller]
fn load_mixed(shared: &str, own: &str) -> Recipe {
    load(&recipe_text(shared, own), "home.toml").unwrap()
}

#[track_caller]
fn assert_refused(text: &str, message: &str) {
    let errors = load(text, "home.toml").unwrap_err();
    let messages: Vec<_> = errors.mistakes().iter().map(|one| &one.message).collect();
    assert!(
        messages.iter().any(|one| one.contains(message)),
        "{messages:?}"
    );
}

#[test]
fn node_sets_its_board_or_architecture() {
    for (own, expected) in [
        ("image.board = 'raspberry-pi'", "raspberry-pi/arm64"),
        ("image.arch = 'arm64'", "vm/arm64"),
        (ARMHF_PI, "raspberry-pi/armhf"),
    ] {
        assert_eq!(
            load_mixed("", own).machines(),
            [Machine::PC, expected.parse().unwrap()]
        );
    }
    let json = serde_json::to_value(load_mixed("", ARMHF_PI)).unwrap();
    assert_eq!(
        [&json["image"]["board"], &json["image"]["arch"]],
        ["vm", "amd64"]
    );
    assert_eq!(json["nodes"][0]["image"]["machine"]["arch"], "amd64");
    assert_eq!(json["nodes"][1]["image"]["machine"]["arch"], "armhf");
}

#[test]
fn cluster_settings_reach_only_the_nodes_that_they_fit() {
    let shared = "image.kernel = 'cloud'\nimage.firmware = 'hybrid'\nimage.size = '2G'\n\
                  image.boot_reserve = '128M'\nimage.config_txt = ['gpu_mem=16']";
    let recipe = load_mixed(shared, ARMHF_PI);
    let describe = |node: &Node| {
        (
            node.system.base.kernel_package.to_string(),
            node.image.firmware,
            node.image.size == DiskSize::Fit,
            node.image.boot_reserve != BootReserve::Auto,
            node.system.config_txt.len(),
        )
    };
    let (pc, pi) = (&recipe.nodes[0], &recipe.nodes[1]);
    assert_eq!(
        describe(pc),
        ("cloud".into(), Firmware::Hybrid, false, true, 0)
    );
    assert_eq!(
        describe(pi),
        ("generic".into(), Firmware::Uefi, true, false, 1)
    );
    assert_eq!(
        recipe.image.components_of(pc.machine()),
        [ArchiveComponent::Main]
    );
    assert_eq!(recipe.image.components_of(pi.machine()).len(), 2);

    let image = load_mixed("image.hardware = 'physical'", ARMHF_PI).image;
    assert!(image.is_physical(pc.machine()) && !image.is_physical(pi.machine()));
    assert_eq!(
        [pc, pi].map(|node| image.microcode_of(node.machine()).len()),
        [1, 0]
    );
}

#[test]
fn members_agree_on_the_timing_and_source_of_the_weakest() {
    let settings = |own: &str| {
        let recipe = load_mixed("", own);
        let is_mixed_pace = |one: &Warning| matches!(one, Warning::MixedPace { .. });
        assert!(!recipe.warnings.iter().any(is_mixed_pace));
        let pc = recipe.members().next().unwrap();
        (
            pc.tuning.heartbeat_ms,
            pc.tuning.election_ms,
            pc.etcd.source.as_str(),
        )
    };
    assert_eq!(settings(ARMHF_PI), (500, 5000, "build"));
    assert_eq!(
        settings("image.board = 'raspberry-pi'"),
        (500, 5000, "release")
    );
    assert_eq!(
        settings(&format!("{ARMHF_PI}\nmember = false")),
        (100, 1000, "release")
    );
    load_mixed(
        "etcd.source = 'release'",
        &format!("{ARMHF_PI}\netcd.source = 'build'"),
    );
}

#[test]
fn settings_that_cannot_serve_both_machines_are_refused() {
    let download = format!(
        "[[download]]\nurl = 'https://example.org/{{arch}}/x'\npath = '/opt/x'\nsha256 = '{}'",
        "0".repeat(64)
    );
    for (shared, own, message) in [
        ("image.secure_boot = 'own'", "", "has no UEFI Secure Boot"),
        (
            "image.components = ['main']",
            "",
            "must include non-free-firmware",
        ),
        (
            "image.formats = ['qcow2']",
            "",
            "no format for the nodes on raspberry-pi/armhf",
        ),
        (
            "image.kernel = 'linux-image-rt-amd64'",
            "",
            "kernel of both",
        ),
        ("etcd.quota = '2G'", "", "32-bit etcd"),
        (
            "etcd.source = 'release'",
            "",
            "does not release etcd for armhf",
        ),
        (
            &download,
            "",
            "cannot match the files for both amd64 and armhf",
        ),
        ("", "image.firmware = 'hybrid'", "has no BIOS"),
        (
            "",
            "image.kernel = 'cloud'",
            "does not run on a raspberry-pi",
        ),
    ] {
        let own = format!("image.board = 'raspberry-pi'\nimage.arch = 'armhf'\n{own}");
        assert_refused(&recipe_text(shared, &own), message);
    }
    load_mixed(&format!("{download}\nnodes = ['b']"), ARMHF_PI);
    assert_refused(
        &recipe_text("", "image.arch = 'armhf'"),
        "`node.image.arch`: board",
    );
    let only_pis =
        recipe_text("", ARMHF_PI).replace("name = 'a'", &format!("name = 'a'\n{ARMHF_PI}"));
    assert_refused(&only_pis, "no node is the machine of [image]");
}

#[test]
fn postgresql_on_two_architectures_gets_a_warning() {
    let is_warned = |shared, own| {
        let warnings = load_mixed(shared, own).warnings;
        warnings
            .iter()
            .any(|one| matches!(one, Warning::MixedPostgres { .. }))
    };
    assert!(is_warned("image.packages = ['postgresql-17']", ARMHF_PI));
    assert!(!is_warned("image.packages = ['postgresql-17']", ""));
    assert!(!is_warned(
        "image.packages = ['postgresql-client']",
        ARMHF_PI
    ));
}

#[test]
fn lock_notices_a_feature_that_is_new_to_one_machine() {
    let inputs = |shared| {
        LockInputs::of(&load_mixed(
            shared,
            &format!("{ARMHF_PI}\naccess.deploy = true"),
        ))
    };
    let before = inputs("");
    assert_eq!(before.get("node.b.image.board"), Some("raspberry-pi"));
    assert_eq!(before.get("node.a.image.board"), None);
    let conflicts = inputs("access.deploy = true").differences(&before);
    assert_eq!(
        Vec::from_iter(conflicts.iter().map(|one| &one.key)),
        ["machine.vm/amd64"]
    );
}

#[test]
fn public_recipe_keeps_the_features_and_downloads_of_each_machine() {
    let download =
        "[[download]]\nurl = 'https://example.org/{arch}/x?token=hunter2'\npath = '/opt/x'";
    let own = format!(
        "{ARMHF_PI}\naccess.deploy = true\nfirewall.enabled = true\nkernel.modules = ['i2c-dev']\n\
         network.wifi = {{ country = 'DE', ssid = 'home', passphrase_env = 'WIFI' }}\n\
         file = [{{ path = '/etc/x', content = '' }}]"
    );
    for shared in ["", download] {
        let full = load_mixed(shared, &own);
        let text = public_recipe(&recipe_text(shared, &own), &full).unwrap();
        assert!(!text.contains("hunter2"), "{text}");
        let public = load(&text, "home.toml").unwrap();
        assert_eq!(LockInputs::of(&public), LockInputs::of(&full), "{text}");
        for (one, other) in public.nodes.iter().zip(&full.nodes) {
            let has_all = |recipe: &Recipe| recipe.nodes_on(one.machine()).has_all_modules();
            assert_eq!(has_all(&public), has_all(&full));
            assert_eq!(one.system.kernel.modules, other.system.kernel.modules);
            for artifact in &one.system.artifacts {
                let ArtifactSource::Download(download) = &artifact.source else {
                    panic!()
                };
                assert!(download.url.as_str().contains(one.machine().arch.debian()));
            }
        }
    }
}

#[test]
fn quota_that_armhf_cannot_defragment_is_lowered_for_all_members() {
    let mib = imgbuild_base::ByteSize::mib;
    for (quota, own, used, is_lowered) in [
        ("1G", ARMHF_PI, 930, true),
        ("931M", ARMHF_PI, 930, true),
        ("930M", ARMHF_PI, 930, false),
        ("1G", "", 1024, false),
    ] {
        let recipe = load_mixed(&format!("etcd.quota = '{quota}'"), own);
        for member in recipe.members() {
            assert_eq!(member.tuning.quota, Some(mib(used)), "{quota}");
        }
        let warns = |warning: &Warning| matches!(warning, Warning::LoweredQuota { .. });
        assert_eq!(recipe.warnings.iter().any(warns), is_lowered, "{quota}");
    }
}

#[test]
fn unlocked_edits_of_etcd_and_protection_are_reverted_for_running_nodes() {
    let states = [
        ("etcd.source = 'debian'", ""),
        ("etcd.version = '3.6.14'", ""),
        ("etcd.source = 'build'", "etcd.version = '3.5.21'"),
    ];
    for (shared, own) in states {
        let locked = load_mixed(shared, own);
        for (shared, own) in states {
            let protected = format!("image.secure_boot = 'own'\nimage.encrypt = 'key'\n{shared}");
            let mut edited = load_mixed(&protected, own);
            LockInputs::of(&locked).revert_unlocked(&mut edited);
            assert_eq!(edited.image.secure_boot, locked.image.secure_boot);
            for (edited, locked) in edited.nodes.iter().zip(&locked.nodes) {
                assert_eq!(edited.etcd_binaries(), locked.etcd_binaries());
                assert_eq!(edited.image.encrypt, locked.image.encrypt);
            }
        }
    }
}
