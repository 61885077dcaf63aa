//! Clients that log in with a password, through restores and changes of keys.

use crate::support::fixtures::inputs::{assert_says, remove_free_space, replace_in};
use crate::support::fixtures::released_version::{Older, VERSION_0_5_0};
use crate::support::nodes::namespaces::{Machines, NODES};
use crate::support::{etcd_binaries, imgbuild, must, scratch};
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use serde_json::{Value, json};
use std::path::PathBuf;
use std::time::UNIX_EPOCH;

const USERS: &str = r#"
[[secret]]
name = "app"
generation = 1

[[pki.client]]
name = "app"
common_name = ""

[[etcd.user]]
name = "app"
roles = ["root"]
password = { secret = "app" }
"#;

struct Site {
    nodes: Machines,
    recipe: PathBuf,
}

impl Site {
    /// Runs `etcd-users.service` the way systemd would.
    fn apply_users(&self) {
        let program = "/usr/local/lib/imgbuild/etcd-users";
        let script = format!("{program} {program}.txt /var/lib/etcd/member/imgbuild-users");
        must(&mut self.nodes.shell("etcd-0", "root", &script));
    }

    /// Fails if the member does not answer at all.
    #[track_caller]
    fn call(&self, member: usize, token: &str, method: &str, body: &Value) -> Value {
        let mut curl = self.nodes.command("curl");
        curl.args([
            "-sS",
            "--max-time",
            "60",
            "--noproxy",
            "*",
            "--cacert",
            "ca.crt",
        ]);
        curl.args([
            "--cert",
            "app.crt",
            "--key",
            "app.key",
            "-d",
            &body.to_string(),
        ]);
        curl.args(["-H", &format!("Authorization: {token}")]);
        curl.arg(format!("https://{}:2379/v3/{method}", NODES[member].1));
        serde_json::from_str(&must(curl.current_dir(self.nodes.admin()))).unwrap()
    }

    fn password(&self) -> String {
        let mut show = imgbuild();
        show.args(["secret", "show"]).arg(&self.recipe).arg("app");
        must(&mut show).trim().to_owned()
    }

    /// etcd's own client sends each request to the next member.
    #[track_caller]
    fn write_with_etcdctl(&self) {
        let mut etcdctl = self.nodes.command(etcd_binaries().join("etcdctl"));
        etcdctl.args(["--cacert=ca.crt", "--cert=app.crt", "--key=app.key"]);
        etcdctl.args(["--dial-timeout=60s", "--command-timeout=60s"]);
        etcdctl.args(["--endpoints", &self.nodes.endpoints()]);
        etcdctl.args(["--user", &format!("app:{}", self.password())]);
        etcdctl
            .args(["put", "a", "b"])
            .current_dir(self.nodes.admin());
        for _ in 0..10 {
            must(&mut etcdctl);
        }
    }

    #[track_caller]
    fn log_in(&self, member: usize) -> String {
        let login = json!({"name": "app", "password": self.password()});
        let answer = self.call(member, "", "auth/authenticate", &login);
        answer["token"].as_str().expect("a token").to_owned()
    }

    /// Returns `ok` or the reason for the refusal, for each member.
    #[track_caller]
    fn try_token(&self, token: &str, method: &str) -> [String; 3] {
        [0, 1, 2].map(|member| {
            let answer = self.call(member, token, method, &json!({"key": "YQ=="}));
            let reason = answer["message"].as_str().unwrap_or("ok");
            reason.trim_start_matches("etcdserver: ").to_owned()
        })
    }

    #[track_caller]
    fn assert_answers(&self, token: &str, expected: &str) {
        assert_eq!(self.try_token(token, "kv/range"), [expected; 3]);
    }
}

#[test]
fn tokens_are_accepted_or_refused_at_once() {
    const INVALID: &str = "invalid auth token";
    let (older, dir) = (Older::compile(VERSION_0_5_0), scratch());
    let (recipe, out) = (
        older.recipe_copy(dir.path(), "vm-3node"),
        dir.path().join("out"),
    );
    remove_free_space(&recipe);
    replace_in(&recipe, "\n[network]", &format!("{USERS}\n[network]"));
    must(
        older
            .imgbuild()
            .arg("build")
            .arg(&recipe)
            .arg("--out")
            .arg(&out),
    );
    let nodes = Machines::start(&recipe, &out, 3);
    let site = Site { nodes, recipe };
    let run = |line: &str| must(&mut site.nodes.imgbuild(line));
    site.apply_users();

    // During the deploy that brings signed tokens, a member accepts at least its own.
    let unsigned = site.log_in(1);
    run("deploy --yes --node etcd-0");
    assert_eq!(site.try_token(&unsigned, "kv/range"), [INVALID, "ok", "ok"]);
    assert_eq!(
        site.try_token(&site.log_in(0), "kv/range"),
        ["ok", INVALID, INVALID]
    );
    site.write_with_etcdctl();
    run("deploy --yes");
    site.assert_answers(&unsigned, INVALID);

    let writes = "for i in $(seq 100); do etcdctl put a $i; done";
    must(&mut site.nodes.shell("etcd-0", "root", writes));
    let late = site.log_in(2);
    // No difference between the members' clocks ends it.
    let claims = URL_SAFE_NO_PAD
        .decode(late.split('.').nth(1).unwrap())
        .unwrap();
    let expiry = serde_json::from_slice::<Value>(&claims).unwrap()["exp"].as_u64();
    assert!(expiry.unwrap() > UNIX_EPOCH.elapsed().unwrap().as_secs() + 9 * 365 * 86_400);
    run("snapshot saved.db");
    run("restore saved.db --confirm vm-3node");
    site.assert_answers(&late, "ok");

    // This token names a revision of the users that the snapshot does not have.
    run("etcdctl role add later");
    let ahead = site.log_in(0);
    run("restore saved.db --confirm vm-3node");
    site.assert_answers(&ahead, "revision of auth store is old");
    let token = site.log_in(0);
    site.assert_answers(&token, "ok");

    assert!(!run("renew").contains("etcd.service"));
    site.assert_answers(&token, "ok");
    assert_says(&run("renew --keys"), &["auth-token.key"]);
    site.assert_answers(&token, INVALID);
    let token = site.log_in(1);
    site.assert_answers(&token, "ok");

    replace_in(&site.recipe, "generation = 1\n", "generation = 2\n");
    run("deploy --yes");
    site.apply_users();
    assert_eq!(site.try_token(&token, "auth/user/list"), [INVALID; 3]);
    site.assert_answers(&site.log_in(2), "ok");
}
