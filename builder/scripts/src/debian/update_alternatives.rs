//! update-alternatives(1).

use super::access;
use crate::alternatives::{AlternativeChoice, LinkGroup, SelectionMode};
use crate::{CommandStatus, InterpretError, Invocation, World};
use std::collections::BTreeMap;

/// The directory of link group state files.
const ADMIN: &str = "/var/lib/dpkg/alternatives";
/// The directory of intermediate symlinks.
const CHOSEN: &str = "/etc/alternatives";

pub(super) fn update_alternatives(
    call: &mut Invocation<'_>,
) -> Result<CommandStatus, InterpretError> {
    let mut words = call.arguments.iter().map(String::as_str);
    let mut force = false;
    while let Some(word) = words.next() {
        let rest: Vec<&str> = match word {
            "--quiet" | "--verbose" | "--debug" | "--skip-auto" => continue,
            "--force" => {
                force = true;
                continue;
            }
            "--log" | "--altdir" | "--admindir" | "--root" => {
                return Err(call.unknown_argument(word));
            }
            _ => words.collect(),
        };
        return match (word, &rest[..]) {
            ("--install", [link, name, path, priority, slaves @ ..]) => {
                let Ok(priority) = priority.parse() else {
                    call.complain(format_args!("priority must be an integer: {priority}"))?;
                    return Ok(CommandStatus::USAGE);
                };
                let slaves = slaves.iter().map(|&slave| slave.to_owned()).collect();
                install_alternative(call, [link, name, path], priority, slaves, force)
            }
            ("--remove", [name, path]) => edit_group(call, name, |group| {
                group.choices.remove(*path);
                Some(())
            })
            .map(|_| CommandStatus::SUCCESS),
            ("--remove-all", [name]) => edit_group(call, name, |group| {
                group.choices.clear();
                Some(())
            })
            .map(|_| CommandStatus::SUCCESS),
            ("--set", [name, path]) => {
                let known = |group: &mut LinkGroup| {
                    group.mode = SelectionMode::Manual;
                    group.choices.contains_key(*path).then_some(())
                };
                let changed = edit_group(call, name, known)?;
                if changed {
                    point_links_at(call.world, name, path, force);
                }
                Ok(if changed {
                    CommandStatus::SUCCESS
                } else {
                    CommandStatus::USAGE
                })
            }
            ("--auto", [name]) => {
                let changed = edit_group(call, name, |group| {
                    group.mode = SelectionMode::Auto;
                    Some(())
                })?;
                Ok(if changed {
                    CommandStatus::SUCCESS
                } else {
                    CommandStatus::USAGE
                })
            }
            // Installation is not interactive.
            ("--config", [_]) | ("--all", []) => Ok(CommandStatus::SUCCESS),
            ("--list", [name]) => {
                let group = read_group(call.world, name);
                for path in group.iter().flat_map(|group| group.choices.keys()) {
                    call.print(&format!("{path}\n"))?;
                }
                Ok(if group.is_some() {
                    CommandStatus::SUCCESS
                } else {
                    CommandStatus::USAGE
                })
            }
            ("--display" | "--query", [name]) => query_group(call, name),
            _ => Err(call.unknown_argument(word)),
        };
    }
    Ok(CommandStatus::USAGE)
}

fn state_file_path(name: &str) -> String {
    format!("{ADMIN}/{name}")
}

fn read_group(world: &mut World, name: &str) -> Option<LinkGroup> {
    LinkGroup::parse(&access::read_text(
        &mut world.files,
        &state_file_path(name),
    )?)
}

fn install_alternative(
    call: &mut Invocation<'_>,
    [link, name, path]: [&str; 3],
    priority: i32,
    slaves: Vec<String>,
    force: bool,
) -> Result<CommandStatus, InterpretError> {
    if !call.world.files.exists(path) {
        call.complain(format_args!("error: alternative path {path} doesn't exist"))?;
        return Ok(CommandStatus::USAGE);
    }
    let mut added = Vec::new();
    for slave in slaves.chunks(4) {
        match slave {
            [word, link, name, file] if word == "--slave" => {
                added.push((link.clone(), name.clone(), file.clone()));
            }
            _ => return Err(call.unknown_argument(&slave.join(" "))),
        }
    }
    let mut group = read_group(call.world, name).unwrap_or_else(|| LinkGroup::new(link.to_owned()));
    if group.link != link {
        // The master link moved, so remove the old one.
        remove_link_chain(call.world, name, &group.link);
        link.clone_into(&mut group.link);
    }
    group.add_choice(path, priority, added);
    write_group(call.world, name, &group);
    let chosen = match group.mode {
        SelectionMode::Auto => group.find_best_path(Some(path)).map(str::to_owned),
        SelectionMode::Manual => {
            access::link_target(&mut call.world.files, &format!("{CHOSEN}/{name}"))
        }
    };
    if let Some(chosen) = chosen {
        point_links_at(call.world, name, &chosen, force);
    }
    Ok(CommandStatus::SUCCESS)
}

/// Edits a group and updates its links. Returns `false` if the group does not exist or `edit`
/// fails.
fn edit_group(
    call: &mut Invocation<'_>,
    name: &str,
    edit: impl FnOnce(&mut LinkGroup) -> Option<()>,
) -> Result<bool, InterpretError> {
    let Some(mut group) = read_group(call.world, name) else {
        call.complain(format_args!("error: no alternatives for {name}"))?;
        return Ok(false);
    };
    if edit(&mut group).is_none() {
        call.complain(format_args!(
            "error: that alternative for {name} is not registered"
        ))?;
        return Ok(false);
    }
    let world = &mut *call.world;
    if group.choices.is_empty() {
        let links = group
            .slaves
            .iter()
            .map(|(name, link)| (name.as_str(), link.as_str()));
        for (name, link) in links.chain([(name, group.link.as_str())]) {
            remove_link_chain(world, name, link);
        }
        access::remove_file(&mut world.files, &state_file_path(name));
        return Ok(true);
    }
    write_group(world, name, &group);
    if let (SelectionMode::Auto, Some(best)) =
        (group.mode, group.find_best_path(None).map(str::to_owned))
    {
        point_links_at(world, name, &best, false);
    }
    Ok(true)
}

fn write_group(world: &mut World, name: &str, group: &LinkGroup) {
    access::write_text(
        &mut world.files,
        &state_file_path(name),
        &group.render_state_file(),
        0o644,
    );
}

/// Points a group's links at the alternative `path`.
fn point_links_at(world: &mut World, name: &str, path: &str, force: bool) {
    let Some(group) = read_group(world, name) else {
        return;
    };
    let Some(choice) = group.choices.get(path) else {
        return;
    };
    create_link_chain(world, name, &group.link, path, force);
    let AlternativeChoice { slaves, .. } = choice;
    for (name, link) in &group.slaves {
        match slaves.get(name).filter(|file| world.files.exists(file)) {
            Some(file) => create_link_chain(world, name, link, file, force),
            None => remove_link_chain(world, name, link),
        }
    }
}

/// Creates the chain `link` → `/etc/alternatives/name` → `file`. A non-symlink at `link` is
/// replaced only with `force`.
fn create_link_chain(world: &mut World, name: &str, link: &str, file: &str, force: bool) {
    let through = format!("{CHOSEN}/{name}");
    access::put_link(&mut world.files, &through, file);
    let occupied = access::lexists(&mut world.files, link)
        && access::link_target(&mut world.files, link).is_none();
    if !occupied || force {
        access::put_link(&mut world.files, link, &through);
    }
}

fn remove_link_chain(world: &mut World, name: &str, link: &str) {
    access::remove_file(&mut world.files, &format!("{CHOSEN}/{name}"));
    if access::link_target(&mut world.files, link).is_some() {
        access::remove_file(&mut world.files, link);
    }
}

/// Implements `--query`, in the format described in update-alternatives(1).
fn query_group(call: &mut Invocation<'_>, name: &str) -> Result<CommandStatus, InterpretError> {
    let Some(group) = read_group(call.world, name) else {
        call.complain(format_args!("error: no alternatives for {name}"))?;
        return Ok(CommandStatus::USAGE);
    };
    let value = access::link_target(&mut call.world.files, &format!("{CHOSEN}/{name}"));
    let status = match group.mode {
        SelectionMode::Auto => "auto",
        SelectionMode::Manual => "manual",
    };
    let slaves = |list: &BTreeMap<String, String>| {
        let lines: Vec<String> = list
            .iter()
            .map(|(name, path)| format!(" {name} {path}\n"))
            .collect();
        if lines.is_empty() {
            String::new()
        } else {
            format!("Slaves:\n{}", lines.concat())
        }
    };
    let mut text = format!(
        "Name: {name}\nLink: {}\n{}Status: {status}\n",
        group.link,
        slaves(&group.slaves)
    );
    if let Some(best) = group.find_best_path(None) {
        text.push_str(&format!("Best: {best}\n"));
    }
    text.push_str(&format!("Value: {}\n", value.as_deref().unwrap_or("none")));
    for (path, choice) in &group.choices {
        let priority = choice.priority;
        text.push_str(&format!(
            "\nAlternative: {path}\nPriority: {priority}\n{}",
            slaves(&choice.slaves)
        ));
    }
    call.print(&text)?;
    Ok(CommandStatus::SUCCESS)
}
