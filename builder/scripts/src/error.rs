//! Errors that abort the interpretation of a script.

use std::fmt;

/// An expanded command can hold a whole program, or thousands of file names.
const MAX_QUOTED_CHARS: usize = 200;

fn shorten_quote(text: &str) -> String {
    match text.char_indices().nth(MAX_QUOTED_CHARS) {
        Some((end, _)) => format!("{}…", &text[..end]),
        None => text.to_owned(),
    }
}

/// A script's name and, for a maintainer script, its package.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Script {
    /// The package that the script runs on behalf of.
    pub package: Option<String>,
    /// `postinst`, or the absolute path of a script in the tree.
    pub name: String,
}

impl fmt::Display for Script {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.package {
            Some(package) => write!(f, "{package}: {}", self.name),
            None => f.write_str(&self.name),
        }
    }
}

/// A location in a script.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ScriptLine {
    pub script: Script,
    /// The 1-based line number.
    pub line: u32,
}

impl fmt::Display for ScriptLine {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}, line {}", self.script, self.line)
    }
}

/// The reason a command cannot be interpreted.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum RefusalReason {
    #[error("{path} is a compiled program, which imgbuild neither runs nor emulates")]
    Compiled {
        /// The script's path in the tree.
        path: String,
    },
    #[error("{path} is a script for {interpreter}, which imgbuild does not interpret")]
    OtherLanguage {
        /// The script's path in the tree.
        path: String,
        /// The interpreter from the shebang line.
        interpreter: String,
    },
    #[error("imgbuild does not implement this command")]
    Unknown,
    #[error("imgbuild's {command} does not support {}", shorten_quote(argument))]
    Argument {
        command: String,
        /// The option or argument as written.
        argument: String,
    },
    #[error("{0}")]
    Syntax(String),
    /// The command needs something that is unavailable during an image build, such as a running
    /// system, a remote host or randomness.
    #[error("{0}")]
    Impossible(String),
}

/// A command that imgbuild cannot interpret.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{at}: `{}` cannot be interpreted: {reason}", shorten_quote(command))]
pub struct Uninterpretable {
    pub at: ScriptLine,
    /// The command with its arguments, after expansion.
    pub command: String,
    pub reason: RefusalReason,
}

/// A script exceeded a resource limit.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{at}: the script was stopped after {amount} {what}: it seems to run forever")]
pub struct LimitReached {
    pub at: ScriptLine,
    pub amount: u64,
    /// The unit: `steps`, `bytes of output`, ...
    pub what: &'static str,
}

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum InterpretError {
    #[error(transparent)]
    Uninterpretable(Box<Uninterpretable>),
    #[error(transparent)]
    Limit(Box<LimitReached>),
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn long_commands_and_arguments_are_cut() {
        for (length, ellipses) in [(200, 0), (201, 2), (5000, 2)] {
            let script = Script {
                package: None,
                name: "postinst".to_owned(),
            };
            let message = Uninterpretable {
                at: ScriptLine { script, line: 1 },
                command: "ä".repeat(length),
                reason: RefusalReason::Argument {
                    command: "sed".to_owned(),
                    argument: "ö".repeat(length),
                },
            }
            .to_string();
            let counts = ['ä', 'ö', '…'].map(|c| message.matches(c).count());
            assert_eq!(counts, [200, 200, ellipses]);
        }
    }
}
