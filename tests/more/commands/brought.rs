//! Certificates, keys, settings and surroundings that owners bring from an existing system.

use crate::downloads::printed;
use crate::support::fixtures::inputs::{assert_says, new_ssh_key, replace_in, small_copy};
use crate::support::fixtures::pi_card::recipe_without_etcd;
use crate::support::program::bash::bash_in;
use crate::support::tools::pypi;
use crate::support::{must, must_fail, run, scratch};
use std::io::{BufRead as _, BufReader, Write as _};
use std::net::TcpListener;
use std::path::PathBuf;
use std::process::Command;

/// A directory with a recipe, whose scripts find it as `$RECIPE`.
struct Owner {
    dir: tempfile::TempDir,
    recipe: PathBuf,
}

impl Owner {
    fn new(more: &str) -> Self {
        let dir = scratch();
        let recipe = small_copy(dir.path(), "debian-3node");
        fs_err::write(&recipe, fs_err::read_to_string(&recipe).unwrap() + more).unwrap();
        Self { dir, recipe }
    }

    fn with_ssh() -> Self {
        let dir = scratch();
        let recipe = small_copy(dir.path(), "vm-3node");
        let key = fs_err::read_to_string(new_ssh_key(dir.path(), "id") + ".pub").unwrap();
        replace_in(
            &recipe,
            "[access]\n",
            &format!("[access]\nssh_keys = [\"{}\"]\n", key.trim()),
        );
        Self { dir, recipe }
    }

    fn bash(&self, script: &str) -> Command {
        let mut bash = bash_in(self.dir.path(), script);
        bash.env("RECIPE", &self.recipe);
        bash
    }

    fn write(&self, name: &str, text: &str) {
        fs_err::write(self.dir.path().join(name), text).unwrap();
    }

    /// Asserts that `check` and a build of all disks refuse the recipe, but a disk for a running cluster does not.
    #[track_caller]
    fn assert_refused_except_for_recovery(&self, says: &[&str]) {
        let error = must_fail(&mut self.bash("imgbuild check $RECIPE"), 3);
        assert_says(
            &error
                .split_whitespace()
                .filter(|word| *word != "│")
                .collect::<Vec<_>>()
                .join(" "),
            says,
        );
        must_fail(&mut self.bash("imgbuild build $RECIPE --format layers"), 3);
        must(&mut self.bash("imgbuild build $RECIPE --format layers --node node1"));
    }
}

const NEW_KEY: &str = "openssl genpkey -algorithm EC -pkeyopt ec_paramgen_curve:P-256 -out ca.key";

#[test]
fn every_ca_that_openssl_and_go_accept_signs() {
    let owner = Owner::new("");
    let request = "openssl req -new -key ca.key -out ca.crt -x509 -days";
    let version_1 = "openssl req -new -key ca.key -subj /CN=old | openssl x509 -req -key ca.key -days 9000 -out ca.crt";
    for make in [
        &format!("{request} 36500 -subj /CN=century"),
        &format!("{request} 2900000 -subj /CN=for-ever"),
        &format!("{request} 9000 -subj /DC=org/DC=example/OU=a/OU=b/CN=directory"),
        &format!("{request} 9000 -subj /O=a+CN=together -multivalue-rdn"),
        &format!(
            "{request} 9000 -subj /CN=anonymous -addext subjectKeyIdentifier=none -addext authorityKeyIdentifier=none"
        ),
        version_1,
    ] {
        must(&mut owner.bash(&format!(
            "rm -rf out; {NEW_KEY}; {make}
            export SOURCE_DATE_EPOCH=$(date +%s)
            imgbuild build $RECIPE --format layers --node node1 --out out --ca-cert ca.crt --ca-key ca.key
            openssl verify -CAfile ca.crt out/admin/client.crt
            unsquashfs -cat out/layers/20-node1-* etc/etcd/kubernetes.pem >server.crt
            unsquashfs -cat out/layers/20-node1-* etc/etcd/kubernetes-key.pem >server.key"
        )));
        // etcd verifies the client's certificate, and etcdctl the server's.
        let mut judge = Command::new("unshare");
        judge
            .args(["-rn", "sh", "-ec", JUDGE])
            .current_dir(&owner.dir);
        must(judge.env("BIN", crate::support::etcd_binaries()));
    }
}

const JUDGE: &str = "ip link set lo up; rm -rf default.etcd; url=https://127.0.0.1:2379
$BIN/etcd --listen-client-urls $url --advertise-client-urls $url --client-cert-auth --trusted-ca-file ca.crt \
    --cert-file server.crt --key-file server.key --heartbeat-interval 10 --election-timeout 100 >etcd.log 2>&1 &
trap 'kill $!; wait' EXIT
$BIN/etcdctl --endpoints $url --dial-timeout 60s --command-timeout 60s --cacert ca.crt \
    --cert out/admin/client.crt --key out/admin/client.key put a b";

#[test]
fn every_option_that_names_a_key_takes_a_pipe() {
    let owner = Owner::new("");
    must(&mut owner.bash(&format!(
        "{NEW_KEY}; openssl req -new -key ca.key -out ca.crt -x509 -days 9000 -subj /CN=ours
        minisign -G -W -p key.pub -s key.sec; ssh-keygen -q -t ed25519 -N '' -f id
        build='imgbuild build {0} --format layers'
        mkfifo named; cat ca.key >named &
        SOURCE_DATE_EPOCH=$(date +%s) $build --out a --ca-cert <(cat ca.crt) --ca-key named
        cat ca.key | SOURCE_DATE_EPOCH=$(date +%s) $build --out a --ca-cert ca.crt --ca-key /dev/stdin
        $build --out b --secret <(cat debian-3node.secret)
        imgbuild release {0} --out release --sign-key <(cat key.sec)
        imgbuild verify release --key <(cat key.pub)
        $build --out b --store store --from release --key <(cat key.pub)
        $build --out b --store store --from release --key key.pub --cache $PWD/cache --cache-sign-key <(cat key.sec) --cache-key <(cat key.pub)
        imgbuild secret encrypt {0} --recipient id.pub
        $build --out b --identity <(cat id)",
        owner.recipe.display()
    )));
}

/// `minisign -G` of version 2.0.1 has created these keys.
#[test]
fn post_quantum_keys_are_refused_with_the_command_that_creates_a_suitable_one() {
    let public = "U0xkXc2zUzoiHwn/DevSqWt/6cOn9KA1OifRieHT4YCnhyL4LsoJEjNu";
    let secret = "U0xTY0Iys2IgKHTY5Dor2dApi/MS13jMoezG9EYCvu1bySf07qIAAAACAAAAAAAAAEAAAAAA\
        E1Wr5CoWHq1xx5fgdHsCFXnfc7B1VTiv2dQ/3dy4jz3rpshspwrNnzWD5/xqobk917gyNQ1e\
        k57Wf9WfhQGJwRFt1Ljy3Np69HCnrowPhdCLYfM28shy1555g8aAy+fhMp7i7QN8w5o=";
    let owner = Owner::new("");
    owner.write("key.pub", &format!("untrusted comment: key\n{public}\n"));
    owner.write("key.sec", &format!("untrusted comment: key\n{secret}\n"));
    for command in [
        "release $RECIPE --out release --sign-key key.sec",
        "build $RECIPE --out out --from release --key key.pub",
        &format!("verify release --key {public}"),
    ] {
        let error = must_fail(&mut owner.bash(&format!("imgbuild {command}")), 1);
        assert_says(&error, &["SLH-DSA", "minisign -G -E"]);
    }
}

#[test]
fn files_that_mention_certificates_or_have_expired_ones_build() {
    let owner = Owner::new("[[file]]\npath = \"/opt/app\"\nsource = \"app/\"\n");
    let output = must(&mut owner.bash(&format!(
        r#"mkdir app; {NEW_KEY}
        openssl req -new -key ca.key -out app/old.pem -x509 -days 1 -subj /CN=old
        echo "sed -n '/-----BEGIN CERTIFICATE-----/,/-----END CERTIFICATE-----/p'" >app/chain.sh
        sed 's/^/# /' app/old.pem >app/example.yaml
        printf '{{"ca": "%s"}}' "$(awk '{{ printf "%s\\n", $0 }}' app/old.pem)" >app/config.json
        imgbuild build $RECIPE --node node1 --out out
        imgbuild inspect out/*.img
        imgbuild pki $RECIPE
        export SOURCE_DATE_EPOCH=$(($(date +%s) + 10 * 365 * 86400))
        imgbuild lock $RECIPE --renew
        imgbuild build $RECIPE --format layers --out out"#
    )));
    assert_says(&output, &["kubernetes.pem"]);
}

fn drop_in(settings: &str) -> String {
    format!(
        "[[unit]]\nname = \"etcd.service\"\ndrop_in = \"ours\"\ncontent = {}\n",
        toml::Value::from(format!("[Service]\n{settings}\n"))
    )
}

#[test]
fn variables_that_etcd_would_not_apply_are_refused_with_the_line_that_works() {
    let file = |path: &str| {
        format!("[[file]]\npath = \"{path}\"\ncontent = \"ETCD_MAX_TXN_OPS='256'\\r\\n\"\n")
    };
    for more in [
        drop_in("Environment=GOGC=50 \"ETCD_MAX_TXN_OPS=256\""),
        drop_in("EnvironmentFile=-/etc/etcd.env") + &file("/etc/etcd.env"),
        file("/etc/default/etcd"),
    ] {
        let owner = Owner::new(&more);
        replace_in(&owner.recipe, "config = \"flags\"", "");
        owner.assert_refused_except_for_recovery(&[
            "ETCD_MAX_TXN_OPS",
            "`max-txn-ops = 256` in [etcd.options]",
        ]);
    }
    // With flags, etcd reads its environment, but exits if a variable is a flag too.
    must(
        &mut Owner::new(&drop_in("Environment=ETCD_MAX_TXN_OPS=256"))
            .bash("imgbuild check $RECIPE"),
    );
    Owner::new(&drop_in("Environment=ETCD_DATA_DIR=/var/x"))
        .assert_refused_except_for_recovery(&["etcd.data_dir"]);
    Owner::new(&drop_in("ExecStart=\nExecStart=/usr/bin/etcd"))
        .assert_refused_except_for_recovery(&["ExecStart="]);
}

#[test]
fn cipher_suites_that_etcd_or_its_clients_cannot_use_are_refused() {
    let with =
        |suite: &str| Owner::new(&format!("[etcd.options]\ncipher-suites = [\"{suite}\"]\n"));
    let working = "TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256";
    with("TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384")
        .assert_refused_except_for_recovery(&["HTTP/2", working]);
    with("TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256")
        .assert_refused_except_for_recovery(&["p256", working]);
    must(&mut with(working).bash("imgbuild check $RECIPE"));
}

#[test]
fn overlay_is_accepted_only_if_fdtoverlay_applies_it_to_a_tree_on_the_card() {
    let dir = scratch();
    let recipe = recipe_without_etcd(dir.path(), "pi-3node", &[""]);
    let text = fs_err::read_to_string(&recipe).unwrap();
    let owner = Owner { dir, recipe };
    let build = |lines: &str, options: &str| {
        let text = text.replacen(
            "[image]\n",
            &format!("[image]\nconfig_txt = [{lines}]\n"),
            1,
        );
        fs_err::write(&owner.recipe, text).unwrap();
        owner.bash(&format!(
            "rm -rf out; imgbuild build $RECIPE --out out {options}"
        ))
    };
    must(&mut build(r#""dtoverlay=pi4-spidev""#, ""));
    crate::support::extract_boot(
        &crate::support::any_image(&owner.dir.path().join("out")),
        &owner.dir.path().join("boot"),
    );
    let error = must_fail(
        &mut build(r#""dtoverlay=pi4-spidev", "dtparam=i2c_arm=on""#, ""),
        3,
    );
    assert_says(&error, &["no effect", "i2c_arm"]);
    for (target, fits) in [
        ("&uart0", true),
        ("&mmcnr", false),
        ("&{/soc}", true),
        ("&{/__overrides__}", false),
    ] {
        owner.write(
            "ours.dts",
            &format!("/dts-v1/; /plugin/; {target} {{ status = \"okay\"; }};"),
        );
        must(&mut owner.bash("dtc -@ -o ours.dtbo ours.dts"));
        let apply = "for tree in $(find boot -name '*.dtb'); do fdtoverlay -i $tree -o /dev/null ours.dtbo && exit; done; false";
        assert_eq!(
            run(&mut owner.bash(apply)).status.success(),
            fits,
            "{target}"
        );
        let output = run(&mut build(r#""dtoverlay=ours""#, "--format layers"));
        assert_eq!(
            output.status.code(),
            Some(if fits { 0 } else { 3 }),
            "{target}: {output:?}"
        );
    }
    owner.write("ours.dtbo", "<html>");
    assert_says(
        &must_fail(&mut build(r#""dtoverlay=ours""#, ""), 3),
        &["not a compiled device tree"],
    );
    assert_says(
        &printed(&mut build(
            r#""dtoverlay=ours""#,
            "--node n0 --format layers",
        )),
        &["no effect"],
    );
}

#[test]
fn ssh_starts_with_any_tmpdir() {
    let owner = Owner::with_ssh();
    for name in [
        "a-workspace-of-a-pipeline-with-a-name-that-is-much-too-long",
        "my tmp",
        "100%d",
    ] {
        let script = format!(
            "mkdir '{name}'; TMPDIR=\"$PWD/{name}\" unshare -rn imgbuild logs $RECIPE etcd-0"
        );
        assert_says(
            &must_fail(&mut owner.bash(&script), 9),
            &["Network is unreachable"],
        );
    }
}

#[test]
fn ansible_reads_the_inventory_in_any_directory() {
    let owner = Owner::with_ssh();
    replace_in(&owner.recipe, "\"etcd-1\"", "\"010\"");
    must(&mut owner.bash("imgbuild build $RECIPE --format layers --out 'my 100% images'"));
    // `ssh -G` prints the settings that it would use, and connects to nothing.
    owner.write("ssh", "#!/bin/sh\nssh -G \"$@\" >settings\n");
    let python = pypi::python(&crate::ansible::PACKAGES);
    let mut ansible = owner.bash("chmod +x ssh; ANSIBLE_HOME=$PWD/home ANSIBLE_SSH_EXECUTABLE=./ssh \"$PYTHON\" -m ansible adhoc -i 'my 100% images/admin/inventory.yml' 010 -m raw -a true; cat settings");
    let settings = must(
        ansible.env("PYTHON", python.get_program()).envs(
            python
                .get_envs()
                .filter_map(|(name, value)| Some((name, value?))),
        ),
    );
    assert_says(
        &settings,
        &[
            "hostname 10.40.0.11",
            "hostkeyalias 010",
            "/my 100% images/admin/ssh_known_hosts",
        ],
    );
}

#[test]
fn downloads_are_revalidated_and_a_401_names_netrc() {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let verify = format!(
        "imgbuild verify http://{}/home",
        listener.local_addr().unwrap()
    );
    // Like a proxy with an old answer, it asks the server only on request.
    std::thread::spawn(move || {
        for mut stream in listener.incoming().map_while(Result::ok) {
            let lines = BufReader::new(&stream).lines().map_while(Result::ok);
            let head: Vec<String> = lines.take_while(|line| !line.is_empty()).collect();
            let status = if head.iter().any(|line| line == "cache-control: max-age=0") {
                401
            } else {
                404
            };
            write!(stream, "HTTP/1.0 {status} No\r\nContent-Length: 0\r\n\r\n").ok();
        }
    });
    let error = must_fail(&mut Owner::new("").bash(&verify), 5);
    assert_says(&error, &["~/.netrc: machine 127.0.0.1 login"]);
}

#[test]
fn error_in_a_very_long_line_is_reported_with_its_column() {
    let owner =
        Owner::new("[[file]]\npath = \"/etc/dashboard.json\"\ntemplate = \"dashboard.j2\"\n");
    owner.write(
        "dashboard.j2",
        &format!("{}{{{{instance}}}}\n", "0".repeat(70_000)),
    );
    let error = must_fail(&mut owner.bash("imgbuild check $RECIPE"), 3);
    assert_says(&error, &["dashboard.j2:1:7000", "instance"]);
    let owner = Owner::new(&format!("[vars]\nlong = [{} oops]\n", "1, ".repeat(30_000)));
    assert!(must_fail(&mut owner.bash("imgbuild check $RECIPE"), 3).len() < 2000);
}
