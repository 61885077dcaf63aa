//! pam-auth-update(8).

use super::access;
use crate::pam::{self, PamProfile};
use crate::{CommandStatus, FileSystem, InterpretError, Invocation};
use std::collections::BTreeSet;

const PROFILES: &str = "/usr/share/pam-configs";
const TEMPLATES: &str = "/usr/share/pam";
const STACKS: &str = "/etc/pam.d";
const SAVED: &str = "/var/lib/pam";

pub(super) fn pam_auth_update(call: &mut Invocation<'_>) -> Result<CommandStatus, InterpretError> {
    let (mut enable, mut disable, mut remove) = (BTreeSet::new(), BTreeSet::new(), BTreeSet::new());
    let mut list: Option<&mut BTreeSet<String>> = None;
    let mut words = call.arguments.iter();
    while let Some(word) = words.next() {
        match word.as_str() {
            "--package" | "--force" => list = None,
            // Scripts forward `$DPKG_ROOT`, which is empty.
            "--root" if words.next().is_some_and(String::is_empty) => list = None,
            "--enable" => list = Some(&mut enable),
            "--disable" => list = Some(&mut disable),
            "--remove" => list = Some(&mut remove),
            name => match &mut list {
                Some(names) if !name.starts_with('-') => {
                    names.insert(name.to_owned());
                }
                _ => return Err(call.unknown_argument(word)),
            },
        }
    }
    let files = &mut call.world.files;
    let seen = read_lines(files, &format!("{SAVED}/seen"));
    let in_use: BTreeSet<String> = pam::STACKS
        .iter()
        .flat_map(|stack| read_lines(files, &format!("{SAVED}/{stack}")))
        .filter_map(|line| line.strip_prefix("Module: ").map(str::to_owned))
        .collect();
    let mut profiles = Vec::new();
    for name in files.list(PROFILES).unwrap_or_default() {
        let backup = name.ends_with('~') || name.starts_with('#') && name.ends_with('#');
        if let (false, false, Some(text)) = (
            backup,
            remove.contains(&name),
            access::read_text(files, &format!("{PROFILES}/{name}")),
        ) {
            profiles.push(PamProfile::parse(&name, &text));
        }
    }
    pam::sort_by_priority(&mut profiles);
    let known: Vec<String> = profiles
        .iter()
        .map(|profile| profile.name.clone())
        .collect();
    profiles.retain(|profile| {
        let name = &profile.name;
        let new = profile.is_default() && !seen.contains(name);
        !disable.contains(name) && (enable.contains(name) || in_use.contains(name) || new)
    });
    let profiles = pam::select_profiles(profiles);
    for stack in pam::STACKS {
        let template = access::read_text(files, &format!("{TEMPLATES}/common-{stack}"));
        let text = template.and_then(|template| pam::render_stack(&template, stack, &profiles));
        let Some(text) = text else { continue };
        access::write_text(files, &format!("{STACKS}/common-{stack}"), &text, 0o644);
        access::write_text(
            files,
            &format!("{SAVED}/{stack}"),
            &pam::render_saved_state(stack, &profiles),
            0o644,
        );
    }
    let known: String = known.iter().map(|name| format!("{name}\n")).collect();
    access::write_text(files, &format!("{SAVED}/seen"), &known, 0o644);
    Ok(CommandStatus::SUCCESS)
}

fn read_lines(files: &mut FileSystem, path: &str) -> Vec<String> {
    let text = access::read_text(files, path).unwrap_or_default();
    text.lines().map(str::to_owned).collect()
}
