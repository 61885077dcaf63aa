//! Command lines in units (systemd.service(5), "Command Lines"). systemd runs them directly,
//! without a shell.

/// One word of a command line.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct CommandWord {
    text: String,
    /// Whether any part of the word is quoted or escaped, in which case it is taken literally.
    quoted: bool,
}

/// Shell operators for chaining and piping commands.
const OPERATORS: [&str; 5] = ["&&", "||", "|", "&", "|&"];

/// Programs that execute the argument of `-c`.
const SHELLS: [&str; 6] = ["sh", "bash", "dash", "zsh", "ksh", "busybox"];

/// Shell builtins that do not exist as programs.
const BUILT_IN: [&str; 8] = [
    "cd", "source", "export", "exec", "set", "ulimit", "umask", "eval",
];

/// Programs that are often passed globs, which only a shell expands.
const GLOB_PROGRAMS: [&str; 8] = ["rm", "cp", "mv", "ls", "cat", "chown", "chmod", "touch"];

/// Checks that systemd would run a command line as intended. Returns any problem with a suggested
/// fix.
pub(crate) fn find_problem(line: &str) -> Option<(String, String)> {
    let Some(words) = split_command_line(line) else {
        let problem = "unterminated quote".to_owned();
        return Some((problem, "close the quotes".to_owned()));
    };
    let in_shell = || {
        let script = line.trim_start_matches(['-', '@', ':', '+', '!', ' ']);
        let script = script.replace('\'', "'\\''");
        format!("run it with a shell: /bin/sh -c '{script}'")
    };
    // A lone semicolon separates two command lines.
    for command in words.split(|word| word.text == ";" && !word.quoted) {
        let Some((first, rest)) = command.split_first() else {
            continue;
        };
        let program = first.text.trim_start_matches(['-', '@', ':', '+', '!']);
        let name = program.rsplit('/').next().unwrap_or_default();
        if let Some((variable, _)) = program.split_once('=')
            && !variable.contains('/')
        {
            return Some((
                format!("{program:?} is not a program"),
                format!("set the variable on its own line: Environment={program}"),
            ));
        }
        if BUILT_IN.contains(&program) {
            let instead = match program {
                "cd" => {
                    "set the directory with WorkingDirectory=, and put only the command here".into()
                }
                _ => in_shell(),
            };
            return Some((
                format!("{program:?} is a shell builtin or keyword, not a program"),
                instead,
            ));
        }
        let is_known = !program.contains(['%', '$']);
        if is_known && program.contains('/') && !program.starts_with('/') {
            return Some((
                format!("{program:?} is neither an absolute path nor a program name"),
                "use an absolute path, such as /usr/local/bin/backup".to_owned(),
            ));
        }
        let is_shell = SHELLS.contains(&name);
        for word in rest.iter().filter(|word| !word.quoted) {
            let text = word.text.as_str();
            let redirects = text.trim_start_matches(|c: char| c.is_ascii_digit() || c == '&');
            if OPERATORS.contains(&text)
                || redirects.starts_with(['>', '<']) && !text.ends_with("=")
            {
                return Some((
                    format!(
                        "{text:?} is shell syntax, but systemd does not run {program:?} in a shell"
                    ),
                    if is_shell {
                        "put the whole shell command in one pair of quotes".to_owned()
                    } else {
                        in_shell()
                    },
                ));
            }
            if text.starts_with("$(") || text.starts_with('`') {
                return Some((
                    format!("{text:?}: systemd does not support command substitution"),
                    in_shell(),
                ));
            }
            if text.contains('*') && GLOB_PROGRAMS.contains(&name) {
                return Some((
                    format!("{text:?}: only a shell expands glob patterns"),
                    in_shell(),
                ));
            }
        }
        if let Some(word) = rest
            .iter()
            .chain([first])
            .find(|word| word.text.ends_with(';'))
            && !word.quoted
            && !is_shell
        {
            return Some((
                format!(
                    "{:?}: the semicolon would be part of the argument",
                    word.text
                ),
                "put each command on its own line".to_owned(),
            ));
        }
    }
    None
}

/// Returns the program that a command line runs, or `None` if it depends on the unit's instance.
pub fn program(line: &str) -> Option<String> {
    let words = split_command_line(line)?;
    let program = words
        .first()?
        .text
        .trim_start_matches(['@', ':', '+', '!', '|']);
    let is_known =
        !program.is_empty() && !program.starts_with('-') && !program.contains(['%', '$']);
    is_known.then(|| program.to_owned())
}

/// Splits a command line into words. Returns `None` if a quote is not closed.
fn split_command_line(line: &str) -> Option<Vec<CommandWord>> {
    let mut words = Vec::new();
    let mut word: Option<CommandWord> = None;
    let mut quote: Option<char> = None;
    let mut letters = line.chars();
    while let Some(letter) = letters.next() {
        match quote {
            Some(end) if letter == end => quote = None,
            None if letter.is_ascii_whitespace() => words.extend(word.take()),
            None if letter == '"' || letter == '\'' => {
                quote = Some(letter);
                word.get_or_insert_default().quoted = true;
            }
            _ if letter == '\\' => {
                let word = word.get_or_insert_default();
                word.quoted = true;
                word.text.extend(letters.next());
            }
            _ => word.get_or_insert_default().text.push(letter),
        }
    }
    words.extend(word);
    quote.is_none().then_some(words)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn detects_commands_that_need_a_shell() {
        for (line, expected) in [
            ("/bin/a && /bin/b", "\"&&\" is shell syntax"),
            ("/bin/a | /bin/b", "\"|\" is shell syntax"),
            ("/bin/a >/dev/null", "\">/dev/null\" is shell syntax"),
            ("/bin/a 2>&1", "\"2>&1\" is shell syntax"),
            ("/bin/sh -c cd /x && ls", "\"&&\" is shell syntax"),
            (
                "/bin/a $(date)",
                "\"$(date)\": systemd does not support command substitution",
            ),
            ("/bin/a; /bin/b", "\"/bin/a;\": the semicolon"),
            ("/bin/rm -f /tmp/*", "\"/tmp/*\": only a shell"),
            ("./a", "\"./a\" is neither"),
            ("-bin/a", "\"bin/a\" is neither"),
            ("cd /opt", "\"cd\" is a shell builtin"),
            ("A=1 /bin/a", "\"A=1\" is not a program"),
            ("/bin/a 'b", "unterminated quote"),
        ] {
            let (problem, _) = find_problem(line).unwrap();
            assert!(problem.starts_with(expected), "{line}: {problem}");
        }
        for line in [
            "/bin/sh -c 'a && b | c >d'",
            "-/bin/sh -ec \"cd /x; ls *\"",
            "@/bin/a a-name --x=>y \\; 'b;'",
            "/bin/a ; /bin/b",
            "a $OPTIONS ${X} %i --pattern *",
            "/usr/bin/find /tmp -name *.x -exec rm {} \\;",
        ] {
            assert_eq!(find_problem(line), None, "{line}");
        }
        assert_eq!(program("+!\"/bin/a b\" c").as_deref(), Some("/bin/a b"));
        assert_eq!(program("-/bin/a"), None);
    }
}
