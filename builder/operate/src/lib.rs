//! Operations on running clusters: status, snapshots and maintenance.
//!
//! Operations that change nodes take a request and report each [`stage`] as it finishes. They do no
//! terminal I/O:
//!
//! - [`deploy`] deploys a build or rolls it back, one node at a time, and [`diff`] predicts that.
//! - [`renew`] replaces certificates, keys, the CA and the secret; [`upgrade`] changes etcd's version.
//! - [`member`] adds, replaces or removes a member, and [`takeover`] checks that nodes can replace those that
//!   were set up by hand.
//! - [`snapshot`] saves a cluster's data, [`restore`] recreates the cluster from that, and [`defrag`] reclaims
//!   the space of deleted keys.
//! - [`moving`] gives nodes new names and addresses; [`reboot`] restarts them or powers them off.
//! - [`status`] reports on a cluster, [`node_access`] reads journals and lets people log in, and [`updates`]
//!   shows and pauses the updates that nodes install on their own.
//!
//! They are built from these parts:
//!
//! - [`cluster_access`] provides the administrator's credentials.
//! - [`api`] finds a member and queries it over mutual TLS, [`survey`] queries all of them in parallel, and
//!   [`diagnosis`] establishes that they are one cluster with the same data that accepts writes.
//! - [`node`] queries and changes a node over ssh.
//! - [`advice`] derives problems and their remedies, and [`drift`] the differences from the recipe.
//! - [`rollout`] is the loop that changes one node at a time, and only while the others are healthy.
//! - [`maintenance_lock`] ensures that only one process takes members out of service.
//! - [`progress`] waits, and tracks the state that an interrupted operation leaves behind.

pub mod advice;
pub mod api;
pub mod cluster_access;
pub mod defrag;
pub mod deploy;
pub mod diagnosis;
pub mod diff;
pub mod drift;
mod etcd_users;
pub mod maintenance_lock;
pub mod member;
pub mod moving;
pub mod node;
pub mod node_access;
pub mod process;
pub mod progress;
pub mod reboot;
pub mod renew;
pub mod restore;
pub mod rollout;
pub mod snapshot;
pub mod stage;
pub mod status;
pub mod survey;
pub mod takeover;
pub mod updates;
pub mod upgrade;
