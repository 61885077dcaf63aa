//! `build`, `run` and `deploy` after an edit that the lock does not cover.

use crate::support::fixtures::inputs::{
    assert_says, packages, recipe_copy, replace_in, scratch_beside_store,
};
use crate::support::fixtures::old_lock::use_small_disks;
use crate::support::nodes::namespaces::Machines;
use crate::support::program::terminal::run_on_terminal;
use crate::support::servers::apt_repository::{Made, Repository};
use crate::support::servers::debian_archive::{Archive, now};
use crate::support::servers::http::{Route, Server};
use crate::support::{imgbuild, must, must_fail};
use std::path::PathBuf;
use std::process::Command;
use std::sync::Once;

/// An unlocked recipe with the package `lib`, from a repository that has only its version 1.
struct Case {
    dir: tempfile::TempDir,
    recipe: PathBuf,
    archive: Archive,
    repository: Repository,
    server: Server,
}

/// Name, version and dependencies.
const PACKAGES: [(&str, &str, &str); 4] = [
    ("lib", "1", "systemd"),
    ("lib", "2", "systemd"),
    ("tool", "1", "lib"),
    ("modern", "1", "lib (>= 2)"),
];

impl Case {
    fn new() -> Self {
        let dir = scratch_beside_store();
        // The archive lists the lock's packages, but they come from the store.
        let source = recipe_copy(&dir.path().join("source"), "vm-3node");
        replace_in(&source, "[image]\n", "[image]\nzstd_level = 1\n");
        let mut fill = imgbuild();
        fill.arg("build").arg(&source).args(["--format", "layers"]);
        must(fill.arg("--out").arg(dir.path().join("layers")));
        let lock = source.with_extension("lock");
        let archive = Archive::of_lock(&dir.path().join("archive"), &lock, "amd64");
        let site = dir.path().join("site");
        let repository = Repository::new(&site, 11);
        for (name, version, depends) in PACKAGES {
            let file = format!("usr/share/{name}/version");
            let made = Made {
                name,
                version,
                fields: &format!("Depends: {depends}\n"),
                // No earlier run has left a base layer with these packages in the store.
                files: &[
                    (&file, version),
                    (&format!("{file}.made"), &now().to_string()),
                ],
            };
            repository.make(&format!("{name}_{version}.deb"), &made);
        }
        repository.publish("stable", &["lib_1.deb"], now() + 86_400);
        repository.save_key(&dir.path().join("acme.asc"));
        let (server, recipe) = (Server::start(&site), dir.path().join("home.toml"));
        let text = format!(
            "[cluster]\nname = 'home'\netcd = false\n\
             [image]\nboard = 'vm'\nkernel_modules = 'needed'\nzstd_level = 1\npackages = ['lib']\n\
             [network]\nsubnet = '10.40.0.0/24'\n[access]\ndeploy = true\n\
             [[repository]]\nname = 'acme'\nurl = '{}'\nsuite = 'stable'\nsigned_by = 'acme.asc'\n\
             [[node]]\nname = 'n0'\naddress = '10.40.0.10'\n",
            server.url("")
        );
        fs_err::write(&recipe, text).unwrap();
        Self {
            dir,
            recipe,
            archive,
            repository,
            server,
        }
    }

    /// Publishes the other packages, including version 2 of `lib`.
    fn move_on(&self) {
        let paths = PACKAGES.map(|(name, version, _)| format!("{name}_{version}.deb"));
        let paths = paths.each_ref().map(String::as_str);
        self.repository.publish("stable", &paths, now() + 86_400);
    }

    fn with_archive(&self, mut command: Command) -> Command {
        command.arg("--keyring").arg(self.archive.keyring());
        command.args(["--mirror", &self.archive.mirror()]);
        command
    }

    fn imgbuild(&self, line: &str) -> Command {
        let mut command = imgbuild();
        command.args(line.split(' ')).arg(&self.recipe);
        if !line.starts_with("lock") {
            command.arg("--out").arg(self.out());
        }
        self.with_archive(command)
    }

    fn out(&self) -> PathBuf {
        self.dir.path().join("out")
    }

    fn lock_path(&self) -> PathBuf {
        self.recipe.with_extension("lock")
    }

    fn lock_text(&self) -> String {
        fs_err::read_to_string(self.lock_path()).unwrap()
    }

    fn pins(&self) -> Vec<String> {
        let all = packages(&self.lock_path()).into_iter();
        all.map(|it| format!("{} {}", it.name, it.version))
            .collect()
    }
}

#[track_caller]
fn on_terminal(command: &Command, code: i32) -> String {
    let (found, printed) = run_on_terminal(command, "");
    assert_eq!(found, Some(code), "{printed}");
    printed
}

#[test]
fn build_adds_pins_only_on_a_terminal_and_moves_none() {
    let case = Case::new();
    must(&mut case.imgbuild("lock"));
    use_small_disks(&case.lock_path(), "384M");
    let older = case.lock_text();
    let before = case.pins();
    case.move_on();

    replace_in(&case.recipe, "['lib']", "['lib', 'modern']");
    let printed = on_terminal(&case.imgbuild("build"), 4);
    assert_says(&printed, &["lib from 1 to 2", "imgbuild lock"]);

    replace_in(&case.recipe, "'modern'", "'tool'");
    must_fail(&mut case.imgbuild("build"), 4);
    on_terminal(&case.imgbuild("build --locked"), 4);
    on_terminal(&case.imgbuild("build --json"), 4);
    assert_eq!(case.lock_text(), older);

    // The second build of --check composes the system from the finished lock.
    let printed = on_terminal(&case.imgbuild("build --check --timings"), 0);
    assert_says(
        &printed,
        &["adding the pins", "commit it with the recipe", "384 MiB"],
    );
    let mut added = case.pins();
    added.retain(|pin| !before.contains(pin));
    assert_eq!(added, ["tool 1"]);
    assert_eq!(case.pins().len(), before.len() + 1);

    let page = fs_err::read_to_string(case.out().join("timings.html")).unwrap();
    assert!(page.contains("<title>base-layer:"), "{page}");
    assert!(!page.contains("<title>compose:"), "composed twice: {page}");
    let again = on_terminal(&case.imgbuild("build"), 0);
    assert!(!again.contains("adding the pins"), "{again}");

    // A version that the recipe chooses is the owner's wish.
    replace_in(&case.recipe, "['lib',", "['lib=2',");
    on_terminal(&case.imgbuild("run --forward nowhere:80"), 9);
    assert!(case.pins().contains(&"lib 2".to_owned()));
}

#[test]
fn only_a_cluster_without_a_secret_gets_its_first_lock_from_a_build() {
    let case = Case::new();
    must_fail(&mut case.imgbuild("build"), 4);
    let printed = on_terminal(&case.imgbuild("build"), 0);
    assert_says(&printed, &["home.lock", "home.secret"]);
    assert!(case.lock_text().contains("\nsecret = "));

    fs_err::remove_file(case.lock_path()).unwrap();
    on_terminal(&case.imgbuild("build"), 4);
    // The images still show that it had one.
    fs_err::remove_file(case.recipe.with_extension("secret")).unwrap();
    on_terminal(&case.imgbuild("build"), 4);
    assert!(!case.lock_path().exists());
}

#[test]
fn deploy_adds_pins_unless_it_is_a_dry_run() {
    let case = Case::new();
    must(&mut case.imgbuild("lock"));
    must(&mut case.imgbuild("build"));
    let nodes = Machines::start_nodes(&case.recipe, &case.out(), &[("n0", "10.40.0.10")]);
    let deploy = |line| on_terminal(&case.with_archive(nodes.imgbuild(line)), 0);
    let before = case.lock_text();
    case.move_on();
    // Deploys run in the nodes' network.
    let server = nodes.visit(|| Server::start(&case.dir.path().join("site")));
    replace_in(&case.recipe, &case.server.url(""), &server.url(""));

    replace_in(&case.recipe, "['lib']", "['lib', 'tool']");
    let plan = deploy("deploy --dry-run");
    assert_says(&plan, &["was not changed", "tool added - 1"]);
    assert_eq!(case.lock_text(), before);

    deploy("deploy");
    let versions = "cat /usr/share/lib/version /usr/share/tool/version";
    assert_eq!(must(&mut nodes.shell("n0", "root", versions)), "11");

    replace_in(
        &case.recipe,
        "[[node]]",
        "[[user]]\nname = 'anna'\n[[node]]",
    );
    deploy("deploy");
    assert!(case.lock_text().contains("anna = 1000"));
}

#[test]
fn refused_lock_gets_no_pins() {
    let case = Case::new();
    must(&mut case.imgbuild("lock"));
    let stale = case.lock_text();
    must(imgbuild().args(["secret", "replace"]).arg(&case.recipe));
    fs_err::write(case.lock_path(), &stale).unwrap();
    replace_in(
        &case.recipe,
        "[[node]]",
        "[[user]]\nname = 'anna'\n[[node]]",
    );
    for verb in ["build", "deploy"] {
        // The secret is read before any node is contacted.
        assert_says(
            &on_terminal(&case.imgbuild(verb), 4),
            &["the lock is behind"],
        );
        assert_eq!(case.lock_text(), stale);
    }
}

#[test]
fn lock_keeps_a_lock_that_has_changed_meanwhile() {
    let case = Case::new();
    let (site, recipe) = (case.dir.path().join("site"), case.recipe.clone());
    let replaced = Once::new();
    // The secret is replaced while the second `lock` waits for the repository.
    let slow = Server::routed(move |path| {
        if recipe.with_extension("lock").exists() {
            replaced.call_once(|| drop(must(imgbuild().args(["secret", "replace"]).arg(&recipe))));
        }
        Route::File(site.join(path))
    });
    replace_in(&case.recipe, &case.server.url(""), &slow.url(""));
    must(&mut case.imgbuild("lock"));
    case.move_on();
    assert_says(
        &must_fail(&mut case.imgbuild("lock --all"), 7),
        &["has changed since"],
    );
    assert_says(&case.lock_text(), &["former_secrets"]);
}
