//! Plans of changes without a reboot, and what `renew` leaves alone. These nodes have no systemd;
//! the boot `deploy` shows that units follow the plan.

use crate::support::fixtures::inputs::{
    assert_says, first_nodes, keep_few_modules, replace_in, small_copy,
};
use crate::support::nodes::first_year::done;
use crate::support::nodes::namespaces::Machines;
use crate::support::{build, must, must_fail, repository, run, scratch};
use serde_json::Value;
use std::path::PathBuf;

const SECTIONS: &str = r#"file = [
    { path = "/etc/app.conf", content = "app 1", mode = "0644", restart = ["app.service"] },
    { path = "/etc/both.conf", content = "both 1", reload = ["app.service", "plain.service"] },
    { path = "/etc/own.pem", content = "-----BEGIN PUBLIC KEY-----\npem 1" },
    { path = "/opt/notes/first", content = "note 1", restart = [] },
    { path = "/var/lib/seed", content = "seed 1", restart = [] },
]
unit = [
    { name = "app.service", wanted_by = ["multi-user.target"], content = "[Service]\nExecStart=sleep 1d\nExecReload=true" },
    { name = "plain.service", wanted_by = ["multi-user.target"], content = "[Service]\nExecStart=sleep 2d" },
    { name = "once.service", wanted_by = ["multi-user.target"], content = "[Service]\nType=oneshot\nExecStart=echo once 1" },
    { name = "job.service", content = "[Service]\nExecStart=echo job 1" },
    { name = "job.timer", wanted_by = ["timers.target"], content = "[Timer]\nOnCalendar=daily" },
    # more
]
"#;

struct Site {
    nodes: Machines,
    recipe: PathBuf,
    text: String,
    _dir: tempfile::TempDir,
}

impl Site {
    fn start() -> Self {
        let dir = scratch();
        let recipe = small_copy(&dir.path().join("recipe"), "vm-3node");
        keep_few_modules(&recipe);
        let text = fs_err::read_to_string(&recipe).unwrap();
        let text = first_nodes(&text, 1).replace("[image]\n", "[image]\nzstd_level = 1\n");
        let text = format!("{SECTIONS}{text}\n# end");
        fs_err::write(&recipe, &text).unwrap();
        let out = build(recipe.to_str().unwrap(), &dir.path().join("out"));
        let nodes = Machines::start(&recipe, &out, 1);
        Self {
            nodes,
            recipe,
            text,
            _dir: dir,
        }
    }

    /// Writes the initial recipe with these replacements.
    fn edit(&self, edits: &[(&str, &str)]) {
        let text = edits.iter().fold(self.text.clone(), |text, (old, new)| {
            assert!(text.contains(old), "{old}");
            text.replace(old, new)
        });
        fs_err::write(&self.recipe, text).unwrap();
    }

    fn plan(&self) -> Value {
        done(&mut self.nodes.imgbuild("deploy --dry-run"))
    }

    fn sh(&self, script: &str) -> String {
        must(&mut self.nodes.shell("etcd-0", "root", script))
    }
}

#[test]
fn plan_names_the_units_or_the_cause_of_the_reboot() {
    let site = Site::start();
    let live: [(&[(&str, &str)], &str); 7] = [
        (&[("0644", "0600")], "restart app.service"),
        (
            &[("both 1", "both 2")],
            "reload app.service, restart plain.service",
        ),
        (
            &[("both 1", "both 2"), ("1d", "3d")],
            "restart app.service, restart plain.service",
        ),
        (
            &[("{ path = \"/etc/app", "#"), ("daily", "weekly")],
            "restart app.service, restart job.timer",
        ),
        (
            &[("plain.service", "other.service")],
            "start other.service, stop plain.service",
        ),
        (&[("job 1", "job 2"), ("notes/first", "memos/first")], ""),
        (
            &[("note 1", "note 2"), ("[etcd]\n", "[etcd]\nquota = '1G'\n")],
            "restart etcd.service",
        ),
    ];
    for (edits, expected) in live {
        site.edit(edits);
        let plan = site.plan();
        assert!(
            plan["effect"] == "restart" && plan["reboots"] == false,
            "{plan}"
        );
        let units = plan["units"].as_array().unwrap().iter();
        let units: Vec<_> = units
            .map(|unit| format!("{} {}", unit["action"], unit["name"]))
            .collect();
        assert_eq!(units.join(", ").replace('"', ""), expected);
    }
    // The only member cannot be spared.
    assert_says(
        &must_fail(&mut site.nodes.imgbuild("deploy"), 9),
        &["--yes"],
    );
    let text = |flags| must(&mut site.nodes.imgbuild(&format!("deploy --dry-run{flags}")));
    assert_says(
        &text(""),
        &[
            "without a reboot",
            "units on etcd-0:",
            "restart etcd.service",
        ],
    );
    assert_says(&text(" --reboot"), &["reboots", "--reboot was passed"]);

    let more = r#"{ name = "systemd-sysctl.service", mask = true },
        { name = "app.socket", enable = false, content = "[Socket]\nListenStream=81" },"#;
    site.edit(&[
        ("pem 1", "pem 2"),
        ("seed 1", "seed 2"),
        ("once 1", "once 2"),
        ("content = \"note 1\"", "link = \"/etc/hosts\""),
        ("# more", more),
        ("# end", "hostname = 'renamed'"),
    ]);
    let reasons = [
        "reasons to reboot etcd-0:",
        "etc/own.pem: the recipe does not list the units",
        "to avoid this: set `restart =",
        "var/lib/seed: /var, /home and persistent",
        "once.service: the effects of a oneshot",
        "opt/notes/first: changes to a path's type",
        "systemd-sysctl.service: the unit starts early",
        "app.socket: only services",
        "etc/hostname: system settings",
    ];
    assert_says(&text(""), &reasons);

    fs_err::write(site.recipe.with_file_name("large"), vec![b'x'; 17 << 20]).unwrap();
    site.edit(&[("content = \"note 1\"", "source = \"large\"")]);
    assert_says(&site.plan()["reboot_causes"].to_string(), &["16 MiB"]);

    for (unit, error) in [
        ("[\"ap.service\"]", "ap.service"),
        ("[\"getty@.service\"]", "is a template"),
    ] {
        site.edit(&[("[\"app.service\"]", unit)]);
        assert_says(&must_fail(&mut site.nodes.imgbuild("deploy"), 3), &[error]);
    }
}

#[test]
fn renew_leaves_edits_to_deploy() {
    let site = Site::start();
    let boot = site.sh("cat /proc/sys/kernel/random/boot_id");
    let files = || site.sh("cd /etc; stat -c %a app.conf; tail -n 1 own.pem; cat ../opt/*/first");
    let renew = || {
        let certificates = "cat /etc/kubernetes/pki/etcd/*.key";
        let before = site.sh(certificates);
        let output = run(&mut site.nodes.imgbuild("renew --keys"));
        let stderr = String::from_utf8(output.stderr).unwrap();
        assert!(output.status.success(), "{stderr}");
        assert_ne!(site.sh(certificates), before);
        stderr
    };
    let mut edits = vec![
        ("0644", "0600"),
        ("pem 1\"", "pem 2\", restart = []"),
        ("note 1", "note 2"),
    ];
    site.edit(&edits);
    assert_says(
        &renew(),
        &["changes to /etc/own.pem", "have no effect on /var/lib/seed"],
    );
    assert_eq!(files(), "644\npem 1note 1");

    // A new node changes /etc/hosts on the others.
    edits.push((
        "# end",
        "[[node]]\nname = 'worker'\naddress = '10.40.0.20'\nmember = false",
    ));
    site.edit(&edits);
    must(&mut site.nodes.imgbuild("deploy --node etcd-0"));
    assert_eq!(files(), "600\npem 2note 2");
    assert_says(&site.sh("cat /etc/hosts"), &["worker"]);
    assert_eq!(site.sh("cat /proc/sys/kernel/random/boot_id"), boot);
    // Without the worker, which is not running.
    site.edit(&edits[..3]);
    assert_reports_data_in_ram(&site);

    let released = repository().join("tests/released/v0.4.0/node/.");
    let to = site.nodes.root("etcd-0").join("usr/lib/imgbuild");
    must(
        std::process::Command::new("cp")
            .arg("-rL")
            .arg(released)
            .arg(to),
    );
    site.edit(&[]);
    assert_says(
        &must_fail(&mut site.nodes.imgbuild("renew"), 9),
        &["deploy first"],
    );
    assert_says(&site.plan()["reboot_causes"].to_string(), &["too old"]);
}

/// Expects a node on which deploys have replaced /etc/app.conf and other files.
fn assert_reports_data_in_ram(site: &Site) {
    let reported = || {
        let node = done(&mut site.nodes.imgbuild("status"));
        let all = node["data_in_ram"].as_array().unwrap().iter();
        let all = all.map(|data| format!("{} {}", data["path"].as_str().unwrap(), data["size"]));
        all.collect::<Vec<_>>()
    };
    assert_eq!(reported(), [""; 0]);
    site.sh(
        "mkdir -p /opt/app/data /opt/empty /opt/cache; head -c 3M /dev/zero >/opt/app/data/db; \
         : >/opt/empty/lock; echo 1 >/opt/cache/1.tmp; echo 1 >/tmp/1; echo 1 >/var/1; \
         echo 1 >'/etc/a\nfile 1 b'; sleep 1; echo 1 >>/etc/app.conf",
    );
    let mut expected = vec![
        "/opt/app 3145728",
        "/etc/a?file 1 b 4096",
        "/etc/app.conf 4096",
        "/opt/cache 4096",
    ];
    assert_eq!(reported(), expected);

    replace_in(
        &site.recipe,
        "[image]\n",
        "[image]\ndisposable = ['/opt/*.tmp']\n",
    );
    expected.pop();
    assert_eq!(reported(), expected);
    let warning = [
        "etcd-0 has data in RAM",
        "/opt/app (3 MiB, such as data/db)",
        "`persist = true`",
    ];
    assert_says(&must(&mut site.nodes.imgbuild("status")), &warning);
    let plan = |line| String::from_utf8(run(&mut site.nodes.imgbuild(line)).stderr).unwrap();
    assert_says(&plan("deploy --dry-run --reboot"), &warning);
    assert!(!plan("deploy").contains(warning[0]));
    assert_says(&plan("reboot --yes"), &warning);

    // The node's own list decides what an automatic update waits for.
    site.sh(": >/run/imgbuild/update.held");
    let error = must_fail(&mut site.nodes.imgbuild("status"), 9);
    assert_says(
        &error,
        &["does not install its automatic update", "/opt/app"],
    );
    site.sh("rm /run/imgbuild/update.held");
}
