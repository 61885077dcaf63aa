//! Reads the properties of a flattened device tree (Devicetree Specification, chapter 5).

use std::ffi::CStr;
use std::ops::Range;

const MAGIC: usize = 0xd00d_feed;
const BEGIN_NODE: usize = 1;
const END_NODE: usize = 2;
const END: usize = 9;
const PROPERTY: usize = 3;
const NOP: usize = 4;

/// Returns the byte range of the value of property `name` in the node at `path`, relative to the
/// root. Returns `None` if the tree is malformed or has no such property.
pub(super) fn find_property(tree: &[u8], path: &[&str], name: &str) -> Option<Range<usize>> {
    let mut properties = list_properties(tree)?.into_iter();
    Some(
        properties
            .find(|property| property.node == path && property.name == name)?
            .value,
    )
}

pub(super) struct Property<'a> {
    /// The path of its node, without the root.
    pub(super) node: Vec<&'a str>,
    pub(super) name: &'a str,
    /// The position of its value in the tree.
    pub(super) value: Range<usize>,
}

/// Returns `None` if the tree is malformed.
pub(super) fn list_properties(tree: &[u8]) -> Option<Vec<Property<'_>>> {
    let word = |at: usize| {
        let bytes = tree.get(at..)?.first_chunk()?;
        usize::try_from(u32::from_be_bytes(*bytes)).ok()
    };
    let string = |at: usize| {
        CStr::from_bytes_until_nul(tree.get(at..)?)
            .ok()?
            .to_str()
            .ok()
    };
    if word(0)? != MAGIC {
        return None;
    }
    let (mut at, strings) = (word(8)?, word(12)?);
    let (mut nodes, mut properties) = (Vec::new(), Vec::new());
    loop {
        let token = word(at)?;
        at += 4;
        match token {
            BEGIN_NODE => {
                let node = string(at)?;
                at += node.len() + 1;
                nodes.push(node);
            }
            END_NODE => {
                nodes.pop()?;
            }
            PROPERTY => {
                let value = at + 8..(at + 8).checked_add(word(at)?)?;
                tree.get(value.clone())?;
                let name = string(strings.checked_add(word(at + 4)?)?)?;
                at = value.end;
                let node = nodes.get(1..)?.to_vec();
                properties.push(Property { node, name, value });
            }
            NOP => {}
            END => return Some(properties),
            _ => return None,
        }
        at = at.next_multiple_of(4);
    }
}
