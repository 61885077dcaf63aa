//! Applies a recipe's etcd users and roles to a real member using the node's script, then tests
//! them with the recipe's client certificates.

use crate::etcd_tls::{Etcd, identity, lay_out, recipe, start, today, words};
use crate::support::{etcd_binaries, imgbuild, must, run, scratch};
use imgbuild_cluster::secrets::{SecretFiles, SecretValues};
use imgbuild_pki::ClusterSecret;
use serde_json::{Value, json};
use std::fs::Permissions;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

const CLIENTS: &str = "[[pki.client]]\nname = \"app\"\ncommon_name = \"The App\"\n\
    [[pki.client]]\nname = \"prometheus\"\n[[pki.client]]\nname = \"backup\"\n\
    [[pki.client]]\nname = \"gateway\"\ncommon_name = \"\"\n\
    [[secret]]\nname = \"first\"\n[[secret]]\nname = \"second\"\n";

/// An etcdctl wrapper that allows one change and fails the next, simulating a power cut between
/// them.
const CUT: &str = "#!/bin/sh
case \"$1 $2\" in
    'role add' | 'role delete' | 'role grant'* | 'role revoke'* | 'user add' | 'user delete' | \\
        'user grant'* | 'user revoke'* | 'auth enable')
        [ ! -e CHANGED ] || exit 1
        : >CHANGED
        ;;
esac
exec ETCDCTL \"$@\"
";

/// An etcdctl wrapper that swaps in a new desired state just before the script finishes.
const LATE: &str = "#!/bin/sh
[ \"$1\" != auth ] || [ ! -e LATER ] || mv LATER WISHED
exec ETCDCTL \"$@\"
";

const WISHED: &str = "node/usr/local/lib/imgbuild/etcd-users.txt";

/// An etcd member along with its node's files.
struct Node {
    dir: tempfile::TempDir,
    etcd: Etcd,
}

fn executable(path: &Path, text: &str) {
    fs_err::write(path, text).unwrap();
    fs_err::set_permissions(path, Permissions::from_mode(0o755)).unwrap();
}

impl Node {
    fn start(rights: &str) -> Self {
        let dir = scratch();
        let recipe = recipe(rights, CLIENTS);
        lay_out(&recipe, [7; 32], today(), dir.path());
        let etcd = start(&recipe, dir.path());
        let node = Self { dir, etcd };
        // Adapt root's etcdctl wrapper to the test's paths and address.
        let wrapper = node.path("node/usr/local/sbin/etcdctl");
        let text = fs_err::read_to_string(&wrapper).unwrap();
        let program = etcd_binaries().join("etcdctl");
        let text = text
            .replace("10.0.0.10:2379", &format!("127.0.0.1:{}", node.etcd.client))
            .replace("/etc/", &format!("{}/etc/", node.path("node").display()))
            .replace("/usr/local/bin/etcdctl", program.to_str().unwrap());
        executable(&wrapper, &text);
        let script = node.path("node/usr/local/lib/imgbuild/etcd-users");
        let text = fs_err::read_to_string(&script).unwrap();
        executable(&script, &text);
        for (name, text) in [("cut", CUT), ("late", LATE)] {
            fs_err::create_dir(node.path(name)).unwrap();
            let text = text
                .replace("CHANGED", node.path("changed").to_str().unwrap())
                .replace("LATER", node.path("later").to_str().unwrap())
                .replace("WISHED", node.path(WISHED).to_str().unwrap())
                .replace("ETCDCTL", wrapper.to_str().unwrap());
            executable(&node.path(name).join("etcdctl"), &text);
        }
        node
    }

    fn path(&self, below: &str) -> PathBuf {
        self.dir.path().join(below)
    }

    /// Returns the command of `etcd-users.service`, using the etcdctl in `ctl`.
    fn apply_users(&self, mark: &str, ctl: &str) -> Command {
        let own = self.path("node/usr/local/lib/imgbuild");
        let mut command = Command::new(own.join("etcd-users"));
        command
            .arg(own.join("etcd-users.txt"))
            .arg(self.path(mark))
            .env(
                "PATH",
                format!("{}:/usr/bin:/bin", self.path(ctl).display()),
            );
        command
    }

    /// Generates the users file for a recipe with the sections in `rights`, and writes it to
    /// `file`.
    fn change(&self, rights: &str, file: &str) {
        let other = scratch();
        lay_out(&recipe(rights, CLIENTS), [7; 32], today(), other.path());
        fs_err::copy(other.path().join(WISHED), self.path(file)).unwrap();
    }

    /// Runs etcdctl with a client's certificate. Returns whether it succeeded, and its output.
    fn may(&self, client: &str, does: &[&str]) -> (bool, String) {
        let admin = self.path("admin");
        self.etcd.ctl(
            &words(&identity(&admin.join("ca.crt"), &admin, client)),
            does,
        )
    }

    #[track_caller]
    fn assert_allowed(&self, client: &str, does: &[&str]) -> String {
        let (may, output) = self.may(client, does);
        assert!(may, "{client} {does:?}: {output}");
        output
    }

    #[track_caller]
    fn assert_denied(&self, client: &str, does: &[&str]) {
        let (may, output) = self.may(client, does);
        assert!(
            !may && output.contains("permission denied"),
            "{client} {does:?}: {output}"
        );
    }

    /// Fetches an HTTP endpoint with a client's certificate.
    #[track_caller]
    fn page(&self, client: &str, page: &str) -> String {
        must(self.curl(client, page).arg("--fail"))
    }

    /// Calls the JSON gateway, and returns its answer even if that is an error.
    #[track_caller]
    fn call(&self, client: &str, method: &str, token: &str, request: &Value) -> String {
        let mut curl = self.curl(client, &format!("v3/{method}"));
        curl.args(["--header", &format!("Authorization: {token}")]);
        must(curl.args(["--data", &request.to_string()]))
    }

    /// Logs in at the JSON gateway, and returns the token.
    fn log_in(&self, name: &str, password: &str) -> Option<String> {
        let request = json!({ "name": name, "password": password });
        let answer = self.call("gateway", "auth/authenticate", "", &request);
        let token = serde_json::from_str::<Value>(&answer).unwrap()["token"].take();
        assert!(
            token.is_string() || answer.contains("authentication failed"),
            "{answer}"
        );
        token.as_str().map(str::to_owned)
    }

    fn curl(&self, client: &str, page: &str) -> Command {
        let admin = self.path("admin");
        let mut curl = Command::new("curl");
        curl.args(["--silent", "--show-error", "--noproxy", "*", "--cacert"])
            .arg(admin.join("ca.crt"))
            .arg("--cert")
            .arg(admin.join(format!("{client}.crt")))
            .arg("--key")
            .arg(admin.join(format!("{client}.key")))
            .arg(format!("https://127.0.0.1:{}/{page}", self.etcd.client));
        curl
    }

    /// Returns an imgbuild command that uses the admin bundle.
    fn imgbuild(&self, does: &[&str]) -> Command {
        let mut command = imgbuild();
        command.arg(does[0]).arg("vm-1node").args(&does[1..]);
        let endpoint = format!("https://127.0.0.1:{}", self.etcd.client);
        command.args(["--endpoints", &endpoint, "--admin"]);
        command.arg(self.path("admin"));
        command
    }
}

#[test]
fn clients_get_the_permissions_in_the_recipe() {
    let mut node = Node::start(
        "[[etcd.role]]\nname = \"app\"\nread_write = [\"/app/*\"]\nread = [\"/config\", \"/shared/*\"]\n\
         [[etcd.role]]\nname = \"all\"\nread = [\"*\"]\n\
         [[etcd.user]]\nname = \"The App\"\nroles = [\"app\"]\n\
         [[etcd.user]]\nname = \"backup\"\nroles = [\"all\", \"root\"]\n",
    );
    let admin = node.path("admin");
    let root = identity(&admin.join("ca.crt"), &admin, "client");
    node.etcd.wait_until_healthy(&words(&root));
    for key in ["/app/x", "/config", "/config/x", "/shared/x"] {
        node.assert_allowed("prometheus", &["put", key, "1"]);
    }

    // A power cut after each individual change only delays completion.
    let mark = "etcd/member/imgbuild-users";
    let mut cuts = 0;
    while !run(&mut node.apply_users(mark, "cut")).status.success() {
        cuts += 1;
        assert!(cuts < 30, "it never ends");
        assert!(!node.path(mark).exists(), "it is not done");
        assert!(node.path("changed").exists(), "nothing was done");
        fs_err::remove_file(node.path("changed")).unwrap();
        node.assert_allowed("client", &["put", "/other", "1"]);
    }
    assert!(cuts > 10, "only {cuts} times something was left to do");

    node.assert_allowed("app", &["put", "/app/x", "2"]);
    node.assert_allowed("app", &["get", "--prefix", "/shared/"]);
    node.assert_allowed("app", &["get", "/config"]);
    node.assert_denied("app", &["put", "/config", "2"]);
    node.assert_denied("app", &["get", "/config/x"]);
    node.assert_denied("app", &["get", "--prefix", "/"]);
    node.assert_denied("app", &["user", "add", "me", "--no-password"]);
    node.assert_denied("prometheus", &["put", "/app/x", "3"]);
    assert!(
        node.page("prometheus", "metrics")
            .contains("etcd_server_has_leader 1")
    );
    assert!(node.page("prometheus", "health").contains("true"));
    for page in ["livez", "readyz"] {
        assert!(node.page("app", page).contains("ok"), "{page}");
    }
    let saved = node.path("backup.db");
    node.assert_allowed("backup", &["snapshot", "save", saved.to_str().unwrap()]);

    // imgbuild's own operations still work, both remotely and on the node.
    let status = must(&mut node.imgbuild(&["status"]));
    assert!(status.contains("leader"), "{status}");
    let saved = node.path("saved.db");
    must(&mut node.imgbuild(&["snapshot", saved.to_str().unwrap()]));
    must(&mut node.imgbuild(&["defrag", "--compact", "--yes"]));
    let own = || Command::new(node.path("node/usr/local/sbin/etcdctl"));
    assert!(must(own().args(["member", "list"])).contains("started"));

    // Manual changes persist until the recipe changes, no matter which node boots.
    must(own().args(["role", "add", "mine"]));
    assert_eq!(must(&mut node.apply_users(mark, "node/usr/local/sbin")), "");
    assert!(must(own().args(["role", "list"])).contains("mine"));

    // Three nodes apply a new configuration concurrently. Permissions that are no longer listed are
    // revoked.
    node.change(
        "[[etcd.role]]\nname = \"app\"\nread = [\"/app/*\"]\nread_write = [\"/shared/*\"]\n\
         [[etcd.user]]\nname = \"The App\"\nroles = [\"app\"]\n\
         [[etcd.user]]\nname = \"prometheus\"\nroles = [\"app\"]\n",
        WISHED,
    );
    let nodes = [mark, "second", "third"].map(|mark| {
        let mut command = node.apply_users(mark, "node/usr/local/sbin");
        let command = command.stdin(Stdio::null()).stdout(Stdio::null());
        command.spawn().unwrap()
    });
    for mut one in nodes {
        assert!(one.wait().unwrap().success());
    }
    node.assert_allowed("app", &["put", "/shared/x", "2"]);
    node.assert_denied("app", &["put", "/app/x", "3"]);
    node.assert_denied("app", &["get", "/config"]);
    node.assert_allowed("prometheus", &["get", "/app/x"]);
    node.assert_denied("backup", &["get", "/app/x"]);
    assert_eq!(
        node.assert_allowed("client", &["role", "list"]),
        "app\nroot\n"
    );

    // Data restored from a snapshot has no marker file, so everything is reconciled again. A
    // permission that etcdctl cannot revoke individually is removed along with its role.
    must(own().args(["role", "grant-permission", "app", "read", "a \"b"]));
    node.assert_allowed("app", &["get", "a \"b"]);
    let again = || {
        fs_err::remove_file(node.path(mark)).unwrap();
        must(&mut node.apply_users(mark, "node/usr/local/sbin"))
    };
    again();
    node.assert_denied("app", &["get", "a \"b"]);
    node.assert_allowed("app", &["put", "/shared/x", "3"]);
    assert_eq!(again(), "etcdctl auth enable\n");
    must(own().args(["auth", "disable"]));
    must(&mut node.apply_users(mark, "node/usr/local/sbin"));
    node.assert_denied("app", &["get", "/config"]);

    // A change deployed while the script is running is not lost.
    node.change(
        "[[etcd.role]]\nname = \"late\"\nread = [\"/config\"]\n\
         [[etcd.user]]\nname = \"The App\"\nroles = [\"late\"]\n",
        "later",
    );
    fs_err::remove_file(node.path(mark)).unwrap();
    must(&mut node.apply_users(mark, "late"));
    node.assert_allowed("app", &["get", "/config"]);
    node.assert_denied("app", &["get", "/shared/x"]);
}

#[test]
fn gateway_clients_log_in_with_the_passwords_in_the_recipe() {
    let users = |password: &str| {
        format!(
            "[[etcd.role]]\nname = \"app\"\nread_write = [\"app\"]\n\
             [[etcd.user]]\nname = \"The App\"\nroles = [\"app\"]\n{password}\n\
             [[etcd.user]]\nname = \"manual\"\n"
        )
    };
    let with = |secret: &str| users(&format!("password.secret = \"{secret}\""));
    let secrets = SecretValues::new(&ClusterSecret::from_bytes([7; 32]), SecretFiles::new());
    let [first, second] = ["first", "second"].map(|name| {
        let value = secrets.get(recipe("", CLIENTS).secret(name).unwrap(), None);
        value.unwrap().to_text().expose().to_owned()
    });
    let mut node = Node::start(&with("first"));
    let admin = node.path("admin");
    let root = identity(&admin.join("ca.crt"), &admin, "client");
    node.etcd.wait_until_healthy(&words(&root));
    node.assert_allowed("client", &["user", "add", "manual:by-hand"]);
    let apply = |rights: &str| {
        node.change(rights, WISHED);
        let log = must(&mut node.apply_users("mark", "node/usr/local/sbin"));
        assert!(!log.contains(&first) && !log.contains(&second), "{log}");
    };
    // The keys "app" and "all", in base64.
    let put = |client: &str, token: &str, key: &str| {
        node.call(client, "kv/put", token, &json!({ "key": key }))
    };
    let may_put = |token: &str| put("gateway", token, "YXBw").contains("\"revision\"");

    apply(&with("first"));
    let token = node.log_in("The App", &first).unwrap();
    assert!(may_put(&token) && !may_put(""));
    assert!(put("gateway", &token, "YWxs").contains("permission denied"));
    assert!(put("app", &token, "YXBw").contains("CommonName"));
    node.assert_allowed("app", &["put", "app", "by certificate"]);

    // After any change of the users, etcd asks the holders of signed tokens to log in again.
    apply(&format!("{}[[etcd.user]]\nname = \"new\"\n", with("first")));
    assert!(put("gateway", &token, "YXBw").contains("revision of auth store is old"));
    assert!(may_put(&node.log_in("The App", &first).unwrap()));

    apply(&with("second"));
    assert_eq!(node.log_in("The App", &first), None);
    assert!(may_put(&node.log_in("The App", &second).unwrap()));

    apply(&users(""));
    assert_eq!(node.log_in("The App", &second), None);
    node.assert_allowed("app", &["put", "app", "still by certificate"]);

    // etcd ignores a new password for a user that was created without one.
    apply(&with("first"));
    assert!(may_put(&node.log_in("The App", &first).unwrap()));
    assert!(node.log_in("manual", "by-hand").is_some());
}
