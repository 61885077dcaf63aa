//! Assembles layers into disks and writes them in each output format.

pub(crate) mod archive;
pub mod assembly;
pub mod formats;
mod installer;
pub mod layer_contents;
pub mod layout;
pub mod member_layer;
pub mod node_disk;
pub(crate) mod node_layer;
pub mod shared_disk;
pub mod shared_layer;
mod size;
pub(crate) mod stack;
pub mod summary;
pub mod virtual_disk;
