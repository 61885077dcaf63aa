use super::ast::{CommandKind, ParameterOperation, WordPart};
use super::{Dialect, ScriptParser};
use std::assert_matches;

fn parse(source: &str) -> Result<usize, String> {
    let mut parser = ScriptParser::new(source, 1, Dialect::Posix);
    let mut count = 0;
    while parser
        .next_command()
        .map_err(|error| error.to_string())?
        .is_some()
    {
        count += 1;
    }
    Ok(count)
}

#[test]
fn parses_one_complete_command_at_a_time() {
    assert_eq!(
        parse("a; b\nc && d ||\n e\n\n# comment\nif a; then\n b; fi; c\n"),
        Ok(3)
    );
    assert_eq!(parse("cat <<A <<-'B' && x\n$1\nA\n\tb\n\tB\ny"), Ok(2));
    assert_eq!(parse("f() { a; }; case $x in (a|b) c;; *) ;; esac"), Ok(1));
}

#[test]
fn error_messages_match_dash() {
    for (source, message) in [
        ("if a; fi", "\"fi\" unexpected (expecting \"then\")"),
        ("a ;; b", "\";;\" unexpected"),
        ("(a", "end of file unexpected (expecting \")\")"),
        ("echo 'a", "Unterminated quoted string"),
        ("for 1 in a; do b; done", "Bad for loop variable"),
        (
            "while a; do b",
            "end of file unexpected (expecting \"done\")",
        ),
        ("a | ", "end of file unexpected"),
        ("> | a", "\"|\" unexpected"),
    ] {
        assert_eq!(
            parse(source).unwrap_err(),
            format!("Syntax error: {message}"),
            "{source}"
        );
    }
}

#[test]
fn parses_parameter_operations() {
    let mut parser = ScriptParser::new("echo ${#x} ${#} ${x##*/}", 1, Dialect::Posix);
    let list = parser.next_command().unwrap().unwrap();
    let CommandKind::Simple { words, .. } = &list.0[0].first.commands[0].kind else {
        panic!("{list:?}")
    };
    let operations: Vec<_> = words[1..]
        .iter()
        .map(|word| match &word.0[0] {
            WordPart::Parameter(parameter) => (&parameter.name[..], &parameter.operation),
            part => panic!("{part:?}"),
        })
        .collect();
    assert_matches!(operations[0], ("x", ParameterOperation::Length));
    assert_matches!(operations[1], ("#", ParameterOperation::Plain));
    assert_matches!(
        operations[2],
        (
            "x",
            ParameterOperation::Remove {
                suffix: false,
                longest: true,
                ..
            }
        )
    );
}

#[test]
fn nesting_is_bounded() {
    for open in ["(", "echo $(", "{ ", "if ", "echo \"${x-", "case x in x) "] {
        parse(&open.repeat(100_000)).unwrap_err();
    }
    let deep = format!("{}a{}", "(".repeat(10_000), ")".repeat(10_000));
    assert!(parse(&deep).unwrap_err().contains("nested too deeply"));
}
