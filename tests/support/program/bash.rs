//! Scripts that call imgbuild by its name.

use crate::support::imgbuild;
use std::path::Path;
use std::process::Command;

/// Returns a bash that runs `script` in `dir`, and stops at the first failure.
pub fn bash_in(dir: &Path, script: &str) -> Command {
    let (mut bash, program) = (Command::new("bash"), imgbuild());
    for (name, value) in program.get_envs() {
        match value {
            Some(value) => bash.env(name, value),
            None => bash.env_remove(name),
        };
    }
    let bin = Path::new(program.get_program()).parent().unwrap();
    bash.env(
        "PATH",
        format!("{}:{}", bin.display(), std::env::var("PATH").unwrap()),
    );
    bash.current_dir(dir).args(["-ec", script]);
    bash
}
