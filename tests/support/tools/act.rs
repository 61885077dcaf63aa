//! Runs GitHub Actions workflows locally with act, using its built-in checkout and no containers.

use crate::support::tools::conda;
use crate::support::{must, scratch};
use std::path::{Path, PathBuf};
use std::process::Command;

/// The runner label used in the documented workflows.
const RUNNER: &str = "ubuntu-24.04";

/// Stand-ins for the file operations of GitHub's own actions. The real ones are only available on
/// GitHub and depend on its services.
const ACTIONS: [(&str, &str); 3] = [
    (
        "actions/upload-artifact@v6",
        "mkdir -p \"$SHARED/${{ inputs.name }}\"
         cp -r '${{ inputs.path }}/.' \"$SHARED/${{ inputs.name }}\"",
    ),
    (
        "actions/download-artifact@v7",
        "test '${{ inputs.merge-multiple }}' = true
         mkdir -p '${{ inputs.path }}'
         for one in \"$SHARED\"/${{ inputs.pattern }}; do cp -r \"$one/.\" '${{ inputs.path }}'; done",
    ),
    // The cache is always empty.
    ("actions/cache@v5", "test -n '${{ inputs.key }}'"),
];

/// A simulated GitHub repository, with its secrets and variables.
pub struct Repository {
    dir: tempfile::TempDir,
    imgbuild: Command,
}

impl Repository {
    /// Creates a repository from pairs of destination and source paths. Its runners get the program and
    /// the environment of `imgbuild`.
    pub fn new(imgbuild: Command, files: &[(&str, &Path)]) -> Self {
        let dir = scratch();
        let this = Self { dir, imgbuild };
        for (name, from) in files {
            let to = this.path("repository").join(name);
            fs_err::create_dir_all(to.parent().unwrap()).unwrap();
            must(Command::new("cp").args(["-r", "-T"]).arg(from).arg(to));
        }
        for words in [
            &["init", "--quiet", "--initial-branch=main"][..],
            &["add", "--all", "--force"],
            &["commit", "--quiet", "--message=all"],
        ] {
            let author = ["-c", "user.name=me", "-c", "user.email=me@example.org"];
            let mut git = Command::new("git");
            must(
                git.args(author)
                    .args(words)
                    .current_dir(this.path("repository")),
            );
        }
        this
    }

    /// Returns the directory with all jobs' artifacts, one subdirectory per artifact.
    pub fn artifacts(&self) -> PathBuf {
        self.path("shared")
    }

    /// Returns an act command that simulates a push, running all workflows with the imgbuild under
    /// test. `options` are passed to act.
    pub fn push(&self, options: &[&str]) -> Command {
        let mut act = Command::new(conda::program("act=0.2.87", "act"));
        act.current_dir(self.path("repository")).arg("push");
        act.args(["--platform", &format!("{RUNNER}=-self-hosted")]);
        for (name, script) in ACTIONS {
            let action = self.action(name, script);
            let stands_for = format!("{name}={}", action.display());
            act.args(["--local-repository", &stands_for]);
        }
        let shared = self.artifacts();
        fs_err::create_dir_all(&shared).unwrap();
        act.args(["--env", &format!("SHARED={}", shared.display())]);
        for (name, value) in self.imgbuild.get_envs() {
            if let Some(value) = value {
                let set = format!("{}={}", name.display(), value.display());
                act.args(["--env", &set]);
            }
        }
        let program = Path::new(self.imgbuild.get_program()).parent().unwrap();
        let path = std::env::var("PATH").unwrap();
        act.env("PATH", format!("{}:{path}", program.display()));
        act.env("HOME", self.path("home")).args(options);
        act
    }

    fn path(&self, name: &str) -> PathBuf {
        self.dir.path().join(name)
    }

    /// Creates a composite action that runs a script.
    fn action(&self, name: &str, script: &str) -> PathBuf {
        let inputs = [
            "name",
            "path",
            "pattern",
            "merge-multiple",
            "key",
            "restore-keys",
        ]
        .map(|input| format!("  {input}: {{ description: see GitHub }}\n"));
        let script = script.replace('\n', "\n        ");
        let text = format!(
            "name: {name}\ndescription: as GitHub's\ninputs:\n{}runs:\n  using: composite\n  steps:\n    \
             - shell: bash\n      run: |\n        {script}\n",
            inputs.concat()
        );
        let dir = self.path("actions").join(name.replace(['/', '@'], "-"));
        fs_err::create_dir_all(&dir).unwrap();
        fs_err::write(dir.join("action.yml"), text).unwrap();
        dir
    }
}

/// Asserts that a workflow passes actionlint.
#[track_caller]
pub fn lint(workflow: &Path) {
    let mut lint = Command::new(conda::program("actionlint=1.7.12", "actionlint"));
    must(lint.arg(workflow));
}
