//! Commands that ask questions.

use crate::support::run;
use std::process::Command;

/// Runs a command on a terminal, and types `answer`. Returns the exit code and the output.
pub fn run_on_terminal(command: &Command, answer: &str) -> (Option<i32>, String) {
    let words = std::iter::once(command.get_program()).chain(command.get_args());
    let line: String = words.map(|word| format!("'{}' ", word.display())).collect();
    let mut shell = Command::new("sh");
    shell.args([
        "-c",
        r#"echo "$1" | script -qec "$0" /dev/null"#,
        &line,
        answer,
    ]);
    shell.envs(
        command
            .get_envs()
            .filter_map(|(name, value)| Some((name, value?))),
    );
    let output = run(&mut shell);
    (
        output.status.code(),
        String::from_utf8_lossy_owned(output.stdout),
    )
}
