//! Deploys a service with a typo, and then its correction.

use crate::support::fixtures::inputs::{assert_says, replace_in};
use crate::support::nodes::small_members::SmallMembers;
use crate::support::{must, run};
use serde_json::Value;
use std::io::{BufRead as _, BufReader, Read as _};
use std::process::{Command, Stdio};

const SERVICE: &str = r#"
[[file]]
path = "/etc/app.sh"
content = "echo started on $(uname -n); exec sleep infinity"
restart = ["app.service"]

[[unit]]
name = "app.service"
wanted_by = ["multi-user.target"]
content = "[Service]\nExecStart=sh /etc/app.sh\n"
"#;

/// Returns for each node its shared layers, and whether they are the checkout's.
fn read_layers(members: &SmallMembers) -> Vec<(Value, Value)> {
    let status = run(&mut members.nodes.imgbuild("status --json")).stdout;
    let status: Value = serde_json::from_slice(&status).unwrap();
    let nodes = status["data"]["nodes"].as_array().unwrap().iter();
    nodes
        .map(|node| {
            (
                node["shared_layers"].clone(),
                node["layers_of_checkout"].clone(),
            )
        })
        .collect()
}

#[test]
fn deploy_reports_the_cause_at_once_and_the_correction_is_one_command() {
    let members = SmallMembers::start_with(2, |recipe| {
        fs_err::write(recipe, fs_err::read_to_string(recipe).unwrap() + SERVICE).unwrap();
    });
    replace_in(&members.recipe, "exec sleep", "exec slepe");
    let mut deploy = members.nodes.imgbuild("deploy --yes");
    let deploy = deploy.stdin(Stdio::null()).stdout(Stdio::null());
    let mut deploy = deploy.stderr(Stdio::piped()).spawn().unwrap();
    let (mut notes, mut output) = (BufReader::new(deploy.stderr.take().unwrap()), String::new());
    while !output.contains("--rollback") {
        assert!(notes.read_line(&mut output).unwrap() > 0, "{output}");
    }
    assert_says(
        &output,
        &[
            "still waiting for etcd-",
            "app.service has failed",
            "slepe: not found",
        ],
    );
    must(Command::new("kill").args(["-INT", &deploy.id().to_string()]));
    let mut rest = String::new();
    notes.read_to_string(&mut rest).unwrap();
    deploy.wait().unwrap();
    assert_says(&rest, &["interrupted", "slepe: not found", "--rollback"]);

    replace_in(&members.recipe, "exec slepe infinity", "exec sleep 1000d");
    must(&mut members.nodes.imgbuild("deploy --yes"));
    for node in ["etcd-0", "etcd-1"] {
        members.sh(
            node,
            "case $(cat /etc/app.sh) in *1000d) systemctl is-active app ;; *) false ;; esac",
        );
    }

    let logs =
        |since: &str| must(&mut members.nodes.imgbuild(&format!("logs all --since {since}")));
    assert_says(
        &logs("1h"),
        &[
            "\netcd-0 ",
            "\netcd-1 ",
            "started on etcd-0",
            "started on etcd-1",
        ],
    );
    assert_eq!(logs("2999-01-01"), "");

    let layers = read_layers(&members);
    assert!(
        layers[0] == layers[1] && layers[0].0.is_string() && layers[0].1 == true,
        "{layers:?}"
    );
    let public = format!(
        "[[file]]\npath = \"/etc/new\"\ncontent = \"{}\"\npublic = true\n[[unit]]",
        members.recipe.display()
    );
    replace_in(&members.recipe, "[[unit]]", &public);
    assert_eq!(read_layers(&members)[0].1, Value::Null);
    must(&mut members.nodes.imgbuild("deploy --dry-run"));
    assert_eq!(read_layers(&members)[0].1, false);
}
