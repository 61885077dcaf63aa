//! Finds the changes that no file's lines show: the settings of a node's images, and the rules for its deploys.

use crate::deploy::prediction::BuiltSystem;
use imgbuild_cluster::live::LiveRules;
use serde_json::{Value, json};

/// Returns a sentence for each.
pub(super) fn compare(old: BuiltSystem<'_>, new: BuiltSystem<'_>) -> Vec<String> {
    let settings = list_settings(old).into_iter().zip(list_settings(new));
    let changed = settings.filter(|(old, new)| old != new);
    let mut found = Vec::from_iter(changed.map(|((key, _), _)| format!("{key} changes")));
    if let [Some(old), Some(new)] = [old, new].map(|it| LiveRules::of_layer(&it.system.own)) {
        let paths = new.paths.iter();
        let changed =
            paths.filter(|(path, rule)| old.paths.get(*path).is_some_and(|it| it != *rule));
        found.extend(
            changed.map(|(path, _)| format!("a change of {path} restarts different units")),
        );
    }
    found
}

fn list_settings(built: BuiltSystem<'_>) -> [(&'static str, Value); 7] {
    let (node, image) = (built.node, &built.source.request.project.recipe.image);
    [
        ("image.boot_reserve", json!(node.image.boot_reserve)),
        ("image.encrypt", json!(node.image.encrypt)),
        ("image.firmware", json!(node.image.firmware)),
        ("image.formats", json!(image.formats)),
        ("image.size", json!(node.image.size)),
        ("image.zstd_level", json!(image.zstd_level)),
        ("install_disk", json!(node.install_disk)),
    ]
}
