//! Clusters with non-default networks and roles, and failure scenarios.

mod dns;
mod failing;
mod mixed;
mod networks;
mod non_members;
mod virtual_machines;
