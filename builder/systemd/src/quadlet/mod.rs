//! Quadlet files, from which podman 5.4 generates services at boot (podman-systemd.unit(5)). Its
//! generator skips a file with an error, so the service does not exist and no unit fails.

mod file;
mod kind;
mod refusal;
mod search;

pub use file::{BindMount, QuadletFile};
pub use kind::Quadlet;
pub use search::Quadlets;
