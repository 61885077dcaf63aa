//! Warns about packages that would lose their state at every reboot.

use super::one_node::NodeContext;
use crate::resolved::{Directory, Lifetime, Warning};
use imgbuild_base::TreePath;

const PACKAGES: &str = include_str!("persistence.txt");

/// A line of [`PACKAGES`].
struct StateDirectory {
    path: TreePath,
    content: &'static str,
    packages: &'static str,
}

impl StateDirectory {
    fn parse(line: &'static str) -> Option<Self> {
        let mut fields = line.split(": ");
        Some(Self {
            path: TreePath::new(fields.next()?).ok()?,
            content: fields.next()?,
            packages: fields.next()?,
        })
    }

    fn is_used_by(&self, package: &str) -> bool {
        self.packages
            .split(' ')
            .any(|pattern| match pattern.strip_suffix('*') {
                Some(start) => package.starts_with(start),
                None => package == pattern,
            })
    }

    /// A section for this very directory shows that the user has decided, even without `persist`.
    fn is_settled_by(&self, directory: &Directory) -> bool {
        directory.path == self.path
            || directory.lifetime == Lifetime::Persistent
                && self.path.is_within(directory.path.as_str())
    }
}

fn data_lines() -> impl Iterator<Item = &'static str> {
    PACKAGES.lines().filter(|line| !line.starts_with('#'))
}

pub(super) fn check(at: &NodeContext<'_>, warnings: &mut Vec<Warning>) {
    let system = &at.node.system;
    for state in data_lines().filter_map(StateDirectory::parse) {
        let mut packages = system.base.packages.iter();
        if let Some(package) = packages.find(|name| state.is_used_by(name.as_str()))
            && !at.recipe().disposable.contains(&state.path.absolute())
            && !system
                .directories
                .iter()
                .any(|dir| state.is_settled_by(dir))
        {
            warnings.push(Warning::LostState {
                node: at.node.name.clone(),
                package: package.clone(),
                content: state.content,
                directory: state.path.absolute(),
            });
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::fmt::Write as _;

    #[test]
    fn every_warning_is_silenced_by_its_own_advice() {
        for line in data_lines() {
            let state = StateDirectory::parse(line).unwrap();
            let package = state.packages.split([' ', '*']).next().unwrap();
            let mut text = format!(
                "cluster = {{ name = \"a\", etcd = false }}\n\
                 image = {{ board = \"vm\", packages = [\"{package}\"] }}\n\
                 network.subnet = \"10.0.0.0/24\"\n\
                 node = [{{ name = \"a\", address = \"10.0.0.10\" }}]\n"
            );
            let is_warned = |text: &str| {
                let warnings = crate::load(text, "a.toml").unwrap().warning_messages();
                warnings.iter().any(|text| text.contains("persist = true"))
            };
            assert!(is_warned(&text), "{line}");
            let path = state.path.absolute();
            writeln!(text, "[[directory]]\npath = \"{path}\"\npersist = true").unwrap();
            assert!(!is_warned(&text), "{line}");
        }
    }
}
