//! Units that reload services when their certificates are replaced on a running node. Rendered from
//! `overlays/node/reload.*`.

use crate::ComposeNodeError;
use crate::layer::LayerTree;
use crate::template::{Template, overlay};
use imgbuild_recipe::Recipe;
use imgbuild_recipe::resolved::{Node, PkiServer};
use imgbuild_recipe::values::UnitName;
use minijinja::context;

const PATH: Template = overlay!("node/reload.path");
const SERVICE: Template = overlay!("node/reload.service");

/// Returns the node's certificates that trigger a unit reload.
fn reloading<'a>(recipe: &'a Recipe, node: &'a Node) -> impl Iterator<Item = &'a PkiServer> {
    let servers = recipe.pki.servers_of(&node.name);
    servers.filter(|server| !server.reload.is_empty())
}

/// Returns the units to reload, which must exist.
pub(crate) fn units<'a>(recipe: &'a Recipe, node: &'a Node) -> impl Iterator<Item = &'a UnitName> {
    reloading(recipe, node).flat_map(|server| &server.reload)
}

/// Adds the units to a node's layer.
pub(crate) fn add(
    layer: &mut LayerTree,
    recipe: &Recipe,
    node: &Node,
) -> Result<(), ComposeNodeError> {
    for server in reloading(recipe, node) {
        let (name, dir) = (server.name.as_str(), server.place.dir.absolute());
        let units: Vec<&str> = server.reload.iter().map(UnitName::as_str).collect();
        let values = context! {
            name,
            cert => format!("{dir}/{name}.crt"),
            key => format!("{dir}/{name}.key"),
            units => units.join(" "),
        };
        for (ending, template) in [("path", &PATH), ("service", &SERVICE)] {
            let path = format!("etc/systemd/system/certificate-{name}.{ending}");
            layer.text(&path, template.render(values.clone())?)?;
        }
        layer.enable(&format!("certificate-{name}.path"), "/etc/systemd/system")?;
    }
    Ok(())
}
