//! Clusters with other networks, roles and failures.

mod dns;
mod failing;
mod networks;
mod non_members;
mod virtual_machines;
