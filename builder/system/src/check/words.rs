//! Warns about words in the recipe's files and units that refer to something the node lacks. This is
//! a plain search, whatever the file's format.

use super::halves::layer_units;
use super::own::{NodeFiles, ServiceReview};
use crate::resolve::resolve;
use imgbuild_base::TreePath;
use imgbuild_recipe::resolved::System;
use regex::Regex;
use std::sync::LazyLock;

/// Other places hold data and documents, which may mention anything.
const SEARCHED: [&str; 4] = ["etc", "opt", "usr/local/bin", "usr/local/sbin"];

/// Subcommands that Debian packages separately and does not recommend: the words, and the name of
/// both the plugin and its package.
const PLUGINS: [(&str, &str); 2] = [
    ("docker buildx", "docker-buildx"),
    ("docker compose", "docker-compose"),
];

/// Where docker looks for plugins.
const PLUGIN_DIRS: [&str; 5] = [
    "root/.docker",
    "usr/lib/docker",
    "usr/libexec/docker",
    "usr/local/lib/docker",
    "usr/local/libexec/docker",
];

pub(super) fn check(own: &NodeFiles<'_>, system: &System, review: &mut ServiceReview) {
    let mut units = layer_units(own.layer);
    units.retain(|(_, unit)| system.units.iter().any(|it| it.name.as_str() == unit));
    let is_of_recipe = |path: &TreePath| {
        system.files.iter().any(|file| file.covers(path)) || units.iter().any(|it| it.0 == *path)
    };
    let is_searched =
        |path: &TreePath| SEARCHED.iter().any(|dir| path.is_within(dir)) && is_of_recipe(path);
    for (path, text) in own.text_files(is_searched) {
        check_text(own, path, text, review);
    }
}

fn check_text(own: &NodeFiles<'_>, path: &TreePath, text: &str, review: &mut ServiceReview) {
    // Each node may have a large tree, in which almost no file has such a word.
    static CANDIDATE: LazyLock<Regex> = LazyLock::new(|| {
        Regex::new("docker |(?:en|wl)(?:[ops][0-9]|x[[:xdigit:]]{12})").expect("a valid pattern")
    });
    let starts_word = |start: usize| !text[..start].ends_with(|c: char| c.is_ascii_alphanumeric());
    if !CANDIDATE
        .find_iter(text)
        .any(|found| starts_word(found.start()))
    {
        return;
    }
    let lines = || text.lines().filter(|line| !is_remark(line));
    for (words, plugin) in PLUGINS {
        let has_plugin =
            |dir: &&str| resolve(&own.whole, &format!("{dir}/cli-plugins/{plugin}")).is_some();
        if lines().any(|line| line.contains(words)) && !PLUGIN_DIRS.iter().any(has_plugin) {
            review.add_warning(
                path,
                format!("/{path} runs `{words}`, a plugin that the node does not have"),
                format!("add \"{plugin}\" to `image.packages`"),
            );
        }
    }
    let mut words = lines().flat_map(|line| line.split(|c: char| !c.is_ascii_alphanumeric()));
    if let Some(name) = words.find(|word| is_predictable_name(word) && !is_assigned(own, word)) {
        review.add_warning(
            path,
            format!("/{path} mentions {name}, but nodes have no interface {name}"),
            "use eth0, eth1 and so on, or `{{ node.link }}` in a template",
        );
    }
}

fn is_remark(line: &str) -> bool {
    let line = line.trim_start();
    line.starts_with(['#', ';']) || line.starts_with("Description=")
}

/// Whether `word` is one of the common names of systemd.net-naming-scheme(7), such as eno1, ens3,
/// enp2s0f1 or wlp3s0.
fn is_predictable_name(word: &str) -> bool {
    let Some(place) = word.strip_prefix("en").or(word.strip_prefix("wl")) else {
        return false;
    };
    if let Some(address) = place.strip_prefix('x') {
        return address.len() == 12 && address.bytes().all(|byte| byte.is_ascii_hexdigit());
    }
    let letters: Vec<&str> = place.split(|c: char| c.is_ascii_digit()).collect();
    let is_part = |part: &&str| ["", "d", "f", "np", "s", "u", "v"].contains(part);
    matches!(letters[..], ["o" | "p" | "s", .., ""]) && letters[1..].iter().all(is_part)
}

/// Whether the node's own files give an interface this name.
fn is_assigned(own: &NodeFiles<'_>, name: &str) -> bool {
    let settings = [
        format!("Name={name}"),
        format!("AlternativeName={name}"),
        format!("NAME=\"{name}\""),
    ];
    let may_assign = |path: &TreePath| {
        let mut endings = [".link", ".netdev", ".rules"].into_iter();
        endings.any(|ending| path.name().ends_with(ending))
    };
    own.text_files(may_assign)
        .flat_map(|(_, text)| text.split([' ', ',', '\n']))
        .any(|word| settings.iter().any(|setting| setting == word))
}

#[cfg(test)]
mod tests {
    use super::*;
    use imgbuild_base::{Epoch, Meta, Tree};

    /// Returns the warnings about the first of `files`.
    fn search_first(files: &[(&str, &'static str)]) -> String {
        let mut layer = Tree::new();
        for (path, text) in files {
            let path = TreePath::new(path).unwrap();
            layer.put_file(path, Meta::root(0o644, Epoch::ZERO), *text);
        }
        let (path, text) = (TreePath::new(files[0].0).unwrap(), files[0].1);
        let mut review = ServiceReview::default();
        let own = NodeFiles::new(&Tree::new(), &[], &layer);
        check_text(&own, &path, text, &mut review);
        review.warnings.into_iter().map(|it| it.problem).collect()
    }

    #[test]
    fn recognises_predictable_interface_names() {
        for name in "eno1 ens18 enp2s0 enp65s0f1np1 wlp3s0 enx0a1b2c3d4e5f".split(' ') {
            assert!(is_predictable_name(name), "{name}");
        }
        for word in "eth0 en eno ens env1 end1 enough1 enp2x0 eno1s enx12".split(' ') {
            assert!(!is_predictable_name(word), "{word}");
        }
    }

    #[test]
    fn warns_about_an_interface_unless_the_recipe_names_one_so() {
        let script = ("etc/fix", "# not for ens3\nethtool -K eno1 tso off\n");
        assert!(search_first(&[script]).contains("no interface eno1"));
        let matching = ("etc/a.link", "[Match]\nOriginalName=eno1\n");
        assert!(search_first(&[matching]).contains("no interface eno1"));
        let renaming = ("etc/a.link", "[Link]\nName=eno1\n");
        assert_eq!(search_first(&[script, renaming]), "");
    }

    #[test]
    fn warns_about_docker_compose_without_its_plugin() {
        let unit = ("etc/a.service", "ExecStart=/usr/bin/docker compose up\n");
        assert!(search_first(&[unit]).contains("runs `docker compose`"));
        let plugin = ("usr/libexec/docker/cli-plugins/docker-compose", "");
        assert_eq!(search_first(&[unit, plugin]), "");
    }
}
