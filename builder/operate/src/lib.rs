//! Running clusters: how their members are, snapshots of their data, and their upkeep.
//!
//! Operations that change nodes take a request, and report each [`stage`] as soon as it is finished; they need
//! no terminal:
//!
//! - [`deploy::run()`] brings nodes to what was built, or back, one at a time.
//! - [`renew::run`] replaces certificates, keys and the CA, [`upgrade::run`] the version of etcd.
//! - [`member::run`] has a node join or leave, [`restore::run`] makes a new cluster of a snapshot.
//!
//! What they and the other commands are made of:
//!
//! - [`access`] has the administrator's credentials, [`addresses`] those of the members, on their network or
//!   under `imgbuild run`.
//! - [`api`] asks one member through etcd's API, over mutual TLS; [`survey`] asks all of them at once, and
//!   [`advice`] derives problems and their remedies.
//! - [`snapshot`] saves a cluster's data to a file, [`defrag`] reclaims the space of deleted keys.
//! - [`node`] changes a node over ssh, [`updates`] shows and pauses the updates that nodes install on their own.
//! - [`maintenance_lock`] lets only one process take members out of service. [`unfinished`] and
//!   [`interrupted_restore`] know what an operation leaves when it is interrupted.

pub mod access;
pub mod addresses;
pub mod advice;
pub mod api;
mod backup;
mod cluster_access;
pub mod defrag;
pub mod deploy;
mod downgrade;
pub mod flaws;
mod host_keys;
pub mod interrupted_restore;
mod leadership;
pub mod maintenance_lock;
pub mod member;
mod membership;
pub mod node;
mod patience;
pub mod protection;
pub mod renew;
pub mod restore;
pub mod snapshot;
pub mod stage;
pub mod survey;
pub mod unfinished;
pub mod updates;
pub mod upgrade;
