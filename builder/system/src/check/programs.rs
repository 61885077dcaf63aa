//! Checks the programs that units start and the interpreters of scripts.

use super::finding::Finding;
use crate::resolve::resolve;
use crate::units;
use imgbuild_base::{Kind, Tree};
use imgbuild_systemd::UnitFile;
use std::collections::BTreeSet;

/// Directories on the program search path.
const PROGRAMS: [&str; 4] = ["usr/bin", "usr/sbin", "usr/local/bin", "usr/local/sbin"];

/// Returns all missing programs and interpreters.
pub(super) fn find_missing(tree: &Tree) -> BTreeSet<Finding> {
    let mut findings = BTreeSet::new();
    let mut started = BTreeSet::new();
    for (_, unit) in units::enabled_links(tree) {
        let Some(settings) = units::settings(tree, &unit) else {
            continue;
        };
        for program in required_programs(&settings) {
            match resolve(tree, &program) {
                Some(path) => drop(started.insert(path)),
                None => {
                    let unit = unit.clone();
                    findings.insert(Finding::Program { unit, program });
                }
            }
        }
    }
    for (path, entry) in tree.iter() {
        let is_called = started.contains(path);
        let is_program = path
            .parent()
            .is_some_and(|dir| PROGRAMS.contains(&dir.as_str()));
        if let Kind::File(body) = &entry.kind
            && (is_called || is_program)
            && let Some(interpreter) = parse_shebang(body.bytes())
            && resolve(tree, &interpreter).is_none()
        {
            let file = path.as_str().to_owned();
            findings.insert(if is_called {
                Finding::Interpreter { file, interpreter }
            } else {
                Finding::Script { file, interpreter }
            });
        }
    }
    findings
}

/// Returns the programs, given by absolute path, that a service needs to start
/// (systemd.service(5)). Excludes programs that are allowed to fail and those whose absence makes
/// systemd skip the unit.
fn required_programs(unit: &UnitFile) -> Vec<String> {
    let conditions: Vec<&str> = unit
        .values("Unit", "ConditionPathExists")
        .into_iter()
        .chain(unit.values("Unit", "ConditionFileIsExecutable"))
        .collect();
    let lines = ["ExecStartPre", "ExecStart"];
    lines
        .iter()
        .flat_map(|key| unit.values("Service", key))
        .filter_map(|line| {
            let line = line.trim();
            let program = line.trim_start_matches(['@', ':', '+', '!', '|']);
            let program = program.split_whitespace().next()?;
            let is_known = program.starts_with('/') && !program.contains(['%', '$', '"']);
            (is_known && !conditions.contains(&program)).then(|| program.to_owned())
        })
        .collect()
}

/// Parses the interpreter from a script's shebang line.
fn parse_shebang(content: &[u8]) -> Option<String> {
    let first = content.strip_prefix(b"#!")?.split(|byte| *byte == b'\n');
    let line = String::from_utf8_lossy(first.into_iter().next()?).into_owned();
    let mut words = line.split_whitespace();
    let program = words.next()?;
    if program.ends_with("/env") {
        words
            .find(|word| !word.starts_with('-') && !word.contains('='))
            .map(|name| format!("/usr/bin/{name}"))
    } else {
        Some(program.to_owned())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use imgbuild_base::{Epoch, Meta, TreePath};

    #[test]
    fn reports_missing_programs_and_interpreters() {
        let mut tree = Tree::new();
        let path = |text: &str| TreePath::new(text).unwrap();
        let mut put = |at: &str, text: &str| {
            tree.put_file(path(at), Meta::root(0o755, Epoch::ZERO), text.to_owned());
        };
        let unit = "[Service]\nExecStartPre=-/usr/bin/gone\nExecStart=/usr/bin/a b\nExecStart=!/usr/bin/c\n";
        put("usr/lib/systemd/system/a.service", unit);
        put("usr/bin/a", "#!/usr/bin/env perl\n");
        put("usr/bin/b", "#! /bin/bash -e\n");
        put("usr/share/d", "#!/bin/bash\n");
        tree.put_link(
            path("etc/systemd/system/x.target.wants/a.service"),
            "/usr/lib/systemd/system/a.service",
            Epoch::ZERO,
        );
        let found: Vec<String> = find_missing(&tree)
            .iter()
            .map(ToString::to_string)
            .collect();
        assert_eq!(
            found,
            [
                "/usr/bin/a is run by /usr/bin/perl",
                "/usr/bin/b is run by /bin/bash",
                "a.service starts /usr/bin/c",
            ]
        );
    }
}
