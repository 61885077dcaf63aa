//! Boots images in QEMU on a private network and watches them form a cluster.
//!
//! A [`Lab`] runs one QEMU process per node, connected by an in-process [`switch`]. A small
//! in-process host on that switch, the [`gateway`], exposes each member's client and ssh ports on
//! loopback, acts as the router and answers DHCP. [`health`] checks the members over mutual TLS.
//! Nodes can be killed, restarted from their disks, disconnected and reconnected. All child
//! processes are killed when the lab is dropped or its owning process exits.
//!
//! The lab only listens on loopback and unix sockets, and no packet leaves the machine.

pub mod accel;
pub mod disk;
mod firmware;
pub mod gateway;
pub mod hardware;
pub mod health;
mod journal;
mod lab;
pub mod machine;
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
pub use health::{Health, HealthProbe};
pub use journal::AgentQuery;
pub use lab::Lab;
pub use machine::{Emulation, LabDisk, Machine, MachineKind};
pub use profile::Profile;
pub use spec::{LabNode, LabSpec};
pub use status::{BootPhase, NodeStatus};
pub use unlock::UnlockMethod;
