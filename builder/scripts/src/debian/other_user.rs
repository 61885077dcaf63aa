//! su(1) and runuser(1), which run a command as a different user. That user owns any files that the
//! command creates.

use super::{access, account_files};
use crate::{CommandStatus, InterpretError, Invocation};
use imgbuild_base::TreePath;
use std::collections::BTreeSet;

/// A command and the user to run it as.
#[derive(Debug, PartialEq, Eq)]
struct UserCommand {
    user: String,
    words: Vec<String>,
}

impl UserCommand {
    /// Parses `su [-] [-s SHELL] [-c COMMAND] USER` (in any order) or
    /// `runuser -u USER [--] COMMAND`. Returns `None` for an interactive shell or an unsupported
    /// option.
    fn read(arguments: &[String]) -> Option<Self> {
        let (mut user, mut command) = (None, None);
        let mut words = arguments.iter();
        while let Some(word) = words.next() {
            match word.as_str() {
                "-" | "-l" | "--login" | "-m" | "-p" | "--preserve-environment" => {}
                "-s" | "--shell" => drop(words.next()?),
                "-c" | "--command" => command = Some(words.next()?.clone()),
                "-u" | "--user" => {
                    let user = words.next()?.clone();
                    let words = words.skip_while(|word| *word == "--").cloned().collect();
                    return Some(Self { user, words });
                }
                option if option.starts_with("--shell=") => {}
                option if option.starts_with('-') => return None,
                name if user.is_none() => user = Some(name.to_owned()),
                _ => return None,
            }
        }
        Some(Self {
            user: user.unwrap_or_else(|| "root".to_owned()),
            words: vec!["/bin/sh".to_owned(), "-c".to_owned(), command?],
        })
    }
}

pub(super) fn su(call: &mut Invocation<'_>) -> Result<CommandStatus, InterpretError> {
    let Some(UserCommand { user, words }) = UserCommand::read(call.arguments) else {
        return Err(call.unknown_argument(&call.arguments.join(" ")));
    };
    let accounts = account_files::read(call)?;
    let Some((uid, gid)) = accounts.user(&user).map(|user| (user.uid, user.gid)) else {
        call.complain(format_args!("user {user} does not exist"))?;
        return Ok(CommandStatus::FAILURE);
    };
    let before: BTreeSet<TreePath> = paths(call).collect();
    let status = call.launch(&words)?;
    let made: Vec<TreePath> = paths(call).filter(|path| !before.contains(path)).collect();
    call.charge(made.len())?;
    for path in made {
        let path = path.absolute();
        access::set_owner(&mut call.world.files, &path, Some(uid), Some(gid));
    }
    Ok(status)
}

fn paths<'a>(call: &'a mut Invocation<'_>) -> impl Iterator<Item = TreePath> + 'a {
    call.world.files.tree().iter().map(|(path, _)| path.clone())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn accepts_user_and_command_in_any_order() {
        let read = |line: &str| {
            let words: Vec<String> = line.split(' ').map(str::to_owned).collect();
            UserCommand::read(&words).map(|wanted| (wanted.user, wanted.words.join(" ")))
        };
        let as_postgres = |words: &str| Some(("postgres".to_owned(), words.to_owned()));
        for line in [
            "-s /bin/sh postgres -c true",
            "- postgres -c true",
            "-c true postgres",
        ] {
            assert_eq!(read(line), as_postgres("/bin/sh -c true"), "{line}");
        }
        assert_eq!(read("-u postgres -- id -un"), as_postgres("id -un"));
        assert_eq!(read("postgres"), None);
        assert_eq!(read("--pty postgres -c true"), None);
    }
}
