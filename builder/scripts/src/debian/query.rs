//! dpkg-query(1), for querying installed packages.

use super::options::{CallArguments, flag, value};
use crate::dpkg::diversions::Diversions;
use crate::dpkg::packages::DpkgPackage;
use crate::pattern::{Pattern, is_glob};
use crate::{CommandStatus, InterpretError, Invocation};
use std::fmt::Write as _;

/// The default format of `dpkg-query --show`.
const SHOW: &str = "${binary:Package}\t${Version}\n";

pub(super) fn dpkg_query(call: &mut Invocation<'_>) -> Result<CommandStatus, InterpretError> {
    let known = [
        flag("show", Some('W')),
        flag("status", Some('s')),
        flag("list", Some('l')),
        flag("listfiles", Some('L')),
        flag("search", Some('S')),
        flag("control-path", Some('c')),
        flag("control-list", None),
        flag("no-pager", None),
        value("showformat", Some('f')),
        value("admindir", None),
        value("root", None),
        value("load-avail", None),
    ];
    let options = match CallArguments::parse(call.arguments, &known) {
        Ok(options) => options,
        Err(unknown) => return Err(call.unknown_argument(&unknown)),
    };
    let names = options.operands.clone();
    if options.has("show") {
        show_packages(call, options.value("showformat").unwrap_or(SHOW), &names)
    } else if options.has("status") {
        print_status(call, &names)
    } else if options.has("list") {
        list_packages(call, &names)
    } else if options.has("listfiles") {
        list_files(call, &names)
    } else if options.has("search") {
        search_paths(call, &names)
    } else if options.has("control-path") {
        control_path(call, &names)
    } else {
        Err(call.unknown_argument(&call.arguments.join(" ")))
    }
}

/// Returns the packages matching the given names or patterns, and prints an error for each one that
/// has no match.
fn find_packages(
    call: &mut Invocation<'_>,
    names: &[String],
) -> Result<(Vec<DpkgPackage>, CommandStatus), InterpretError> {
    let packages = &call.world.state.packages;
    if names.is_empty() {
        return Ok((packages.iter().cloned().collect(), CommandStatus::SUCCESS));
    }
    let (mut found, mut missing) = (Vec::new(), Vec::new());
    for name in names {
        let before = found.len();
        if is_glob(name) {
            let matching =
                |package: &&DpkgPackage| Pattern::new(name).matches(package.field("Package"));
            found.extend(packages.iter().filter(matching).cloned());
        } else {
            found.extend(packages.get(name).cloned());
        }
        if found.len() == before {
            missing.push(name);
        }
    }
    for name in &missing {
        call.complain(format_args!("no packages found matching {name}"))?;
    }
    Ok((found, CommandStatus::of(missing.is_empty())))
}

/// Implements `--control-path PACKAGE [FILE]`, which prints the paths of a package's control files.
fn control_path(
    call: &mut Invocation<'_>,
    names: &[String],
) -> Result<CommandStatus, InterpretError> {
    const DIRECTORY: &str = "/var/lib/dpkg/info";
    let Some((package, files)) = names.split_first() else {
        return Ok(CommandStatus::USAGE);
    };
    if call.world.state.packages.get(package).is_none() {
        call.complain(format_args!("package '{package}' is not installed"))?;
        return Ok(CommandStatus::FAILURE);
    }
    let own = format!("{package}.");
    let mut all = call.world.files.list(DIRECTORY).unwrap_or_default();
    all.retain(|name| {
        let kind = name.strip_prefix(&own);
        kind.is_some_and(|kind| files.is_empty() || files.iter().any(|file| file == kind))
    });
    for name in all {
        call.print(&format!("{DIRECTORY}/{name}\n"))?;
    }
    Ok(CommandStatus::SUCCESS)
}

fn show_packages(
    call: &mut Invocation<'_>,
    format: &str,
    names: &[String],
) -> Result<CommandStatus, InterpretError> {
    let (found, status) = find_packages(call, names)?;
    for package in found {
        call.print(&expand_format(format, &package))?;
    }
    Ok(status)
}

/// Expands a dpkg-query(1) format string. Supports `${field}`, `${field;width}`, `\n` and `\t`.
fn expand_format(format: &str, package: &DpkgPackage) -> String {
    let mut text = String::new();
    let mut rest = format;
    while let Some(at) = rest.find(['$', '\\']) {
        text.push_str(&rest[..at]);
        rest = &rest[at..];
        if let Some((field, after)) = rest
            .strip_prefix("${")
            .and_then(|rest| rest.split_once('}'))
        {
            let (name, width) = field.split_once(';').unwrap_or((field, "0"));
            let value = field_value(name, package);
            match width.parse::<i64>().unwrap_or(0) {
                width if width < 0 => {
                    let width = usize::try_from(-width).unwrap_or(0);
                    let _ = write!(text, "{value:<width$}");
                }
                width => {
                    let width = usize::try_from(width).unwrap_or(0);
                    let _ = write!(text, "{value:>width$}");
                }
            }
            rest = after;
        } else {
            let mut letters = rest.chars();
            match (letters.next(), letters.next()) {
                (Some('\\'), Some('n')) => text.push('\n'),
                (Some('\\'), Some('t')) => text.push('\t'),
                (Some('\\'), Some(other)) => text.push(other),
                (Some(plain), _) => {
                    text.push(plain);
                    rest = &rest[1..];
                    continue;
                }
                (None, _) => {}
            }
            rest = letters.as_str();
        }
    }
    text.push_str(rest);
    text
}

fn field_value(name: &str, package: &DpkgPackage) -> String {
    match name {
        "Status" => format!("install ok {}", package.status()),
        "db:Status-Status" => package.status().to_owned(),
        "db:Status-Want" => "install".to_owned(),
        "db:Status-Eflag" => "ok".to_owned(),
        "db:Status-Abbrev" => abbreviate_status(package).to_owned(),
        "binary:Package" => package.qualified_name(),
        "binary:Summary" => short_description(package).to_owned(),
        "source:Package" => match package.field("Source") {
            "" => package.field("Package").to_owned(),
            source => source.split(' ').next().unwrap_or(source).to_owned(),
        },
        "Conffiles" => package
            .conffiles
            .iter()
            .map(|(path, md5)| format!("\n {} {md5}", path.absolute()))
            .collect(),
        field => package.field(field).to_owned(),
    }
}

const fn abbreviate_status(package: &DpkgPackage) -> &'static str {
    match package.progress {
        crate::dpkg::packages::InstallStatus::Installed => "ii ",
        crate::dpkg::packages::InstallStatus::Unpacked => "iU ",
    }
}

fn short_description(package: &DpkgPackage) -> &str {
    package.field("Description").lines().next().unwrap_or("")
}

/// Implements `dpkg --status`.
pub(super) fn print_status(
    call: &mut Invocation<'_>,
    names: &[String],
) -> Result<CommandStatus, InterpretError> {
    let mut all = CommandStatus::SUCCESS;
    for name in names {
        let Some(package) = call.world.state.packages.get(name).cloned() else {
            call.complain(format_args!(
                "package '{name}' is not installed and no information is available"
            ))?;
            all = CommandStatus::FAILURE;
            continue;
        };
        let text = package.control.as_str().trim_end();
        let (first, rest) = text.split_once('\n').unwrap_or((text, ""));
        let conffiles = match field_value("Conffiles", &package) {
            none if none.is_empty() => none,
            lines => format!("Conffiles:{lines}\n"),
        };
        let state = package.status();
        call.print(&format!(
            "{first}\nStatus: install ok {state}\n{rest}\n{conffiles}\n"
        ))?;
    }
    Ok(all)
}

/// Implements `dpkg --list`.
pub(super) fn list_packages(
    call: &mut Invocation<'_>,
    names: &[String],
) -> Result<CommandStatus, InterpretError> {
    let (found, status) = find_packages(call, names)?;
    for package in found {
        let line = format!(
            "{} {} {} {} {}\n",
            abbreviate_status(&package),
            package.qualified_name(),
            package.field("Version"),
            package.field("Architecture"),
            short_description(&package)
        );
        call.print(&line)?;
    }
    Ok(status)
}

/// Implements `dpkg --listfiles`.
pub(super) fn list_files(
    call: &mut Invocation<'_>,
    names: &[String],
) -> Result<CommandStatus, InterpretError> {
    let mut all = CommandStatus::SUCCESS;
    let diversions = super::divert::read_diversions(call.world);
    for name in names {
        let Some(package) = call.world.state.packages.get(name) else {
            call.complain(format_args!("package '{name}' is not installed"))?;
            all = CommandStatus::FAILURE;
            continue;
        };
        let text = format_file_list(package, &diversions);
        call.print(&text)?;
    }
    Ok(all)
}

fn format_file_list(package: &DpkgPackage, diversions: &Diversions) -> String {
    let mut text = "/.\n".to_owned();
    let own = package.field("Package");
    for path in &package.paths {
        let path = path.absolute();
        let _ = writeln!(text, "{path}");
        match diversions.target(&path, own) {
            target if target == path => {}
            target => {
                let _ = writeln!(text, "diverted to: {target}");
            }
        }
    }
    text
}

/// Implements `dpkg --search`.
pub(super) fn search_paths(
    call: &mut Invocation<'_>,
    patterns: &[String],
) -> Result<CommandStatus, InterpretError> {
    let mut all = CommandStatus::SUCCESS;
    for pattern in patterns {
        // A pattern that does not start with `/` or a wildcard matches any substring of a path.
        let wanted = if pattern.starts_with(['/', '*', '?', '[']) {
            pattern.clone()
        } else {
            format!("*{pattern}*")
        };
        let mut lines = String::new();
        for package in call.world.state.packages.iter() {
            for path in package.paths.iter().map(imgbuild_base::TreePath::absolute) {
                let found = if is_glob(&wanted) {
                    Pattern::new(&wanted).matches(&path)
                } else {
                    wanted == path
                };
                if found {
                    let _ = writeln!(lines, "{}: {path}", package.qualified_name());
                }
            }
        }
        if lines.is_empty() {
            call.complain(format_args!("no path found matching pattern {pattern}"))?;
            all = CommandStatus::FAILURE;
        }
        call.print(&lines)?;
    }
    Ok(all)
}
