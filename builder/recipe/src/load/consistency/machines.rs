//! Checks settings that reach nodes of different architectures.

use super::one_node::NodeContext;
use crate::checker::error_at;
use crate::keys::{self, node};
use crate::resolved::{Node, Recipe, Warning};
use crate::values::KernelPackage;

/// Rejects a kernel package for two architectures. Debian's names include the architecture.
pub(super) fn check_kernel(at: &NodeContext<'_>) {
    let kernel = &at.node.system.base.kernel_package;
    let KernelPackage::Named(name) = kernel else {
        return;
    };
    let arch = at.node.machine().arch;
    let is_foreign =
        |other: &&Node| other.machine().arch != arch && other.system.base.kernel_package == *kernel;
    if let Some(other) = at.other_nodes().find(is_foreign) {
        let (span, path) = at.locate_key(&node::IMAGE, &keys::IMAGE, &keys::image::KERNEL);
        let message = format!(
            "`{path}`: {name} cannot be the kernel of both {arch} and {}",
            other.machine().arch
        );
        at.report(
            error_at(span, message)
                .label("a package for one architecture")
                .help("set `kernel` in the [node.image] of the nodes that it is for"),
        );
    }
}

/// Warns about PostgreSQL servers on two architectures. Their files differ in alignment and in the
/// sign of `char`, which indexes such as pg_trgm's depend on.
pub(super) fn check_postgres(recipe: &Recipe) -> Option<Warning> {
    let is_server = |name: &str| {
        let version = name.strip_prefix("postgresql-");
        name == "postgresql" || version.is_some_and(|version| version.parse::<u8>().is_ok())
    };
    let has_server = |node: &&Node| {
        node.system
            .base
            .packages
            .iter()
            .any(|name| is_server(name.as_str()))
    };
    let mut servers = recipe.nodes.iter().filter(has_server);
    let first = servers.next()?;
    let other = servers.find(|other| other.machine().arch != first.machine().arch)?;
    Some(Warning::MixedPostgres {
        one: first.name.clone(),
        other: other.name.clone(),
    })
}
