//! The files on a node's boot partition that describe its generations and select one to boot.
//!
//! `docs/boot-partition.md` specifies the format. The agent and the initramfs implement it in shell, and
//! `tests/more/commands/agent/format.rs` compares them with this module.

mod attempts;
pub mod grub;
mod list;
mod paths;
pub mod raspberry_pi;
mod selection;
pub mod systemd_boot;

pub use attempts::{BootAttempts, Choice};
pub use list::{
    DEPLOY_LINE, FileRole, GenerationList, LOADED_CA_LINE, ListedFile, RELEASE_LINE, REVOKED_LINE,
    ROLLBACK_LINE,
};
pub use paths::*;
pub use selection::{confirmed_generation, next_generation};
