//! The subset of dpkg(1) that scripts use for queries.

use super::query;
use crate::pattern::Pattern;
use crate::{CommandStatus, InterpretError, Invocation};
use imgbuild_debian::version::Version;

pub(super) fn dpkg(call: &mut Invocation<'_>) -> Result<CommandStatus, InterpretError> {
    let words: Vec<String> = call
        .arguments
        .iter()
        .filter(|word| !is_setting(word))
        .cloned()
        .collect();
    let Some((action, rest)) = words.split_first() else {
        return Ok(CommandStatus::USAGE);
    };
    match action.as_str() {
        "--compare-versions" => match rest {
            [left, relation, right] => compare_versions(call, left, relation, right),
            _ => Ok(CommandStatus::USAGE),
        },
        "--print-architecture" => {
            let arch = call.world.arch.debian();
            call.print(&format!("{arch}\n"))?;
            Ok(CommandStatus::SUCCESS)
        }
        "--print-foreign-architectures" => Ok(CommandStatus::SUCCESS),
        "--version" => {
            call.print("Debian 'dpkg' package management program.\n")?;
            Ok(CommandStatus::SUCCESS)
        }
        "-s" | "--status" => query::print_status(call, rest),
        "-l" | "--list" => query::list_packages(call, rest),
        "-L" | "--listfiles" => query::list_files(call, rest),
        "-S" | "--search" => query::search_paths(call, rest),
        "--get-selections" => {
            let names: Vec<String> = call
                .world
                .state
                .packages
                .iter()
                .map(crate::dpkg::packages::DpkgPackage::qualified_name)
                .filter(|name| {
                    rest.is_empty()
                        || rest
                            .iter()
                            .any(|pattern| Pattern::new(pattern).matches(name))
                })
                .collect();
            for name in names {
                call.print(&format!("{name}\tinstall\n"))?;
            }
            Ok(CommandStatus::SUCCESS)
        }
        // A current dpkg supports every feature that can be asserted.
        assertion if assertion.starts_with("--assert-") => Ok(CommandStatus::SUCCESS),
        "--validate-version" => {
            let valid = rest
                .first()
                .is_some_and(|text| text.parse::<Version>().is_ok());
            Ok(CommandStatus::of(valid))
        }
        unknown => Err(call.unknown_argument(unknown)),
    }
}

/// Whether `word` is an option that does not affect the result.
fn is_setting(word: &str) -> bool {
    word.starts_with("--admindir=") || word.starts_with("--root=") || word.starts_with("--force-")
}

fn compare_versions(
    call: &mut Invocation<'_>,
    left: &str,
    relation: &str,
    right: &str,
) -> Result<CommandStatus, InterpretError> {
    // An empty version sorts before all others, or after them for relations ending in `-nl`.
    let (relation, empty_is_later) = match relation.strip_suffix("-nl") {
        Some(relation) => (relation, true),
        None => (relation, false),
    };
    let order = match (left.is_empty(), right.is_empty()) {
        (true, true) => std::cmp::Ordering::Equal,
        (true, false) if empty_is_later => std::cmp::Ordering::Greater,
        (true, false) => std::cmp::Ordering::Less,
        (false, true) if empty_is_later => std::cmp::Ordering::Less,
        (false, true) => std::cmp::Ordering::Greater,
        (false, false) => match (left.parse::<Version>(), right.parse::<Version>()) {
            (Ok(left), Ok(right)) => left.cmp(&right),
            _ => {
                call.complain("a version has bad syntax")?;
                return Ok(CommandStatus::FAILURE);
            }
        },
    };
    Ok(CommandStatus::of(match relation {
        "lt" | "<<" => order.is_lt(),
        "le" | "<=" | "<" => order.is_le(),
        "eq" | "=" => order.is_eq(),
        "ne" => order.is_ne(),
        "ge" | ">=" | ">" => order.is_ge(),
        "gt" | ">>" => order.is_gt(),
        _ => return Ok(CommandStatus::USAGE),
    }))
}
