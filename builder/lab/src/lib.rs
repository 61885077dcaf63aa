//! Boots images together in QEMU on a private network and watches them become a cluster.
//!
//! A [`Lab`] holds one QEMU process a node, one [`switch`] in this process that joins them,
//! and on it a small host of this process's own, the [`gateway`], that forwards each member's
//! client port, and its ssh server's, to loopback, plays the router and answers DHCP. [`health`]
//! asks the members over mutual TLS how they are. Nodes can be killed, started again from their
//! disks, cut off and reconnected; dropping the lab ends every process it started, and so does the
//! end of the process that owns it.
//!
//! Nothing listens outside loopback and unix sockets; no packet leaves the machine.

pub mod accel;
pub mod disk;
mod firmware;
pub mod gateway;
pub mod hardware;
pub mod health;
mod journal;
mod lab;
pub mod machine;
mod process;
pub mod profile;
mod qemu;
mod spec;
mod status;
pub mod switch;
mod unlock;
mod watch;

pub use accel::Accelerator;
pub use firmware::{FirmwareKeys, MachineFirmware};
pub use hardware::Hardware;
pub use health::{Health, Probe};
pub use lab::Lab;
pub use machine::{Emulation, Machine, MachineKind};
pub use profile::Profile;
pub use spec::{LabNode, LabSpec};
pub use status::{NodeStatus, Phase};
pub use unlock::Unlock;
