//! Installs a node through a rescue or live system, over ssh.
//!
//! [`UnverifiedHost`] fetches the system's host key, and becomes a [`RescueSystem`] once that is
//! confirmed. The scripts in `overlays/install` then run there: one describes the
//! [`RemoteMachine`], and the other makes the [`DiskSelection`] of a disk and writes it. The
//! installer ISO runs the same script, so all rules about disks are in it.

mod cards;
mod disks;
mod machine;
mod ssh;
mod transfer;

pub use disks::{ChosenDisk, DiskSelection, DiskState, RemoteDisk};
pub use machine::RemoteMachine;
pub use ssh::{HostKey, RescueSystem, UnverifiedHost};
pub use transfer::{WriteConsent, write};
