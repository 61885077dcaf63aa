//! Gives running nodes new addresses and names, following docs/moving-nodes.md.

use crate::support::fixtures::inputs::{assert_says, first_nodes, recipe_copy};
use crate::support::fixtures::manual::find_block;
use crate::support::nodes::containers::{Containers, eventually, output};
use crate::support::program::terminal::run_on_terminal;
use crate::support::{boot_range, build, imgbuild, must, must_fail, run, scratch};
use imgbuild_operate::api::{Credentials, EtcdClient};
use std::collections::BTreeSet;
use std::path::PathBuf;
use std::process::Command;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

const RECIPE: &str = "vm-3node";
const MEMBERS: [&str; 3] = ["etcd-0", "etcd-1", "etcd-2"];
const MOVE: &str = "imgbuild deploy NAME --move\n";
const FORWARDING: &str = "forwarding the members' former addresses";

struct Site {
    nodes: Containers,
    /// The containers, which keep their first names.
    machines: Vec<&'static str>,
    recipe: PathBuf,
    out: PathBuf,
    _dir: tempfile::TempDir,
}

impl Site {
    /// Starts a variant of vm-3node. `gateway` is the address of the administrator's machine.
    fn start(machines: &[&'static str], gateway: &str, change: impl Fn(&str) -> String) -> Self {
        let dir = scratch();
        let recipe = recipe_copy(dir.path(), RECIPE);
        fs_err::write(&recipe, change(&fs_err::read_to_string(&recipe).unwrap())).unwrap();
        let out = dir.path().join("images").join(RECIPE);
        build(recipe.to_str().unwrap(), &out);
        let nodes = Containers::start(&recipe, &out, gateway, machines);
        nodes.wait_healthy();
        Self {
            nodes,
            machines: machines.to_vec(),
            recipe,
            out,
            _dir: dir,
        }
    }

    fn edit_recipe(&self, old: &str, new: &str) {
        let text = fs_err::read_to_string(&self.recipe).unwrap();
        assert!(text.contains(old), "{old}");
        fs_err::write(&self.recipe, text.replace(old, new)).unwrap();
    }

    /// Returns a shell on the administrator's machine.
    fn create_shell(&self, script: &str) -> Command {
        let program = PathBuf::from(imgbuild().get_program());
        let path = std::env::var("PATH").unwrap();
        let mut shell = self.nodes.project_command("sh");
        shell.env(
            "PATH",
            format!("{}:{path}", program.parent().unwrap().display()),
        );
        let script = script.replace("sudo ", "").replace("NAME", "vm-3node.toml");
        shell.args(["-ec", &script.replace("eth0", "switch")]);
        shell
    }

    /// Runs the page's block that contains `text`, and returns all that it printed.
    #[track_caller]
    fn follow_page(&self, text: &str) -> String {
        let block = find_block("moving-nodes.md", text);
        let printed = must(&mut self.create_shell(&format!("exec 2>&1\n{block}")));
        eprintln!("{printed}");
        printed
    }

    fn replace_router(&self) {
        let script = "ip address flush dev eth0; ip address add 10.50.0.1/24 dev eth0";
        must(&mut self.create_shell(script));
        self.edit_recipe("10.40.0.", "10.50.0.");
    }

    /// Rewrites the system of a machine that is off. The card stands in for its disk.
    fn flash_keeping_state(&self, machine: &str, node: &str) {
        let card = self.out.join(format!("{machine}.img"));
        let start = boot_range(&card).end.div_ceil(1 << 20) * 2048;
        let script = format!("echo start={start} | sfdisk --quiet --append \"$0\"");
        must(Command::new("sh").args(["-c", &script]).arg(&card));
        let block = find_block(
            "moving-nodes.md",
            "imgbuild flash NAME NODE /dev/sdX --keep-state",
        );
        let line = block.trim().replace("NODE", node);
        let line = line.replace("/dev/sdX", card.to_str().unwrap());
        must(&mut self.create_shell(&format!("{line} --yes")));
        self.nodes.replace_system(machine, &card);
    }

    /// Starts a move, and kills it once `has_got_there`.
    fn interrupt_move(&self, has_got_there: impl Fn() -> bool) {
        let mut child = self.nodes.imgbuild("deploy --move").spawn().unwrap();
        while !has_got_there() {
            assert_eq!(child.try_wait().unwrap(), None, "the move has ended");
            std::thread::sleep(Duration::from_millis(200));
        }
        child.kill().unwrap();
        child.wait().unwrap();
    }

    /// Whether a file of a running machine contains `text`.
    fn has_text(&self, machine: &str, file: &str, text: &str) -> bool {
        let content = fs_err::read_to_string(self.nodes.root(machine).join(file));
        content.is_ok_and(|content| content.contains(text))
    }

    fn cut_power(&self) {
        self.machines.iter().for_each(|it| self.nodes.power_off(it));
        self.machines.iter().for_each(|it| self.nodes.power_on(it));
    }

    fn read_status(&self) -> String {
        String::from_utf8(run(&mut self.nodes.imgbuild("status")).stdout).unwrap()
    }

    #[track_caller]
    fn put_key(&self, key: &str) {
        let line = format!("etcdctl put {key} value");
        eventually("a write", || output(&mut self.nodes.imgbuild(&line)));
    }

    /// Runs `act` while a client writes to any of `hosts`. Returns the acknowledged keys.
    fn write_during(&self, hosts: &[&str], act: impl FnOnce()) -> Vec<String> {
        let credentials = Credentials::read(&self.out.join("admin")).unwrap();
        let is_over = AtomicBool::new(false);
        let write = || {
            let client = EtcdClient::new(&credentials).unwrap();
            let mut keys = Vec::new();
            for (number, host) in hosts.iter().cycle().enumerate() {
                let (key, at) = (format!("key-{number}"), format!("https://{host}:2379"));
                if client.put(&at.parse().unwrap(), &key, "value").is_ok() {
                    keys.push(key);
                }
                if is_over.load(Ordering::Relaxed) {
                    break;
                }
                std::thread::sleep(Duration::from_millis(100));
            }
            keys
        };
        std::thread::scope(|scope| {
            let writer = scope.spawn(|| self.nodes.visit(write));
            let result = std::panic::catch_unwind(std::panic::AssertUnwindSafe(act));
            is_over.store(true, Ordering::Relaxed);
            result.unwrap();
            writer.join().unwrap()
        })
    }

    /// Asserts that nothing of the move is left, and that the cluster has `keys` after a power cut.
    #[track_caller]
    fn assert_moved(&self, keys: &[String], members: &[&str]) {
        for machine in &self.machines {
            let script = "cat /proc/net/fib_trie /proc/net/if_inet6; ls /etc/systemd/system; \
                          echo arp_ignore=$(cat /proc/sys/net/ipv4/conf/all/arp_ignore)";
            let left = must(&mut self.nodes.shell(machine, script));
            let on_loopback = left.lines().filter(|line| line.ends_with(" lo"));
            assert_eq!(on_loopback.count(), 1, "{left}");
            let has_old_network = left.contains("10.40.0.") && left.contains("10.50.0.");
            assert!(
                !has_old_network && !left.contains("forward-peers"),
                "{left}"
            );
            assert_says(&left, &["127.0.0.1", "arp_ignore=0"]);
        }
        self.cut_power();
        self.nodes.wait_healthy();
        let status = self.read_status();
        assert!(!status.contains("--move"), "{status}");
        let listed = must(&mut self.nodes.imgbuild("etcdctl member list"));
        assert_says(&listed, members);
        assert_eq!(listed.lines().count(), members.len(), "{listed}");
        let found = must(&mut self.nodes.imgbuild("etcdctl get --prefix --keys-only key"));
        let found: BTreeSet<&str> = found.lines().collect();
        let lost: Vec<_> = keys
            .iter()
            .filter(|it| !found.contains(it.as_str()))
            .collect();
        assert!(!keys.is_empty() && lost.is_empty(), "{lost:?}");
        eprintln!("all {} acknowledged writes were kept", keys.len());
    }
}

const NEW_MEMBERS: [&str; 3] = [
    "etcd-0, https://10.50.0.10:2380",
    "etcd-1, https://10.50.0.11:2380",
    "etcd-2, https://10.50.0.12:2380",
];

#[test]
fn all_nodes_follow_a_new_router_despite_interruptions() {
    let machines = ["etcd-0", "etcd-1", "etcd-2", "watch"];
    let site = Site::start(&machines, "10.40.0.1/24", |text| {
        format!("{text}\n[[node]]\nname = \"watch\"\naddress = \"10.40.0.20\"\nmember = false\n")
    });
    site.replace_router();
    let built = must(&mut site.create_shell("imgbuild build NAME --format layers 2>&1"));
    assert_says(&built, &["watch was at 10.40.0.20", "--move"]);
    let status = site.read_status();
    assert_says(&status, &["etcd-1 was at 10.40.0.11", "--move"]);
    assert!(!status.contains("bring back the members"), "{status}");
    let started = Instant::now();
    let error = must_fail(&mut site.nodes.imgbuild("deploy"), 9);
    assert_says(&error, &["etcd-0 was at 10.40.0.10", "--move"]);
    assert!(started.elapsed() < imgbuild_operate::node::FIRST_BOOT_TIMEOUT);
    let error = must_fail(&mut site.nodes.imgbuild("deploy --move"), 9);
    assert_says(&error, &["answers neither there", "--keep-state"]);

    site.follow_page("ip address add 10.40.0.250/24 dev eth0");
    let hosts = ["10.40.0.11", "10.40.0.12", "10.50.0.10", "10.50.0.12"];
    let keys = site.write_during(&hosts, || {
        // One node has moved, and the next is on trial.
        site.interrupt_move(|| site.has_text("etcd-1", "etc/hosts", "10.50.0.11"));
        site.cut_power();
        let unit = "etc/systemd/system/imgbuild-forward-peers.service";
        site.interrupt_move(|| site.has_text("etcd-0", unit, "10.40.0.11"));
        // That one forwarder may restore the quorum, so the other members need not get theirs.
        site.interrupt_move(|| {
            let mut list = site.nodes.imgbuild("etcdctl member list");
            output(&mut list).is_ok_and(|list| list.contains(NEW_MEMBERS[1]))
        });
        site.cut_power();
        site.follow_page(MOVE);
    });
    site.assert_moved(&keys, &NEW_MEMBERS);
}

#[test]
fn rewritten_nodes_keep_their_data_when_the_old_network_is_gone() {
    let site = Site::start(&MEMBERS, "10.40.0.1/24", str::to_owned);
    // The members' logs differ, and the last writes are acknowledged as the power fails.
    site.nodes.power_off("etcd-0");
    let keys = site.write_during(&["10.40.0.11", "10.40.0.12"], || {
        for _ in 0..10 {
            site.put_key("other");
        }
        site.nodes.power_off("etcd-1");
        site.nodes.power_off("etcd-2");
    });
    site.replace_router();
    for node in MEMBERS {
        site.flash_keeping_state(node, node);
        site.nodes.power_on(node);
    }
    // As in a colleague's checkout.
    fs_err::remove_dir_all(&site.out).unwrap();
    assert_says(&site.read_status(), &["moving-nodes.md"]);
    let printed = site.follow_page("imgbuild deploy NAME --move --moved-from etcd-0=10.40.0.10");
    assert_says(&printed, &[FORWARDING]);
    site.assert_moved(&keys, &NEW_MEMBERS);
}

#[test]
fn members_change_their_names_and_one_its_address_under_writes() {
    let site = Site::start(&MEMBERS, "10.40.0.1/24", str::to_owned);
    site.edit_recipe("\"etcd-2\"", "\"pi\"");
    site.edit_recipe("\"etcd-1\"", "\"nas\"");
    site.edit_recipe("10.40.0.11", "10.40.0.21");
    assert_says(&site.read_status(), &["etcd lists pi as etcd-2", "--move"]);
    let error = must_fail(&mut site.nodes.imgbuild("deploy --node pi"), 9);
    assert_says(&error, &["pi was named etcd-2", "--move"]);
    let keys = site.write_during(&["10.40.0.10"], || {
        assert!(!site.follow_page(MOVE).contains(FORWARDING));
    });
    let members = [
        "etcd-0, https://10.40.0.10:2380",
        "nas, https://10.40.0.21:2380",
        "pi, https://10.40.0.12:2380",
    ];
    site.assert_moved(&keys, &members);
}

#[test]
fn single_member_survives_a_wrong_address_and_is_renamed_on_its_disk() {
    let site = Site::start(&MEMBERS[..1], "10.40.0.1/24", |text| {
        first_nodes(text, 1).to_owned()
    });
    site.put_key("key");
    site.edit_recipe("10.40.0.", "10.60.0.");
    let error = must_fail(
        &mut site.nodes.imgbuild("deploy --move --rollback-after 40"),
        9,
    );
    assert_says(&error, &["etcd-0 did not come up at 10.60.0.10"]);
    site.edit_recipe("10.60.0.", "10.40.0.");
    site.nodes.wait_healthy();

    site.nodes.power_off("etcd-0");
    site.replace_router();
    site.edit_recipe("\"etcd-0\"", "\"pi\"");
    site.flash_keeping_state("etcd-0", "pi");
    site.nodes.power_on("etcd-0");
    site.follow_page(MOVE);
    site.assert_moved(&["key".to_owned()], &["pi, https://10.50.0.10:2380"]);
}

#[test]
fn ipv6_members_that_listen_everywhere_move_without_a_lost_one() {
    let site = Site::start(&MEMBERS, "fd00:40::1/64", |text| {
        let text = text.replace("10.40.0.0/24", "fd00:40::/64");
        let text = text.replace("10.40.0.", "fd00:40::");
        text.replace("[etcd]\n", "[etcd]\npeer_listeners = [\"[::]:2380\"]\n")
    });
    site.put_key("key");
    site.nodes.power_off("etcd-2");
    must(&mut site.create_shell("ip address add fd00:50::1/64 dev eth0 nodad"));
    site.edit_recipe("fd00:40::", "fd00:50::");
    must(
        &mut site
            .nodes
            .imgbuild("deploy --move --ignore-unhealthy etcd-2"),
    );
    site.put_key("key-later");

    site.nodes.power_on("etcd-2");
    site.follow_page(MOVE);
    let members = [
        "[fd00:50::10]:2380",
        "[fd00:50::11]:2380",
        "[fd00:50::12]:2380",
    ];
    site.assert_moved(&["key".to_owned(), "key-later".to_owned()], &members);
}

#[test]
fn move_shows_its_addresses_asks_and_fails_if_a_check_does() {
    let check = "case $(cat /proc/net/fib_trie) in *.0.10*) ;; *) exit 1 ;; esac";
    let site = Site::start(&MEMBERS[..1], "10.40.0.1/24", |text| {
        format!("{}[updates]\nchecks = ['{check}']\n", first_nodes(text, 1))
    });
    site.edit_recipe("10.40.0.10", "10.40.0.20");
    let plan = must(&mut site.create_shell("imgbuild deploy NAME --move --dry-run 2>&1"));
    assert_says(&plan, &["etcd-0 10.40.0.10 10.40.0.20", "reboots"]);
    let (code, printed) = run_on_terminal(&site.nodes.imgbuild("deploy --move"), "n");
    assert_says(&printed, &["10.40.0.20", "Continue?"]);
    assert_eq!(code, Some(2));
    assert!(site.has_text("etcd-0", "etc/hosts", "10.40.0.10"));

    let mut deploy = site.nodes.imgbuild("deploy --move --rollback-after 90");
    let expected = ["etcd-0 is not healthy after the move", "check failed"];
    assert_says(&must_fail(&mut deploy, 9), &expected);
    site.edit_recipe("10.40.0.20", "10.40.0.10");
    site.follow_page(MOVE);
    site.nodes.wait_healthy();
}
