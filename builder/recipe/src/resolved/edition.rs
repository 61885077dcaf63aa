//! The parts of a recipe of edition 1 that today's rules could turn into different files.

use super::{Account, ContentSource, FileContent, ModuleSet, Node, Recipe, UserFile};
use std::collections::BTreeSet;

impl Recipe {
    /// Returns what the owner must check before a build. It is empty once the recipe has edition 2.
    pub fn list_edition_changes(&self) -> BTreeSet<String> {
        if !self.cluster.is_unchecked {
            return BTreeSet::new();
        }
        let templates = self.templates().into_iter();
        let mut changes: BTreeSet<String> = templates
            .map(|path| format!("{path} is now rendered as in Ansible"))
            .collect();
        for node in &self.nodes {
            changes.extend(node.system.files.iter().filter_map(|file| {
                Some(format!(
                    "{} {}",
                    file.path.absolute(),
                    find_change(node, file)?
                ))
            }));
        }
        let has_lost_modules = |machine| {
            let group = self.nodes_on(machine);
            !group.has_all_modules() && group.nodes.iter().any(|node| !node.system.files.is_empty())
        };
        if self.image.kernel_modules == ModuleSet::Auto
            && self.machines().into_iter().any(has_lost_modules)
        {
            changes.insert(
                "files such as /etc/motd no longer add all kernel modules: to keep those, set \
                 `kernel_modules = \"all\"` in [image]"
                    .to_owned(),
            );
        }
        changes
    }
}

fn find_change(node: &Node, file: &UserFile) -> Option<&'static str> {
    if file.public {
        return None;
    }
    let has_owner = file.user.is_some() && file.group.is_some();
    let has_home = |account: &Account| file.covers(&account.home);
    match &file.content {
        FileContent::Link(_) | FileContent::Removed => None,
        _ if file.replace && !(has_owner && file.mode.is_some()) => {
            Some("now keeps the owner and mode of the file that it replaces")
        }
        FileContent::Tree(_)
            if file.user.is_none() && node.system.accounts.iter().any(has_home) =>
        {
            Some("now gives the files in home directories to their users")
        }
        FileContent::Data(ContentSource::Secret(_) | ContentSource::Template(_))
            if file.mode.is_none() && file.is_group_owned() =>
        {
            Some("is now readable by its group, even if it has a secret")
        }
        FileContent::Data(_) | FileContent::Tree(_) => None,
    }
}
