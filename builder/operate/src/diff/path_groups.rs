//! Condenses a long list of changed paths, so that the few that matter stay visible.

use std::collections::BTreeMap;

/// A directory whose paths would take more lines than this takes one.
const MOST_LINES: usize = 20;
/// The number of names in the path of the highest directory that is condensed. It keeps a large tree
/// from swallowing the rest of /etc or /usr.
const LEAST_DEPTH: usize = 2;

/// One line of a list.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum PathGroup<'a> {
    /// The path at this index.
    One(usize),
    /// A directory, and the number of changed paths below it.
    Many(&'a str, usize),
}

impl PathGroup<'_> {
    const fn count(&self) -> usize {
        match self {
            Self::One(_) => 1,
            Self::Many(_, count) => *count,
        }
    }
}

/// Groups relative paths by directory. The deepest directories are condensed first, so a path next to a
/// large tree keeps its line.
pub fn group_paths<'a>(paths: &[&'a str]) -> Vec<PathGroup<'a>> {
    group_below(paths, (0..paths.len()).collect(), 0)
}

fn group_below<'a>(paths: &[&'a str], members: Vec<usize>, depth: usize) -> Vec<PathGroup<'a>> {
    let mut groups = Vec::new();
    let mut directories: BTreeMap<&str, Vec<usize>> = BTreeMap::new();
    for index in members {
        match paths[index].match_indices('/').nth(depth) {
            Some((end, _)) => directories
                .entry(&paths[index][..end])
                .or_default()
                .push(index),
            None => groups.push(PathGroup::One(index)),
        }
    }
    for (directory, members) in directories {
        let inside = group_below(paths, members, depth + 1);
        if inside.len() > MOST_LINES && depth + 1 >= LEAST_DEPTH {
            groups.push(PathGroup::Many(
                directory,
                inside.iter().map(PathGroup::count).sum(),
            ));
        } else {
            groups.extend(inside);
        }
    }
    groups
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn large_tree_does_not_hide_its_neighbours() {
        let tree: Vec<String> = (0..900)
            .map(|number| format!("etc/app/www/{}/{number}", number % 90))
            .collect();
        let mut paths = vec!["kernel", "etc/app/app.conf"];
        paths.extend(tree.iter().map(String::as_str));
        let expected = [
            PathGroup::One(0),
            PathGroup::One(1),
            PathGroup::Many("etc/app/www", 900),
        ];
        assert_eq!(group_paths(&paths), expected);
    }
}
