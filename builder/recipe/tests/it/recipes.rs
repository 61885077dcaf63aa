//! Tests for valid recipes and how their keys and defaults resolve.

use imgbuild_base::{Arch, ByteSize};
use imgbuild_recipe::RECIPE;
use imgbuild_recipe::etcd_options::OptionValue;
use imgbuild_recipe::language::{DefaultSpec, Section, ValueShape};
use imgbuild_recipe::resolved::{
    Addressing, ArchiveComponent, ConsoleAccess, DerivedAuthority, DiskSize, EtcdSource, KeyKind,
    MemberNode, PkiAuthority, Warning,
};
use imgbuild_recipe::values::{AdvertisedUrl, AutoCompaction, San};
use imgbuild_recipe::{LockInputs, Recipe, builtin, load, reference};
use proptest::prelude::*;
use std::assert_matches;
use std::num::NonZeroU64;

fn smallest(image: &str, rest: &str) -> Recipe {
    let text = format!(
        "[cluster]\nname = \"home\"\n[image]\n{image}\n[network]\nsubnet = \"10.0.0.0/24\"\n\
         [[node]]\nname = \"a\"\naddress = \"10.0.0.10\"\n{rest}"
    );
    load(&text, "smallest.toml").unwrap()
}

#[test]
fn lock_inputs_include_bios_support() {
    let inputs = |image: &str| LockInputs::of(&smallest(image, ""));
    let plain = inputs("board = \"vm\"\nfirmware = \"uefi\"");
    let hybrid = inputs("board = \"vm\"\nfirmware = \"hybrid\"");
    assert_eq!(inputs("board = \"vm\""), hybrid);
    let differences = hybrid.differences(&plain);
    let keys: Vec<&str> = differences.iter().map(|one| one.key.as_str()).collect();
    assert_eq!(keys, ["image.firmware"]);
}

#[test]
fn defaults_depend_on_the_machine() {
    let vm = smallest("board = \"vm\"", "");
    assert_eq!(vm.image.machine.arch, Arch::Amd64);
    assert_eq!(
        vm.nodes[0].image.size,
        DiskSize::AtLeast(ByteSize::mib(1024))
    );
    assert_eq!(vm.image.components, [ArchiveComponent::Main]);
    assert_matches!(
        vm.nodes[0].member().unwrap().etcd.source,
        EtcdSource::Release { .. }
    );
    let tuning = vm.nodes[0].member().unwrap().tuning;
    assert_eq!((tuning.heartbeat_ms, tuning.election_ms), (100, 1000));
    assert_eq!(tuning.quota, None);

    let pi = smallest("board = \"raspberry-pi\"\narch = \"armhf\"", "");
    assert_eq!(pi.nodes[0].image.size, DiskSize::Fit);
    assert_eq!(
        pi.image.components,
        [ArchiveComponent::Main, ArchiveComponent::NonFreeFirmware]
    );
    assert_matches!(
        pi.nodes[0].member().unwrap().etcd.source,
        EtcdSource::Build { .. }
    );
    let tuning = pi.nodes[0].member().unwrap().tuning;
    assert_eq!((tuning.heartbeat_ms, tuning.election_ms), (500, 5000));

    let debian = smallest("board = \"vm\"\n[etcd]\nsource = \"debian\"", "");
    assert_eq!(
        debian.nodes[0].member().unwrap().etcd.source,
        EtcdSource::Debian
    );
    assert_eq!(
        debian.nodes[0].member().unwrap().etcd.bin_dir.absolute(),
        "/usr/bin"
    );
    assert_eq!(debian.nodes[0].member().unwrap().etcd.version(), None);
}

#[test]
fn node_overrides_cluster_settings() {
    let recipe = smallest(
        "board = \"vm\"\n[pki]\nextra_sans = [\"lb.example.org\"]\n[etcd]\nheartbeat_ms = 50",
        "extra_sans = [\"10.0.0.99\"]\n[node.network]\ninterface = \"eth3\"\ngateway = \"10.0.0.2\"\n\
         dns = [\"10.0.0.3\"]\nntp = [\"time.example.org\"]\n[node.etcd]\nquota = \"4G\"\n\
         auto_compaction = \"1000 revisions\"\nmetrics = \"off\"\nsnapshot_count = 5\n\
         log_level = \"warn\"\n[[node]]\nname = \"b\"\naddress = \"10.0.0.11\"\n\
         [node.network]\nmode = \"dhcp\"\n[node.etcd]\nheartbeat_ms = 70",
    );
    let members: Vec<_> = recipe.members().collect();
    let [first, second] = members[..] else {
        panic!()
    };
    assert_eq!(first.firewall, None);
    assert_eq!(first.network.interface.as_str(), "eth3");
    let gateway = Some("10.0.0.2".parse().unwrap());
    assert_eq!(first.network.addressing, Addressing::Static { gateway });
    assert_eq!(
        first.network.dns,
        ["10.0.0.3".parse::<std::net::IpAddr>().unwrap()]
    );
    assert_eq!(first.network.ntp, [San::Dns("time.example.org".into())]);
    assert_eq!(
        first.extra_sans,
        [
            San::Dns("lb.example.org".into()),
            San::Ip("10.0.0.99".parse().unwrap())
        ]
    );
    assert_eq!(first.tuning.quota, Some(ByteSize::mib(4096)));
    let count = NonZeroU64::new(1000).unwrap();
    assert_eq!(
        first.tuning.auto_compaction,
        AutoCompaction::Revisions { count }
    );
    assert_eq!(
        (first.tuning.metrics, first.tuning.snapshot_count),
        (None, Some(5))
    );
    assert_eq!(
        (first.tuning.heartbeat_ms, first.tuning.election_ms),
        (50, 500)
    );

    assert_eq!(second.network.interface.as_str(), "eth0");
    assert_eq!(second.network.addressing, Addressing::Dhcp);
    assert_eq!(
        (second.tuning.heartbeat_ms, second.tuning.election_ms),
        (70, 700)
    );
    assert_eq!(second.tuning.quota, None);
}

#[test]
fn node_etcd_options_merge_over_the_cluster() {
    let recipe = smallest(
        "board = \"vm\"\n[etcd]\nwal_dir = \"/var/lib/etcd-wal\"\nconfig_path = \"/etc/etcd.yml\"\n\
         client_listeners = [\"0.0.0.0:2379\"]\nmetrics_listeners = [\"0.0.0.0:2391\"]\n\
         advertise_client = [\"https://{name}.example.org:2379\"]\n\
         advertise_peer = [\"https://{address}:2380\"]\n\
         [etcd.options]\nmax-request-bytes = 4194304\nunsafe-no-fsync = true\n\
         grpc-keepalive-timeout = \"20s\"\nlog-outputs = [\"stderr\"]\n\
         [etcd.environment]\nGOGC = \"50\"\nGOMEMLIMIT = \"200MiB\"",
        "[node.etcd]\npeer_listeners = [\"10.0.0.10:2390\"]\n\
         [node.etcd.options]\nmax-request-bytes = 2048\npre-vote = false\n\
         [node.etcd.environment]\nGOGC = \"75\"\n\
         [[node]]\nname = \"b\"\naddress = \"10.0.0.12\"\n[node.etcd]\nclient_listeners = []\n\
         advertise_client = []",
    );
    assert_eq!(
        recipe.nodes[0]
            .member()
            .unwrap()
            .etcd
            .wal_dir
            .as_ref()
            .unwrap()
            .absolute(),
        "/var/lib/etcd-wal"
    );
    assert_eq!(
        recipe.nodes[0]
            .member()
            .unwrap()
            .etcd
            .config_path
            .as_ref()
            .unwrap()
            .absolute(),
        "/etc/etcd.yml"
    );
    let members: Vec<_> = recipe.members().collect();
    let (first, second) = (members[0], members[1]);
    let options = &first.tuning.options;
    assert_eq!(options["max-request-bytes"], OptionValue::Number(2048));
    assert_eq!(options["pre-vote"], OptionValue::Flag(false));
    assert_eq!(options.len(), 5);
    assert_eq!(
        second.tuning.options["max-request-bytes"],
        OptionValue::Number(4_194_304)
    );
    let variables = |node: MemberNode<'_>| -> Vec<String> {
        node.tuning
            .environment
            .iter()
            .map(|(name, value)| format!("{name}={}", value.as_str()))
            .collect()
    };
    assert_eq!(variables(first), ["GOGC=75", "GOMEMLIMIT=200MiB"]);
    assert_eq!(variables(second), ["GOGC=50", "GOMEMLIMIT=200MiB"]);
    let told = |urls: &[AdvertisedUrl]| urls.iter().map(ToString::to_string).collect::<Vec<_>>();
    assert_eq!(
        told(&first.advertised.client),
        ["https://a.example.org:2379"]
    );
    assert_eq!(told(&first.advertised.peer), ["https://10.0.0.10:2380"]);
    assert_eq!(first.extra_sans[0], San::Dns("a.example.org".into()));
    assert_eq!(told(&second.advertised.client), [""; 0]);
    assert_eq!(first.tuning.listeners.client.len(), 1);
    assert_eq!(first.tuning.listeners.peer.len(), 1);
    assert_eq!(second.tuning.listeners.client, []);
    assert_eq!(second.tuning.listeners.metrics.len(), 1);
    assert_eq!(
        recipe.warnings[0].to_string(),
        "a: with unsafe-no-fsync a power cut may lose or damage etcd's data"
    );
}

#[test]
fn resolves_every_kind_of_certificate() {
    let recipe = smallest(
        "board = \"vm\"\n[pki]\nkey = \"ed25519\"\nauthority_key = \"rsa-4096\"\n\
         [pki.files]\nca = \"our-ca.crt\"\nserver_key = \"private/server.key\"\n\
         [[pki.client]]\nname = \"prometheus\"\n\
         [[pki.client]]\nname = \"backup\"\ncommon_name = \"root\"\norganisation = \"ops\"\ndays = 30\n\
         key = \"p256\"\nadmin = false\ndir = \"/etc/backup\"\nowner = \"etcd\"\nmode = \"0440\"\n\
         nodes = [\"a\"]\n[[pki.client]]\nname = \"all\"\ndir = \"/etc/all\"",
        "[node.pki]\nkey = \"rsa-2048\"\ngeneration = 3\nleaf_days = 90\n\
         [[node]]\nname = \"b\"\naddress = \"10.0.0.12\"",
    );
    let pki = &recipe.pki;
    assert_eq!(
        pki.authority,
        PkiAuthority::Derived(DerivedAuthority {
            common_name: "etcd-ca",
            key: KeyKind::Rsa4096,
            days: 7300
        })
    );
    let (first, second) = (recipe.nodes[0].pki.leaf, recipe.nodes[1].pki.leaf);
    assert_eq!(
        (first.key, first.generation, first.days),
        (KeyKind::Rsa2048, 3, 90)
    );
    assert_eq!(
        (second.key, second.generation, second.days),
        (KeyKind::Ed25519, 1, 3650)
    );
    assert_eq!(recipe.nodes[0].pki.files.ca.as_str(), "our-ca.crt");
    assert_eq!(
        recipe.nodes[0].pki.files.server.cert.as_str(),
        "etcd/server.crt"
    );
    assert_eq!(
        recipe.nodes[0].pki.files.server.key.as_str(),
        "private/server.key"
    );
    let [prometheus, backup, all] = pki.clients.as_slice() else {
        panic!("{:?}", pki.clients)
    };
    assert_eq!(
        prometheus.common_name.as_ref().unwrap().as_str(),
        "prometheus"
    );
    assert!(prometheus.admin && prometheus.place.is_none());
    assert_eq!(prometheus.leaf, second);
    assert_eq!(backup.organisation.as_ref().unwrap().as_str(), "ops");
    assert_eq!((backup.leaf.days, backup.leaf.key), (30, KeyKind::P256));
    let place = backup.place.as_ref().unwrap();
    assert_eq!((place.mode.bits(), place.owner.as_str()), (0o440, "etcd"));
    assert_eq!(place.nodes.len(), 1);
    assert_eq!(all.place.as_ref().unwrap().nodes.len(), 2);

    let own = smallest(
        "board = \"vm\"\n[pki]\nca_cert = \"../ca.crt\"\nca_key = \"/ca.key\"",
        "",
    );
    assert_matches!(&own.pki.authority,
        PkiAuthority::Own { cert, key: Some(key), .. } if (cert.as_str(), key.as_str()) == ("../ca.crt", "/ca.key"));
}

#[test]
fn resolves_config_txt_lines_on_raspberry_pi() {
    let lines = "config_txt = [\"dtparam=spi=on\", \"dtoverlay=mine\", \"dtparam=speed=1\"]";
    let recipe = smallest(
        &format!("board = \"raspberry-pi\"\n{lines}"),
        "[[node]]\nname = \"b\"\naddress = \"10.0.0.11\"\nimage.config_txt = []",
    );
    let [a, b] = &recipe.nodes[..] else { panic!() };
    assert_eq!(
        (a.system.config_txt.len(), b.system.config_txt.len()),
        (3, 0)
    );
    let files: Vec<String> = a
        .system
        .overlay_files()
        .map(|file| file.to_string())
        .collect();
    assert_eq!(files, ["mine.dtbo"]);
    let idle = recipe.warnings.iter().find_map(|warning| match warning {
        Warning::IdleDeviceTreeParameter { line, .. } => Some(line.as_str()),
        _ => None,
    });
    assert_eq!(idle, Some("dtparam=spi=on"));
    let system = serde_json::to_value(&b.system).unwrap();
    assert_eq!(system.get("config_txt"), None);
}

#[test]
fn warns_about_member_count_and_open_console() {
    let nodes = |count: u8| -> String {
        (1..count)
            .map(|n| {
                format!(
                    "[[node]]\nname = \"n{n}\"\naddress = \"10.0.0.{}\"\n",
                    10 + n
                )
            })
            .collect()
    };
    let four = smallest("board = \"vm\"", &nodes(4));
    assert_eq!(four.warnings, []);
    let nine = smallest("board = \"vm\"", &nodes(9));
    assert_eq!(
        nine.warnings,
        [Warning::ManyMembers {
            members: 9,
            majority: 5
        }]
    );
    let open = smallest("board = \"vm\"\n[access]\nconsole = \"shell\"", "");
    assert_eq!(open.nodes[0].access.console, ConsoleAccess::Shell);
    assert_eq!(open.warnings, [Warning::OpenConsole]);
}

/// Checks apply to every new system, even if automatic updates are off.
#[test]
fn node_checks_extend_the_cluster_checks() {
    let recipe = smallest(
        "board = \"vm\"\n[updates]\nchecks = [\"true\"]",
        "checks = [\"test -e /srv\"]",
    );
    let checks = recipe.nodes[0].checks.iter().map(ToString::to_string);
    assert_eq!(checks.collect::<Vec<_>>(), ["true", "test -e /srv"]);
    assert_eq!(recipe.updates, None);
}

#[test]
fn ipv6_addresses_are_bracketed() {
    let text = "[cluster]\nname = \"six\"\n[image]\nboard = \"vm\"\n[network]\n\
                subnet = \"fd00:7::/64\"\ngateway = \"fd00:7::1\"\n[[node]]\nname = \"a\"\n\
                address = \"fd00:7::10\"\n";
    let recipe = load(text, "six.toml").unwrap();
    assert_eq!(recipe.nodes[0].https_url(2380), "https://[fd00:7::10]:2380");
}

/// Appends each key of `section` that has a fixed default, set to that default.
fn spelled_out(section: &'static Section, text: &mut String) {
    for key in section.keys() {
        if let DefaultSpec::Default(value) = key.absent {
            text.push_str(&format!("{} = {value}\n", key.spec.name));
        }
    }
}

#[test]
fn spelling_out_a_default_changes_nothing() {
    let mut text = String::new();
    for key in RECIPE.keys() {
        let name = key.spec.name;
        let (header, own, section) = match key.shape() {
            ValueShape::Table(section) => (
                format!("[{name}]"),
                match name {
                    "cluster" => "name = \"home\"\n",
                    "image" => "board = \"vm\"\n",
                    "network" => "subnet = \"10.0.0.0/24\"\n",
                    _ => "",
                },
                section,
            ),
            // Skip top-level values and optional repeated sections such as files and units, which
            // have no defaults.
            ValueShape::Text(_) | ValueShape::List(_) | ValueShape::Vars => continue,
            ValueShape::Tables(_) if matches!(key.absent, DefaultSpec::Depends(_)) => continue,
            ValueShape::Tables(section) => (
                format!("[[{name}]]"),
                "name = \"a\"\naddress = \"10.0.0.10\"\n",
                section,
            ),
            _ => unreachable!("only sections at the top, and a path"),
        };
        text.push_str(&format!("{header}\n{own}"));
        spelled_out(section, &mut text);
    }
    assert!(text.contains("zstd_level = 9"));
    assert_eq!(
        load(&text, "all.toml").unwrap(),
        smallest("board = \"vm\"", "")
    );
}

#[test]
fn lock_inputs_name_the_key_that_changed() {
    let one = LockInputs::of(&smallest("board = \"vm\"", ""));
    let same = LockInputs::of(&smallest("board = \"vm\"\nsize = \"1G\"", ""));
    assert_eq!(one, same);
    let other = LockInputs::of(&smallest(
        "board = \"vm\"\npackages = [\"htop\"]\n[etcd]\nsource = \"debian\"",
        "",
    ));
    assert_ne!(one, other);
    let shown: Vec<String> = other
        .differences(&one)
        .iter()
        .map(ToString::to_string)
        .collect();
    assert_eq!(
        shown,
        [
            "etcd.source is \"debian\" in the recipe and \"release\" in the lock",
            "etcd.version is absent in the recipe and \"3.6.18\" in the lock",
            "image.packages is \"htop\" in the recipe and \"\" in the lock",
        ]
    );
    let text = serde_json::to_string(&one).unwrap();
    assert_eq!(serde_json::from_str::<LockInputs>(&text).unwrap(), one);
}

#[test]
fn the_reference_names_every_key() {
    fn check(section: &'static imgbuild_recipe::language::Section, page: &str) {
        for key in section.keys() {
            let row = format!("\n| `{}` |", key.spec.name);
            assert!(page.contains(&row), "[{}] {row}", section.name);
        }
        section.sections().for_each(|inner| check(inner, page));
    }
    let page = reference();
    check(&imgbuild_recipe::RECIPE, &page);
    assert_eq!(page.matches("\n| [`").count(), 16, "a common key is gone");
}

proptest! {
    #[test]
    fn arbitrary_text_never_panics(text in "\\PC{0,200}") {
        let _ = load(&text, "any.toml");
    }

    #[test]
    fn corrupted_recipe_never_panics(at in 0_usize..600, insert in "[\\[\\]={}\",.\\n a0#'-]{0,6}", cut in 0_usize..40) {
        let text = builtin::ALL[0].text;
        let (start, end) = (at.min(text.len()), (at + cut).min(text.len()));
        if text.is_char_boundary(start) && text.is_char_boundary(end) {
            let broken = format!("{}{insert}{}", &text[..start], &text[end..]);
            if let Err(errors) = load(&broken, "broken.toml") {
                prop_assert!(!errors.mistakes().is_empty());
                for mistake in errors.mistakes() {
                    prop_assert!(mistake.span.end <= broken.len());
                }
            }
        }
    }
}
