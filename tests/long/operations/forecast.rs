//! `deploy --dry-run` on the cluster with a past judges the forecast of `diff`.

use crate::support::fixtures::inputs::replace_in;
use crate::support::nodes::past::Past;
use crate::support::program::json_output::message;
use crate::support::{imgbuild, must, run};
use serde_json::Value;
use std::process::Output;

/// Each replaces a text in the recipe. It has the effect of its deploy, or else words of the obstacle.
const EDITS: [(&str, &str, &str); 14] = [
    ("[image]\n", "[image]\n# A comment.\n", "nothing"),
    ("[image]\n", "[image]\nsize = '3G'\n", "nothing"),
    ("'/app/*'", "'/app/*', '/more/*'", "certificates"),
    (
        "[etcd]\n",
        "[pki]\nkey = 'rsa-2048'\nauthority_key = 'p256'\n[etcd]\n",
        "certificates",
    ),
    ("[etcd]\n", "[etcd]\nsnapshot_count = 7000\n", "etcd"),
    (
        "[etcd]\n",
        "[[file]]\npath = '/etc/a'\ncontent = 'a'\nrestart = []\n[etcd]\n",
        "restart",
    ),
    (
        "[etcd]\n",
        "[[unit]]\nname = 'a.service'\nwanted_by = ['multi-user.target']\n\
         content = \"[Service]\\nExecStart=sleep 1d\"\n[etcd]\n",
        "restart",
    ),
    (
        "[etcd]\n",
        "[[file]]\npath = '/etc/a'\ncontent = 'a'\n[etcd]\n",
        "restart",
    ),
    (
        "[etcd]\n",
        "[kernel]\nargs = ['probe=1']\n[etcd]\n",
        "restart",
    ),
    (
        "[image]\n",
        "[image]\nencrypt = 'key'\n",
        "`image.encrypt` has changed",
    ),
    (
        "[image]\n",
        "[image]\nsecure_boot = 'own'\n",
        "`image.secure_boot` has changed",
    ),
    (
        "[etcd]\n",
        "[pki]\nauthority_key = 'ed25519'\n[etcd]\n",
        "would trust only a CA",
    ),
    (
        "[etcd]\n",
        "[[disk]]\nname = 'ssd'\npath = '/var/lib/etcd'\n[etcd]\n",
        "on a new disk",
    ),
    (
        "name = \"etcd-1\"\n",
        "name = \"etcd-1\"\nmember = false\n",
        "would remove its etcd",
    ),
];

fn read_result(output: &Output) -> Value {
    let printed = str::from_utf8(&output.stdout).unwrap();
    message(printed.lines().next_back().unwrap())["data"].clone()
}

#[test]
fn diff_agrees_with_a_dry_run() {
    let past = Past::start(2);
    past.undo_unlocked_edit();
    for (old, new, expected) in EDITS {
        eprintln!("== {new}");
        replace_in(&past.recipe, old, new);
        // The nodes' network has no mirror.
        let on_host = |verb: &str| {
            let mut command = imgbuild();
            command.arg(verb).arg(&past.recipe);
            command
        };
        if !run(&mut on_host("check")).status.success() {
            must(&mut on_host("lock"));
        }
        let diff = read_result(&run(on_host("diff").arg("--json")));
        let plan = read_result(&past.try_command("imgbuild deploy NAME --dry-run --json"));
        let forecasts = diff["nodes"].as_array().unwrap();
        let mut obstacles = forecasts
            .iter()
            .flat_map(|it| it["obstacles"].as_array().unwrap());
        if let Some(obstacle) = obstacles.next() {
            assert_eq!(obstacle["text"], plan["text"]);
            assert!(plan["text"].as_str().unwrap().contains(expected), "{plan}");
        } else {
            for (index, forecast) in forecasts.iter().enumerate() {
                assert_eq!(forecast["effect"], expected);
                for key in ["effect", "reboots", "units", "reboot_causes"] {
                    assert_eq!(forecast[key], plan["nodes"][index][key], "{key} of {plan}");
                }
            }
        }
        past.type_command("git checkout --quiet .");
    }
}
