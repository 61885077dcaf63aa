//! Certificate subjects and etcd user names that differ between nodes.

use crate::checker::{KeyDeclaration, Reported, Table, error_at};
use crate::resolved::Node;
use crate::values::SubjectName;

/// Fills in the placeholders of `name`, the value of `key`, for `node`.
pub(super) fn for_node(
    table: &Table<'_>,
    key: &'static dyn KeyDeclaration,
    name: &SubjectName,
    node: &Node,
) -> Result<SubjectName, Reported> {
    let address = node.address.to_string();
    let values = [node.name.as_str(), node.hostname.as_str(), &address];
    name.expand_placeholders(values).map_err(|error| {
        let span = table.span_of(key).unwrap_or_else(|| table.span());
        table.checker().report(
            error_at(span, format!("`{}`: {error}", table.key_path(key)))
                .label(format!("too long for {}", node.name))
                .help("shorten it, or the name of the node"),
        )
    })
}
