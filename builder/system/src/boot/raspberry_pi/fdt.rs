//! Locates a property in a flattened device tree (Devicetree Specification, chapter 5) so that it
//! can be patched in place.

use std::ffi::CStr;
use std::ops::Range;

const MAGIC: usize = 0xd00d_feed;
const BEGIN_NODE: usize = 1;
const END_NODE: usize = 2;
const PROPERTY: usize = 3;
const NOP: usize = 4;

/// Returns the byte range of the value of property `name` in the node at `path`, relative to the
/// root. Returns `None` if the tree is malformed or has no such property.
pub(super) fn find_property(tree: &[u8], path: &[&str], name: &str) -> Option<Range<usize>> {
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
    let mut nodes = Vec::new();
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
                if nodes.get(1..)? == path && string(strings.checked_add(word(at + 4)?)?)? == name {
                    return Some(value);
                }
                at = value.end;
            }
            NOP => {}
            _ => return None,
        }
        at = at.next_multiple_of(4);
    }
}
