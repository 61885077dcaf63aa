//! etcd's users and roles as the recipe has them: brought to a real member by what a node runs, and then
//! tried with the certificates that the recipe makes.

use crate::etcd_tls::{Etcd, identity, lay_out, recipe, start, today, words};
use crate::support::{etcd_binaries, imgbuild, must, run, scratch};
use std::fs::Permissions;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

const CLIENTS: &str = "[[pki.client]]\nname = \"app\"\ncommon_name = \"The App\"\n\
    [[pki.client]]\nname = \"prometheus\"\n[[pki.client]]\nname = \"backup\"\n";

/// Lets one change of etcd through, and fails at the next, as when power fails between the two.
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

/// Brings what is wished from then on when it is nearly done.
const LATE: &str = "#!/bin/sh
[ \"$1\" != auth ] || [ ! -e LATER ] || mv LATER WISHED
exec ETCDCTL \"$@\"
";

const WISHED: &str = "node/usr/local/lib/imgbuild/etcd-users.txt";

/// A member with what its node has.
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
        // root's etcdctl, with the paths and the address that it has here.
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

    /// What `etcd-users.service` runs, with the etcdctl in `ctl`.
    fn bring(&self, mark: &str, ctl: &str) -> Command {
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

    /// The recipe gets other sections, and this file what follows from them.
    fn change(&self, rights: &str, file: &str) {
        let other = scratch();
        lay_out(&recipe(rights, CLIENTS), [7; 32], today(), other.path());
        fs_err::copy(other.path().join(WISHED), self.path(file)).unwrap();
    }

    /// Whether the holder of a certificate may do this, and what etcdctl says.
    fn may(&self, client: &str, does: &[&str]) -> (bool, String) {
        let admin = self.path("admin");
        self.etcd.ctl(
            &words(&identity(&admin.join("ca.crt"), &admin, client)),
            does,
        )
    }

    #[track_caller]
    fn lets(&self, client: &str, does: &[&str]) -> String {
        let (may, said) = self.may(client, does);
        assert!(may, "{client} {does:?}: {said}");
        said
    }

    #[track_caller]
    fn refuses(&self, client: &str, does: &[&str]) {
        let (may, said) = self.may(client, does);
        assert!(
            !may && said.contains("permission denied"),
            "{client} {does:?}: {said}"
        );
    }

    /// What is served over HTTP to the holder of a certificate.
    #[track_caller]
    fn page(&self, client: &str, page: &str) -> String {
        let admin = self.path("admin");
        let mut curl = Command::new("curl");
        curl.args([
            "--fail",
            "--silent",
            "--show-error",
            "--noproxy",
            "*",
            "--cacert",
        ])
        .arg(admin.join("ca.crt"))
        .arg("--cert")
        .arg(admin.join(format!("{client}.crt")))
        .arg("--key")
        .arg(admin.join(format!("{client}.key")))
        .arg(format!("https://127.0.0.1:{}/{page}", self.etcd.client));
        must(&mut curl)
    }

    /// `imgbuild COMMAND` with the admin bundle.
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
fn who_shows_a_certificate_may_do_what_the_recipe_says() {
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
        node.lets("prometheus", &["put", key, "1"]);
    }

    // Power that fails after each single change delays it, and does no harm.
    let mark = "etcd/member/imgbuild-users";
    let mut cuts = 0;
    while !run(&mut node.bring(mark, "cut")).status.success() {
        cuts += 1;
        assert!(cuts < 30, "it never ends");
        assert!(!node.path(mark).exists(), "it is not done");
        assert!(node.path("changed").exists(), "nothing was done");
        fs_err::remove_file(node.path("changed")).unwrap();
        node.lets("client", &["put", "/other", "1"]);
    }
    assert!(cuts > 10, "only {cuts} times something was left to do");

    node.lets("app", &["put", "/app/x", "2"]);
    node.lets("app", &["get", "--prefix", "/shared/"]);
    node.lets("app", &["get", "/config"]);
    node.refuses("app", &["put", "/config", "2"]);
    node.refuses("app", &["get", "/config/x"]);
    node.refuses("app", &["get", "--prefix", "/"]);
    node.refuses("app", &["user", "add", "me", "--no-password"]);
    node.refuses("prometheus", &["put", "/app/x", "3"]);
    assert!(
        node.page("prometheus", "metrics")
            .contains("etcd_server_has_leader 1")
    );
    assert!(node.page("prometheus", "health").contains("true"));
    for page in ["livez", "readyz"] {
        assert!(node.page("app", page).contains("ok"), "{page}");
    }
    let saved = node.path("backup.db");
    node.lets("backup", &["snapshot", "save", saved.to_str().unwrap()]);

    // What imgbuild does itself, elsewhere and on the node, goes on.
    let status = must(&mut node.imgbuild(&["status"]));
    assert!(status.contains("leader"), "{status}");
    let saved = node.path("saved.db");
    must(&mut node.imgbuild(&["snapshot", saved.to_str().unwrap()]));
    must(&mut node.imgbuild(&["defrag", "--compact", "--yes"]));
    let own = || Command::new(node.path("node/usr/local/sbin/etcdctl"));
    assert!(must(own().args(["member", "list"])).contains("started"));

    // Somebody's own changes stay until the recipe changes, whichever node starts.
    must(own().args(["role", "add", "mine"]));
    assert_eq!(must(&mut node.bring(mark, "node/usr/local/sbin")), "");
    assert!(must(own().args(["role", "list"])).contains("mine"));

    // Other sections, brought by three nodes at once: what is no longer named is taken back.
    node.change(
        "[[etcd.role]]\nname = \"app\"\nread = [\"/app/*\"]\nread_write = [\"/shared/*\"]\n\
         [[etcd.user]]\nname = \"The App\"\nroles = [\"app\"]\n\
         [[etcd.user]]\nname = \"prometheus\"\nroles = [\"app\"]\n",
        WISHED,
    );
    let nodes = [mark, "second", "third"].map(|mark| {
        let mut command = node.bring(mark, "node/usr/local/sbin");
        let command = command.stdin(Stdio::null()).stdout(Stdio::null());
        command.spawn().unwrap()
    });
    for mut one in nodes {
        assert!(one.wait().unwrap().success());
    }
    node.lets("app", &["put", "/shared/x", "2"]);
    node.refuses("app", &["put", "/app/x", "3"]);
    node.refuses("app", &["get", "/config"]);
    node.lets("prometheus", &["get", "/app/x"]);
    node.refuses("backup", &["get", "/app/x"]);
    assert_eq!(node.lets("client", &["role", "list"]), "app\nroot\n");

    // Data of a snapshot have no mark: whatever they have is compared again, and what etcdctl
    // cannot take back by itself goes with its role.
    must(own().args(["role", "grant-permission", "app", "read", "a \"b"]));
    node.lets("app", &["get", "a \"b"]);
    let again = || {
        fs_err::remove_file(node.path(mark)).unwrap();
        must(&mut node.bring(mark, "node/usr/local/sbin"))
    };
    again();
    node.refuses("app", &["get", "a \"b"]);
    node.lets("app", &["put", "/shared/x", "3"]);
    assert_eq!(again(), "etcdctl auth enable\n");
    must(own().args(["auth", "disable"]));
    must(&mut node.bring(mark, "node/usr/local/sbin"));
    node.refuses("app", &["get", "/config"]);

    // What a deploy brings while this is at work is not forgotten.
    node.change(
        "[[etcd.role]]\nname = \"late\"\nread = [\"/config\"]\n\
         [[etcd.user]]\nname = \"The App\"\nroles = [\"late\"]\n",
        "later",
    );
    fs_err::remove_file(node.path(mark)).unwrap();
    must(&mut node.bring(mark, "late"));
    node.lets("app", &["get", "/config"]);
    node.refuses("app", &["get", "/shared/x"]);
}
