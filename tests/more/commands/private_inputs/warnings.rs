//! Secrets that every user of a node could read.

use super::Plain;
use crate::downloads::printed;
use crate::support::fixtures::inputs::assert_says;
use crate::support::{imgbuild, must_fail, run, scratch};

const SECRETS: &str = "[[secret]]\nname = \"word\"\n[[secret]]\nname = \"pair\"\nkind = \"p256\"\n\
                       [[secret]]\nname = \"token\"\nsource = \"token\"\n";

fn with_templates() -> Plain {
    let plain = Plain::new();
    plain.sh(
        r"printf '[Service]\nEnvironment=A={{ secret.word }}\nExecStart=true\n' >unit.j2
        printf '#!/bin/sh\nA={{ secret.word }}\n' >script.j2
        echo '{{ public_key.pair }}' >public.j2
        openssl genpkey -algorithm ed25519 -out own.key
        echo a-token-of-the-user >token",
    );
    plain
}

#[test]
fn warns_of_secrets_that_other_users_can_read() {
    let plain = with_templates();
    let file = |path: &str, rest: &str| format!("[[file]]\npath = \"{path}\"\n{rest}\n");
    let (unit, script) = ("template = \"unit.j2\"", "template = \"script.j2\"");
    let netdev = "/etc/systemd/network/wg.netdev";
    for section in [
        format!("[[unit]]\nname = \"a.service\"\n{unit}"),
        format!("[[unit]]\nname = \"site.service\"\ndrop_in = \"a\"\n{unit}"),
        file("/etc/containers/systemd/a.container", unit),
    ] {
        plain.write(&format!("{SECRETS}{section}\n"));
        let error = must_fail(&mut plain.imgbuild("check"), 3);
        assert_says(&error, &["contains a secret", "LoadCredential="]);
    }
    let cases = [
        (file("/etc/a", "source = \"own.key\""), ""),
        (
            file("/etc/a", "source = \"own.key\"\nmode = \"0644\""),
            "contains a private key",
        ),
        (file("/etc/containers/systemd/a.env", unit), ""),
        (
            file("/opt/a", &format!("{script}\nmode = \"0755\"")),
            "`mode = \"0700\"`",
        ),
        (file("/opt/a", &format!("{script}\nmode = \"0750\"")), ""),
        (
            file("/etc/a", "secret = \"pair\"\nmode = \"0644\""),
            "can read /etc/a",
        ),
        (file("/etc/a", "secret = \"pair\""), ""),
        (file("/etc/a", "template = \"public.j2\""), ""),
        (
            file("/etc/a", "source = \"token\""),
            "contains the secret token",
        ),
        (file("/etc/a", "source = \"token\"\nmode = \"0600\""), ""),
        (
            file(netdev, &format!("{unit}\nmode = \"0644\"")),
            "`group = \"systemd-network\"`",
        ),
        (
            file(netdev, &format!("{unit}\nmode = \"0600\"")),
            "systemd-networkd cannot read",
        ),
        (
            file(
                netdev,
                &format!("{unit}\nmode = \"0640\"\ngroup = \"systemd-network\""),
            ),
            "",
        ),
    ];
    for (section, expected) in cases {
        plain.write(&format!("{SECRETS}{section}\n"));
        let output = run(&mut plain.imgbuild("show"));
        let warnings = String::from_utf8_lossy(&output.stderr);
        assert!(output.status.success(), "{section}\n{warnings}");
        assert_says(&warnings, &[expected]);
        assert_eq!(
            warnings.is_empty(),
            expected.is_empty(),
            "{section}\n{warnings}"
        );
    }
}

#[test]
fn hint_for_a_script_with_a_secret_keeps_it_private() {
    let plain = with_templates();
    let unit = "[[unit]]\nname = \"a.service\"\ncontent = \"[Service]\\nExecStart=/opt/a\"\n";
    for (path, more) in [
        ("/usr/local/bin/a", ""),
        ("/etc/cron.daily/a", ""),
        ("/opt/a", unit),
    ] {
        plain.write(&format!(
            "{SECRETS}{more}[[file]]\npath = \"{path}\"\ntemplate = \"script.j2\"\n"
        ));
        let error = must_fail(&mut plain.imgbuild("build --format layers"), 3);
        assert_says(&error, &["`mode = \"0700\"`"]);
        assert!(!error.contains("0755"), "{error}");
    }
}

#[test]
fn built_in_recipes_keep_their_secrets_private() {
    let dir = scratch();
    for name in ["postgres-3node", "kubernetes-3node"] {
        let shown = printed(imgbuild().current_dir(&dir).args(["show", name]));
        assert!(shown.contains("what a build does"), "{shown}");
        assert!(!shown.contains("warning:"), "{shown}");
    }
}
