//! Installs a node through a rescue or live system, over ssh.
//!
//! [`Destination`] fetches the system's host key, and becomes a [`RescueSystem`] once that is
//! confirmed. The scripts in `overlays/install` then run there: one describes the [`Machine`], and
//! the other makes the [`Selection`] of a disk and writes it. The installer ISO runs the same
//! script, so all rules about disks are in it.

mod cards;
mod disks;
mod machine;
mod ssh;
mod transfer;

pub use disks::{ChosenDisk, DiskState, RemoteDisk, Selection};
pub use machine::Machine;
pub use ssh::{Destination, HostKey, RescueSystem};
pub use transfer::{Consent, write};
