//! A recipe's first lock, and the commands of docs/teams.md with real git.

use crate::support::fixtures::etcd_archive;
use crate::support::fixtures::inputs::{
    assert_says, isolate, reference, small_copy, sums, write_secret,
};
use crate::support::servers::debian_archive::Archive;
use crate::support::servers::http::{Manner, Server};
use crate::support::{imgbuild, must, must_fail, repository, scratch, shared_store, tool};
use std::path::{Path, PathBuf};
use std::process::Command;

/// A directory with vm-1node as the unlocked recipe `home`, and a Debian archive for it.
struct Site {
    dir: tempfile::TempDir,
    archive: Archive,
}

impl Site {
    fn new() -> Self {
        reference();
        let dir = scratch();
        let example = small_copy(&dir.path().join("example"), "vm-1node");
        let lock = example.with_extension("lock");
        let archive = Archive::of_lock(&dir.path().join("archive"), &lock, "amd64");
        let site = Self { dir, archive };
        fs_err::create_dir_all(site.path("ann/recipes")).unwrap();
        fs_err::write(site.path("ann/recipes/home.toml"), RECIPE).unwrap();
        site
    }

    fn path(&self, name: &str) -> PathBuf {
        self.dir.path().join(name)
    }

    fn lock(&self) -> Command {
        let mut lock = etcd_archive::lock(Path::new("home"), &self.archive, &[]);
        lock.current_dir(self.path("ann"));
        lock
    }

    /// Returns a shell in the directory of `user`, which is also that user's home.
    fn shell(&self, user: &str, script: &str) -> Command {
        let like = imgbuild();
        let programs = Path::new(like.get_program()).parent().unwrap();
        let path = format!("{}:{}", programs.display(), std::env::var("PATH").unwrap());
        let mut shell = Command::new("sh");
        shell.args(["-euc", script]).current_dir(self.path(user));
        shell
            .env("PATH", path)
            .env("HOME", self.path(&format!("{user}-home")));
        for role in ["AUTHOR", "COMMITTER"] {
            shell.env(format!("GIT_{role}_NAME"), user);
            shell.env(format!("GIT_{role}_EMAIL"), "someone@example.org");
        }
        shell.env("IMGBUILD_STORE", shared_store());
        shell
    }
}

const RECIPE: &str = r#"
cluster = { name = "home", etcd = false }
image = { board = "vm", essential = false, kernel_modules = "needed", zstd_level = 1, formats = ["layers"] }
network.subnet = "10.40.0.0/24"
node = [{ name = "n1", address = "10.40.0.11" }]
"#;

/// Returns the shell block of docs/teams.md that contains `word`.
fn find_block(word: &str) -> String {
    let page = fs_err::read_to_string(repository().join("docs/teams.md")).unwrap();
    let mut blocks = page.split("```").skip(1).step_by(2);
    let block = blocks.find(|block| block.contains(word)).unwrap();
    block.split_once('\n').unwrap().1.to_owned()
}

#[test]
fn second_checkout_stops_until_it_has_the_secret() {
    let site = Site::new();
    let printed = must(&mut site.lock());
    assert_eq!(printed.lines().count(), 2, "{printed}");
    assert_says(&printed, &["back up recipes/home.secret"]);
    let read_lock = || fs_err::read(site.path("ann/recipes/home.lock")).unwrap();
    let lock = read_lock();

    // Scripts that pass their secret only to the build keep working.
    write_secret(&site.path("own.secret"));
    let build = "imgbuild build home --secret ../own.secret --out ../own";
    let warned = must_fail(&mut site.shell("ann", build), 0);
    assert_says(&warned, &["secret pin home --secret ../own.secret"]);

    let first_day =
        "imgbuild build; git init -q; git add -A; git commit -qm new; git clone -q . ../ben";
    must(&mut site.shell("ann", first_day));
    assert_eq!(read_lock(), lock);
    for command in ["imgbuild check", "imgbuild build"] {
        let error = must_fail(&mut site.shell("ben", command), 7);
        assert_says(&error, &["home.secret is missing", "from a colleague"]);
    }
    let error = must_fail(
        &mut site.shell("ben", "imgbuild build --secret ../own.secret"),
        7,
    );
    assert_says(&error, &["another cluster's secret"]);

    for user in ["ann", "ben"] {
        let key = site.path(&format!("{user}-home/.ssh/id_ed25519"));
        fs_err::create_dir_all(key.parent().unwrap()).unwrap();
        tool(
            "ssh-keygen",
            &["-q", "-t", "ed25519", "-N", "", "-f", key.to_str().unwrap()],
        );
    }
    must(&mut site.shell("ann", "cat ../*-home/.ssh/id_ed25519.pub >admins.pub"));
    must(&mut site.shell("ann", &find_block("secret encrypt")));
    must(&mut site.shell("ben", &find_block("git pull")));
    let [ann, ben] = ["ann", "ben"].map(|user| sums(&site.path(user).join("images/home")));
    assert_eq!(ann, ben);

    // The page writes the hook with printf and chmod, which need no imgbuild.
    must(&mut site.shell("ben", &find_block("pre-commit")));
    let commit = |line: &str| {
        site.shell(
            "ben",
            &format!("echo '{line}' >>recipes/home.toml; git commit -qam x"),
        )
    };
    must(&mut commit("# a comment"));
    assert_says(
        &must_fail(&mut commit("acess.deploy = true"), 1),
        &["acess"],
    );
}

#[test]
fn interrupted_lock_keeps_its_downloads() {
    let site = Site::new();
    for name in ["one", "two"] {
        fs_err::write(site.path("archive").join(name), name).unwrap();
    }
    let server = Server::start(&site.path("archive"));
    let downloads = ["one", "two"].map(|name| {
        format!(
            "[[download]]\nurl = '{}'\npath = '/opt/{name}'\n",
            server.url(name)
        )
    });
    fs_err::write(
        site.path("ann/recipes/home.toml"),
        [RECIPE, &downloads.concat()].concat(),
    )
    .unwrap();
    let lock = || {
        let mut lock = imgbuild();
        lock.current_dir(site.path("ann"))
            .args(["lock", "--dry-run", "--keyring"]);
        lock.arg(site.archive.keyring());
        // The shared store may already have the indexes.
        isolate(&mut lock, &site.path("store"), Some(&server.url("debian")));
        lock
    };
    let count_requests = |part: &str| {
        server
            .asked()
            .iter()
            .filter(|path| path.contains(part))
            .count()
    };

    server.always("two", Manner::Missing);
    must_fail(&mut lock(), 5);
    server.behave();
    let (updates, aside) = (
        site.archive.suite("trixie-updates").join("main"),
        site.path("aside"),
    );
    fs_err::rename(&updates, &aside).unwrap();
    must_fail(&mut lock(), 5);
    let for_index = count_requests("dists/trixie/main");
    assert!(for_index > 0);
    fs_err::rename(&aside, &updates).unwrap();
    must(&mut lock());
    assert_eq!((server.times("one"), server.times("two")), (1, 2));
    assert_eq!(count_requests("dists/trixie/main"), for_index);
    assert!(!site.path("ann/recipes/home.secret").exists());

    // A lock that has finished leaves nothing for the next one.
    must(&mut lock());
    assert_eq!(server.times("one"), 2);
}
