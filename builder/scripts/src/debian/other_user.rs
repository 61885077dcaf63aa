//! su(1), runuser(1), sudo(8) and setpriv(1), which run a command as a different user.

use super::account_files;
use super::options::{CallArguments, flag, value};
use crate::{CommandStatus, Credentials, InterpretError, Invocation};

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
    fn parse(arguments: &[String]) -> Option<Self> {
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
    let Some(command) = UserCommand::parse(call.arguments) else {
        return Err(call.unknown_argument(&call.arguments.join(" ")));
    };
    run_as(call, &command)
}

/// Implements `sudo [-u USER] COMMAND`.
pub(super) fn sudo(call: &mut Invocation<'_>) -> Result<CommandStatus, InterpretError> {
    let mut user = "root";
    let mut words = call.arguments;
    loop {
        words = match words {
            [option, name, rest @ ..] if option == "-u" || option == "--user" => {
                user = name;
                rest
            }
            [option, rest @ ..] if matches!(option.as_str(), "-E" | "-H" | "-n" | "--") => rest,
            [option, ..] if option.starts_with('-') => return Err(call.unknown_argument(option)),
            _ => break,
        };
    }
    // `env` handles the assignments that may precede the command.
    let words = [&["env".to_owned()], words].concat();
    let user = user.to_owned();
    run_as(call, &UserCommand { user, words })
}

/// Implements `setpriv OPTIONS -- COMMAND`. Only the user and the group make a difference here.
pub(super) fn setpriv(call: &mut Invocation<'_>) -> Result<CommandStatus, InterpretError> {
    let Some(at) = call.arguments.iter().position(|word| word == "--") else {
        return Err(call.unknown_argument(&call.arguments.join(" ")));
    };
    let known = [
        value("reuid", None),
        value("regid", None),
        value("groups", None),
        value("inh-caps", None),
        value("ambient-caps", None),
        value("bounding-set", None),
        flag("clear-groups", None),
        flag("init-groups", None),
        flag("keep-groups", None),
        flag("no-new-privs", None),
        flag("reset-env", None),
    ];
    let options = CallArguments::parse(&call.arguments[..at], &known)
        .map_err(|unknown| call.unknown_argument(&unknown))?;
    let accounts = account_files::read_accounts(call)?;
    let current = call.world.files.user.clone();
    let uid = options.value("reuid").map_or(Some(current.uid), |name| {
        name.parse().ok().or_else(|| Some(accounts.user(name)?.uid))
    });
    let gid = options.value("regid").map_or(Some(current.gid), |name| {
        let named = || Some(accounts.named_group(name)?.gid);
        name.parse().ok().or_else(named)
    });
    let (Some(uid), Some(gid)) = (uid, gid) else {
        call.complain("no such user or group")?;
        return Ok(CommandStatus::FAILURE);
    };
    let words = &call.arguments[at + 1..];
    launch_as(
        call,
        Credentials {
            uid,
            gid,
            ..current
        },
        &[],
        words,
    )
}

fn run_as(
    call: &mut Invocation<'_>,
    command: &UserCommand,
) -> Result<CommandStatus, InterpretError> {
    let name = &command.user;
    let accounts = account_files::read_accounts(call)?;
    let Some(user) = accounts.user(name) else {
        call.complain(format_args!("user {name} does not exist"))?;
        return Ok(CommandStatus::FAILURE);
    };
    let groups = accounts.groups().iter();
    let credentials = Credentials {
        uid: user.uid,
        gid: user.gid,
        groups: groups
            .filter(|group| group.members.contains(name))
            .map(|group| group.gid)
            .collect(),
    };
    let environment = [("HOME", &user.home), ("USER", name), ("LOGNAME", name)];
    launch_as(call, credentials, &environment, &command.words)
}

fn launch_as(
    call: &mut Invocation<'_>,
    user: Credentials,
    environment: &[(&str, &String)],
    words: &[String],
) -> Result<CommandStatus, InterpretError> {
    let mut process = call.process.child();
    for &(name, value) in environment {
        process.variables.set(name, value);
        process.variables.export(name);
    }
    let caller = std::mem::replace(&mut call.world.files.user, user);
    let status = call.launcher.launch(call.world, &mut process, words);
    call.world.files.user = caller;
    status
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn accepts_user_and_command_in_any_order() {
        let read = |line: &str| {
            let words: Vec<String> = line.split(' ').map(str::to_owned).collect();
            UserCommand::parse(&words).map(|wanted| (wanted.user, wanted.words.join(" ")))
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
