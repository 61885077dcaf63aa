//! Checks that the linker can set a variable. It silently ignores `-X` for anything but a variable
//! with a constant initial value.

use crate::declarations::{Declaration, parse_declarations};
use crate::error::{Setting, nearest};
use crate::imports::parse_imports;
use crate::packages::{Package, Packages};
use imgbuild_base::{AnyError, Events};
use std::collections::BTreeSet;

/// Checks the variable `full_name`, given as `package.name`.
pub(crate) fn check_variable(
    all: &Packages,
    full_name: &str,
    events: &Events,
) -> Result<(), AnyError> {
    let fail = |problem: String, hint: &str| {
        Err(Setting::Variable(full_name.to_owned()).error(problem, hint))
    };
    let (path, name) = full_name.rsplit_once('.').unwrap_or(("", full_name));
    // There are several only for `main`.
    let packages: Vec<&Package> = all.0.iter().filter(|one| linked_as(one) == path).collect();
    if packages.is_empty() {
        let paths = all.0.iter().map(|package| package.import_path.as_str());
        let meant = nearest(path, paths.clone())
            .or_else(|| paths.clone().find(|one| one.ends_with(&format!("/{path}"))))
            .and_then(|path| all.0.iter().find(|one| one.import_path == path));
        let hint = match meant {
            Some(package) => format!("did you mean \"{}.{name}\"?", linked_as(package)),
            None => "use the package's full import path, or `main`".to_owned(),
        };
        let problem = match meant {
            Some(package) if package.import_path == path => {
                format!("{path} is a command, so its package is called main")
            }
            _ => format!("the program does not import {path}"),
        };
        return fail(problem, &hint);
    }
    let (mut is_settable, mut problems) = (false, Vec::new());
    for package in &packages {
        let Some((declaration, source)) = find_declaration(package, name) else {
            continue;
        };
        match explain_unsettable(all, package, &source, &declaration) {
            Some(why) => problems.push((&package.import_path, format!("{full_name} {why}"))),
            None => is_settable = true,
        }
    }
    if is_settable {
        for (command, problem) in problems {
            events.warn(format!("`set` has no effect on {command}: {problem}"));
        }
        return Ok(());
    }
    let declare = format!("only a variable such as `var {name} string` can be set");
    if let Some((_, problem)) = problems.pop() {
        return fail(problem, &declare);
    }
    let declared: BTreeSet<String> = packages
        .iter()
        .flat_map(|package| package.sources())
        .flat_map(|source| parse_declarations(&source).into_keys())
        .collect();
    let meant = nearest(name, declared.iter().map(String::as_str));
    let hint = meant.map(|meant| format!("did you mean \"{path}.{meant}\"?"));
    let problem = format!("the package {path} has no variable {name}");
    fail(problem, &hint.unwrap_or(declare))
}

/// The linker knows a command only as `main`.
fn linked_as(package: &Package) -> &str {
    match package.name.as_str() {
        "main" => "main",
        _ => &package.import_path,
    }
}

/// Returns the declaration of `name`, and the file that contains it.
fn find_declaration(package: &Package, name: &str) -> Option<(Declaration, String)> {
    let mut sources = package.sources().filter(|source| source.contains(name));
    sources.find_map(|source| Some((parse_declarations(&source).remove(name)?, source)))
}

/// Returns why a declaration in the file `source` of `package` cannot be set.
fn explain_unsettable(
    all: &Packages,
    package: &Package,
    source: &str,
    declaration: &Declaration,
) -> Option<String> {
    let origin = match declaration {
        Declaration::Constant => return Some("is a constant".to_owned()),
        Declaration::Computed => "by a function call or an index".to_owned(),
        Declaration::Variable { uses } => {
            let mut uses = uses.iter();
            let copied = uses.find(|used| is_variable(all, package, source, used))?;
            format!("from the variable {copied}")
        }
    };
    Some(format!(
        "is initialized {origin}, which would overwrite the value"
    ))
}

/// Whether `used`, such as `name`, `name.Field` or `package.Name`, is known to be a variable.
fn is_variable(all: &Packages, package: &Package, source: &str, used: &str) -> bool {
    let mut parts = used.split('.');
    let (first, second) = (parts.next().unwrap_or_default(), parts.next());
    let found = find_declaration(package, first).or_else(|| {
        parse_imports(source).into_iter().find_map(|import| {
            let imported = all.0.iter().find(|one| one.import_path == import.path)?;
            match import.name.unwrap_or(&imported.name) {
                "." => find_declaration(imported, first),
                name if name == first => find_declaration(imported, second?),
                _ => None,
            }
        })
    });
    found.is_some_and(|(declaration, _)| declaration != Declaration::Constant)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::packages::LIST;
    use std::process::Command;

    const VALUES: [&str; 18] = [
        "\"literal\"",
        "constant",
        "constant + \"-dev\"",
        "(constant)",
        "string(constant)",
        "lib.Constant",
        "renamed.GOOS",
        "Dotted",
        "variable",
        "\"v\" + variable",
        "string(raw)",
        "settings.constant",
        "table[constant]",
        "*pointer",
        "constant[1:]",
        "lib.Variable",
        "DottedVariable",
        "func() string { return variable }()",
    ];

    const REST: &str = r#"package main
const constant = "constant"
var variable = "variable"
var raw = []byte("raw")
var settings = struct{ constant string }{"field"}
var table = map[string]string{constant: "entry"}
var pointer = &variable
var _, second = pair()
func pair() (string, string) { return variable, variable }
"#;

    #[test]
    fn refuses_exactly_the_variables_that_the_linker_cannot_set() {
        let dir = tempfile::tempdir().unwrap();
        let mut main =
            "package main\nimport (\n\"app/lib\"\n. \"app/dot\"\nrenamed \"runtime\"\n)\n"
                .to_owned();
        let mut names = Vec::new();
        for (index, value) in VALUES.iter().enumerate() {
            main += &format!("var v{index} = {value}\n");
            names.push(format!("v{index}"));
        }
        names.push("second".to_owned());
        main += &format!("func main() {{ println({}) }}\n", names.join(", "));
        for (path, text) in [
            ("go.mod", "module app\ngo 1.19\n"),
            ("main.go", &main),
            ("rest.go", REST),
            (
                "lib/a.go",
                "package lib\nconst Constant = \"c\"\nvar Variable = \"v\"\n",
            ),
            (
                "dot/a.go",
                "package dot\nconst Dotted = \"c\"\nvar DottedVariable = \"v\"\n",
            ),
        ] {
            let path = dir.path().join(path);
            fs_err::create_dir_all(path.parent().unwrap()).unwrap();
            fs_err::write(path, text).unwrap();
        }
        let go = |arguments: &[&str]| {
            let mut go = Command::new("go");
            go.args(arguments).current_dir(&dir).env("GOFLAGS", "");
            let output = go
                .env("GOCACHE", dir.path().join(".cache"))
                .output()
                .unwrap();
            assert!(output.status.success(), "{output:?}");
            output
        };
        let flags: Vec<String> = names
            .iter()
            .map(|name| format!("-X main.{name}=set"))
            .collect();
        let printed = go(&["run", "-ldflags", &flags.join(" "), "."]).stderr;
        let printed = String::from_utf8(printed).unwrap();
        let printed: Vec<&str> = printed.split_whitespace().collect();
        assert_eq!(printed.len(), names.len());
        let packages = Packages::parse(&go(&[&LIST[..], &["-deps", "."]].concat()).stdout).unwrap();
        for (name, value) in names.iter().zip(printed) {
            let checked = check_variable(&packages, &format!("main.{name}"), &Events::none());
            assert_eq!(
                checked.is_ok(),
                value == "set",
                "{name} is {value}: {checked:?}"
            );
        }
    }
}
