//! The set, cd, pwd, umask, kill and times builtins.

use super::super::state::{Flow, Shell, ShellOptions};
use crate::CommandStatus;

impl ShellOptions {
    /// Turns the option `letter` on or off. Returns `false` if there is no such option.
    pub(in super::super) fn set(&mut self, letter: char, on: bool) -> bool {
        match letter {
            'a' => self.all_export = on,
            'C' => self.noclobber = on,
            'e' => self.errexit = on,
            'f' => self.noglob = on,
            'n' => self.noexec = on,
            'u' => self.nounset = on,
            'v' => self.verbose = on,
            'x' => self.xtrace = on,
            // Job control, line editing and privilege options have no effect here.
            'b' | 'E' | 'h' | 'I' | 'i' | 'm' | 'p' | 's' | 'V' => {}
            _ => return false,
        }
        true
    }

    fn set_named(&mut self, name: &str, on: bool) -> bool {
        let letter = match name {
            "allexport" => 'a',
            "noclobber" => 'C',
            "errexit" => 'e',
            "noglob" => 'f',
            "noexec" => 'n',
            "nounset" => 'u',
            "verbose" => 'v',
            "xtrace" => 'x',
            "pipefail" => {
                self.pipefail = on;
                return true;
            }
            "posix" | "errtrace" | "monitor" | "notify" | "ignoreeof" | "interactive" | "stdin"
            | "vi" | "emacs" | "nolog" | "debug" => return true,
            _ => return false,
        };
        self.set(letter, on)
    }

    /// Returns the letters of the enabled options, for `$-`.
    pub(in super::super) fn letters(self) -> String {
        let all = [
            (self.errexit, 'e'),
            (self.noglob, 'f'),
            (self.noexec, 'n'),
            (self.xtrace, 'x'),
            (self.verbose, 'v'),
            (self.noclobber, 'C'),
            (self.all_export, 'a'),
            (self.nounset, 'u'),
        ];
        all.into_iter()
            .filter(|(on, _)| *on)
            .map(|(_, letter)| letter)
            .collect()
    }
}

pub(super) fn set(shell: &mut Shell<'_>, arguments: &[String], _: bool) -> Flow {
    if arguments.is_empty() {
        return print_variables(shell);
    }
    let mut at = 0;
    while let Some(argument) = arguments.get(at) {
        let mut letters = argument.chars();
        let on = match letters.next() {
            Some('-') => true,
            Some('+') => false,
            _ => break,
        };
        at += 1;
        match argument.as_str() {
            "--" => {
                shell.positional = arguments[at..].to_vec();
                return Ok(CommandStatus::SUCCESS);
            }
            "-" => {
                shell.options.xtrace = false;
                shell.options.verbose = false;
                break;
            }
            _ => {}
        }
        for letter in letters {
            let known = if letter == 'o' {
                let name = arguments.get(at).cloned().unwrap_or_default();
                at += 1;
                name.is_empty() || shell.options.set_named(&name, on)
            } else {
                shell.options.set(letter, on)
            };
            if !known {
                return shell.fail(&format!("set: Illegal option {argument}"));
            }
        }
    }
    if at < arguments.len() {
        shell.positional = arguments[at..].to_vec();
    }
    Ok(CommandStatus::SUCCESS)
}

fn print_variables(shell: &mut Shell<'_>) -> Flow {
    let mut text = String::new();
    for (name, variable) in shell.process.variables.iter() {
        if let Some(value) = &variable.value {
            text.push_str(&format!(
                "{name}={}\n",
                super::variables::quote_value(value)
            ));
        }
    }
    shell.write(1, &text)?;
    Ok(CommandStatus::SUCCESS)
}

pub(super) fn times(shell: &mut Shell<'_>, _: &[String], _: bool) -> Flow {
    shell.write(1, "0m0.000000s 0m0.000000s\n0m0.000000s 0m0.000000s\n")?;
    Ok(CommandStatus::SUCCESS)
}

pub(super) fn change_directory(shell: &mut Shell<'_>, arguments: &[String], _: bool) -> Flow {
    let mut operands = arguments
        .iter()
        .filter(|word| !matches!(word.as_str(), "-L" | "-P" | "--"));
    let mut show = false;
    let to = match operands.next().map(String::as_str) {
        None => shell
            .process
            .variables
            .get("HOME")
            .unwrap_or_default()
            .to_owned(),
        Some("-") => {
            show = true;
            shell
                .process
                .variables
                .get("OLDPWD")
                .unwrap_or_default()
                .to_owned()
        }
        Some(path) => path.to_owned(),
    };
    let path = normalize_path(&shell.process.absolute(&to));
    if to.is_empty() && arguments.is_empty() {
        return Ok(CommandStatus::SUCCESS);
    }
    if !shell.world.files.is_directory(&path) {
        shell.complain(&format!("cd: can't cd to {to}"))?;
        return Ok(CommandStatus::USAGE);
    }
    let physical = arguments.iter().any(|word| word == "-P");
    let path = if physical {
        shell.world.files.canonical(&path).unwrap_or(path)
    } else {
        path
    };
    let old = std::mem::replace(&mut shell.process.directory, path.clone());
    shell.assign("OLDPWD", old)?;
    shell.assign("PWD", path.clone())?;
    if show {
        shell.write(1, &format!("{path}\n"))?;
    }
    Ok(CommandStatus::SUCCESS)
}

/// Lexically removes `.`, `..` and repeated slashes from a path (POSIX cd, step 8).
fn normalize_path(path: &str) -> String {
    let mut parts: Vec<&str> = Vec::new();
    for part in path.split('/') {
        match part {
            "" | "." => {}
            ".." => {
                parts.pop();
            }
            part => parts.push(part),
        }
    }
    format!("/{}", parts.join("/"))
}

pub(super) fn print_directory(shell: &mut Shell<'_>, arguments: &[String], _: bool) -> Flow {
    let mut path = shell.process.directory.clone();
    if arguments.iter().any(|word| word == "-P") {
        path = shell.world.files.canonical(&path).unwrap_or(path);
    }
    shell.write(1, &format!("{path}\n"))?;
    Ok(CommandStatus::SUCCESS)
}

pub(super) fn umask(shell: &mut Shell<'_>, arguments: &[String], _: bool) -> Flow {
    match arguments.first().map(String::as_str) {
        None => {
            let text = format!("{:04o}\n", shell.process.umask);
            shell.write(1, &text)?;
        }
        Some("-S") => {
            let allowed = 0o777 & !shell.process.umask;
            let class = |bits: u16| {
                [(4, 'r'), (2, 'w'), (1, 'x')]
                    .into_iter()
                    .filter(|(bit, _)| bits & bit != 0)
                    .map(|(_, letter)| letter)
                    .collect::<String>()
            };
            let (user, group, other) = (class(allowed >> 6), class(allowed >> 3), class(allowed));
            shell.write(1, &format!("u={user},g={group},o={other}\n"))?;
        }
        Some(text) => match u16::from_str_radix(text, 8) {
            Ok(mask) if mask <= 0o777 => shell.process.umask = mask,
            _ => match crate::utilities::mode::ModeChange::parse(text) {
                Some(change) => {
                    let allowed = change.apply(0o777 & !shell.process.umask, false, 0);
                    shell.process.umask = 0o777 & !allowed;
                }
                None => return shell.fail(&format!("umask: Illegal mode: {text}")),
            },
        },
    }
    Ok(CommandStatus::SUCCESS)
}

/// Implements `kill`. The shell itself is the only process that exists.
pub(super) fn kill(shell: &mut Shell<'_>, arguments: &[String], _: bool) -> Flow {
    let own = super::super::state::PROCESS_ID.to_string();
    match arguments {
        [option, target] if option == "-0" && (*target == own) => Ok(CommandStatus::SUCCESS),
        [option, ..] if option == "-l" => Ok(CommandStatus::SUCCESS),
        _ => {
            shell.complain("kill: No such process")?;
            Ok(CommandStatus::FAILURE)
        }
    }
}
