//! Operations on running clusters: status, snapshots and maintenance.
//!
//! Operations that change nodes take a request and report each [`stage`] as it finishes. They do no
//! terminal I/O:
//!
//! - [`deploy::run()`] deploys a build or rolls it back, one node at a time.
//! - [`renew::run`] replaces certificates, keys and the CA; [`upgrade::run`] changes the etcd
//!   version.
//! - [`member::run`] adds or removes a member; [`restore::run`] recreates the cluster from a
//!   snapshot.
//! - [`moving::run`] gives nodes new names and addresses, and [`moved_nodes`] finds those that need it.
//! - [`takeover`] describes a cluster that was set up by hand, and checks that nodes can replace its members.
//! - [`reboot::run`] and [`shutdown`] restart nodes or power them off.
//!
//! Building blocks for these and the other commands:
//!
//! - [`access`] provides the administrator's credentials, and [`addresses`] the members' addresses
//!   on their network or under `imgbuild run`.
//! - [`api`] queries one member over mutual TLS, [`survey`] queries all of them in parallel, and
//!   [`diagnosis`] establishes that they are one cluster with the same data that accepts writes.
//! - [`advice`] derives problems and their remedies, and [`status`] adds those that need the recipe.
//! - [`loaded_ca`] finds out how long the CA certificates in the memory of a member's etcd are valid.
//! - [`running_etcd`] finds where the nodes differ from a recipe that has not been deployed.
//! - [`snapshot`] saves a cluster's data to a file, [`defrag`] reclaims the space of deleted keys.
//! - [`node`] changes a node over ssh, [`updates`] shows and pauses the updates that nodes install on their own.
//! - [`data_loss`] keeps reboots from losing the data in RAM.
//! - [`node_access`] reads a node's journal, and lets people log in.
//! - [`rollout`] is the loop that changes one node at a time, and only while the others are healthy.
//! - [`maintenance_lock`] ensures that only one process takes members out of service.
//!   [`unfinished`] and [`interrupted_restore`] track the state that an interrupted operation
//!   leaves behind.

pub mod access;
pub mod addresses;
mod admin_copies;
pub mod advice;
pub mod api;
mod backup;
mod capacity;
pub mod cluster_access;
pub mod data_loss;
pub mod defrag;
pub mod deploy;
pub mod diagnosis;
pub mod diff;
mod downgrade;
mod etcd_users;
pub mod first_boot;
pub mod flaws;
pub mod interrupted_restore;
mod join_layer;
mod kept_files;
mod leadership;
pub mod loaded_ca;
pub mod maintenance_lock;
pub mod member;
mod membership;
pub mod moved_nodes;
pub mod moving;
pub mod new_secret;
pub mod node;
pub mod node_access;
pub mod path_groups;
pub mod patience;
mod problem_log;
pub mod process;
pub mod protection;
pub mod ram_warning;
pub mod reboot;
pub mod renew;
pub mod restore;
pub mod rollout;
pub mod running_etcd;
pub mod shutdown;
pub mod snapshot;
pub mod stage;
pub mod status;
pub mod survey;
pub mod takeover;
mod two_members;
mod unchecked;
pub mod unfinished;
pub mod updates;
pub mod upgrade;
