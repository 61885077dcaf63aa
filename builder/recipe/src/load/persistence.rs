//! Makes /root persist, and the directories in which well-known packages keep their state.

use crate::resolved::{Directory, FileContent, Lifetime, Node, System};
use imgbuild_base::TreePath;

const PACKAGES: &str = include_str!("persistence.txt");

/// Returns each directory in [`PACKAGES`] with its packages.
fn state_directories() -> impl Iterator<Item = (&'static str, &'static str)> {
    let lines = PACKAGES.lines().filter(|line| !line.starts_with('#'));
    lines.filter_map(|line| line.split_once(' '))
}

fn has_any_package(system: &System, patterns: &str) -> bool {
    let mut names = system.base.packages.iter();
    names.any(|name| {
        patterns
            .split(' ')
            .any(|pattern| match pattern.strip_suffix('*') {
                Some(start) => name.as_str().starts_with(start),
                None => name.as_str() == pattern,
            })
    })
}

/// Applies to the directories for which the recipe has not decided otherwise.
pub(super) fn add_defaults(nodes: &mut [Node], disposable: &[String]) {
    for system in nodes.iter_mut().map(|node| &mut node.system) {
        let used = state_directories().filter(|(_, packages)| has_any_package(system, packages));
        let paths: Vec<&str> = used.map(|(path, _)| path).chain(["/root"]).collect();
        for path in paths {
            if !disposable.iter().any(|listed| listed == path) {
                persist(system, TreePath::new(path).expect("a valid path"));
            }
        }
    }
}

fn persist(system: &mut System, path: TreePath) {
    let mut files = system.files.iter();
    if files.any(|file| file.path == path && matches!(file.content, FileContent::Link(_))) {
        return;
    }
    match system.directories.iter_mut().find(|dir| dir.path == path) {
        Some(own) if own.is_persist_set => {}
        Some(own) => own.lifetime = Lifetime::Persistent,
        None => system.directories.push(Directory {
            path,
            user: None,
            group: None,
            mode: None,
            lifetime: Lifetime::Persistent,
            is_persist_set: false,
        }),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn directories_persist_unless_the_recipe_decides_otherwise() {
        for (path, packages) in state_directories().chain([("/root", "curl")]) {
            let package = packages.split([' ', '*']).next().unwrap();
            let tree_path = TreePath::new(path).unwrap();
            let persists = |package: &str, rest: &str| {
                let text = format!(
                    "cluster = {{ name = 'a', etcd = false }}\n\
                     image.board = 'vm'\n\
                     image.packages = ['{package}']\n\
                     network.subnet = '10.0.0.0/24'\n\
                     node = [{{ name = 'a', address = '10.0.0.10' }}]\n{rest}"
                );
                let recipe = crate::load(&text, "a.toml").unwrap();
                recipe.nodes[0].system.is_persistent(&tree_path)
            };
            let section = format!("[[directory]]\npath = '{path}'\nmode = '0700'\n");
            assert!(crate::can_persist(&tree_path), "{path}");
            assert!(persists(package, ""), "{path}");
            assert!(persists(package, &section), "{path}");
            assert!(!persists(package, &(section + "persist = false")), "{path}");
            let disposable = format!("image.disposable = ['{path}']");
            assert!(!persists(package, &disposable), "{path}");
            assert_eq!(persists("curl", ""), path == "/root");
        }
    }
}
