//! Units that reload services when their certificates are replaced on a running node. Rendered from
//! `overlays/node/reload.*`.

use crate::ComposeNodeError;
use crate::layer::LayerTree;
use crate::template::{Template, overlay};
use imgbuild_recipe::Recipe;
use imgbuild_recipe::resolved::{Node, NodePair, ServiceAuthority};
use imgbuild_recipe::values::UnitName;
use minijinja::context;
use std::collections::BTreeMap;

const PATH: Template = overlay!("node/reload.path");
const SERVICE: Template = overlay!("node/reload.service");

/// Returns the node's certificates that trigger a unit reload.
fn pairs_with_reload<'a>(recipe: &'a Recipe, node: &'a Node) -> impl Iterator<Item = NodePair<'a>> {
    let pairs = recipe.pki.pairs_of(&node.name);
    pairs.filter(|pair| !pair.reload.is_empty())
}

/// Returns the units to reload, which must exist.
pub(crate) fn units_to_reload<'a>(
    recipe: &'a Recipe,
    node: &'a Node,
) -> impl Iterator<Item = &'a UnitName> {
    pairs_with_reload(recipe, node).flat_map(|pair| pair.reload)
}

/// Adds the units to a node's layer.
pub(crate) fn add(
    layer: &mut LayerTree,
    recipe: &Recipe,
    node: &Node,
) -> Result<(), ComposeNodeError> {
    // A client and a server may have the same name, and then share the units.
    let mut watched: BTreeMap<&str, (Vec<String>, Vec<&str>)> = BTreeMap::new();
    for pair in pairs_with_reload(recipe, node) {
        let (paths, units) = watched.entry(pair.name.as_str()).or_default();
        paths.extend([pair.cert_path(), pair.key_path()]);
        // The last step of replacing a CA changes only its file.
        let cluster_ca = || format!("/{}/{}", node.pki.layout.dir(), node.pki.files.ca);
        let ca = pair
            .authority
            .map_or_else(cluster_ca, ServiceAuthority::bundle_path);
        if !paths.contains(&ca) {
            paths.push(ca);
        }
        units.extend(pair.reload.iter().map(UnitName::as_str));
    }
    for (name, (paths, units)) in watched {
        let values = context! { name, paths, units => units.join(" ") };
        for (ending, template) in [("path", &PATH), ("service", &SERVICE)] {
            let path = format!("etc/systemd/system/certificate-{name}.{ending}");
            layer.add_text(&path, template.render(values.clone())?)?;
        }
        layer.enable_unit(&format!("certificate-{name}.path"), "/etc/systemd/system")?;
    }
    Ok(())
}
