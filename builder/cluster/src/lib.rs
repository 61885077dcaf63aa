//! Turns a resolved recipe into etcd node layers: units, configuration, certificates and quorum.
//!
//! This crate is pure: it takes a [`Recipe`](imgbuild_recipe::Recipe), the cluster's secret and the
//! lock's epoch, and returns file trees. Overview:
//!
//! - [`Composer`] is created once per recipe. [`Composer::build_node_layer`] builds a node's layer,
//!   [`Composer::build_admin_files`] the bundle of files for accessing the cluster, and
//!   [`Composer::summary`] the cluster summary.
//! - [`quorum`]: the number of members that may fail.
//! - [`layout`]: the certificates and their paths on a node. [`Issuance`] selects the keys they are
//!   issued with.
//! - [`secrets`]: the values of `[[secret]]`.
//! - [`config`]: etcd's settings, as flags, an environment file or a configuration file.
//! - [`unit`](mod@unit) or [`pod`] runs etcd, and [`first_start`] runs before it. So does
//!   [`limits`], which fits etcd to the machine according to the [`budget`].
//! - [`etcdctl`], [`network`], [`identity`], [`access`]: the other files of a layer. The recipe's
//!   own additions come last: users, files ([`RecipeFiles`]), directories, units and kernel
//!   settings. They are validated against the [`LowerLayers`]. [`ContentResolver`] renders their
//!   templates.
//! - [`disks`]: the scripts and units of data disks.
//! - [`live`]: the record of how each file can change without a reboot.
//! - [`credentials`]: the record of the keys and passwords that a layer accepts or contains.
//! - [`overlay`]: the subset of a node's files for a machine that already has an operating system.
//! - [`check_clock`]: checks that a node's clock cannot start before its certificates are valid.
//!
//! A node layer is only a few kilobytes and contains just the files that differ between nodes or
//! must stay private. They come from `overlays/etcd` and `overlays/node`, which are compiled in. No
//! layer contains the private key of the cluster's CA.

pub mod access;
mod accounts;
pub mod admin;
mod authorities;
pub mod budget;
mod client_request;
mod clock;
mod composer;
pub mod config;
mod contents;
pub mod credentials;
mod data_dir;
pub mod disks;
mod error;
pub mod etcdctl;
mod files;
pub mod first_start;
mod forwarding;
mod hooks;
pub mod identity;
mod issuance;
mod kernel;
mod layer;
pub mod layout;
pub mod limits;
pub mod live;
mod logins;
mod lower_layers;
mod mounts;
pub mod network;
mod option_names;
pub mod overlay;
pub mod peer_port;
mod permissions;
pub mod pod;
mod public;
pub mod quorum;
mod quote;
mod reload;
mod render;
mod rights;
pub mod secrets;
mod snapshots;
mod sources;
pub mod sshd;
mod state;
mod summary;
mod template;
mod token_key;
pub mod trust;
pub mod unit;
mod units;
mod unread_vars;
mod updates;

pub use access::SHADOW;
pub use client_request::ClientRequest;
pub use clock::{CLOCK_FLOOR, ClockError, check_clock, find_certificates, leaf_certificates};
pub use composer::{
    CERTIFICATES_FROM, CERTIFICATES_UNTIL, CONFIG_TXT, Composer, PACKAGES_LOCKED, SecretRendering,
};
pub use contents::{ContentResolver, FileEntry, ResolvedContent};
pub use data_dir::{directories, log_dir, resolve_log_dir};
pub use error::ComposeNodeError;
pub use files::find_content_errors;
pub use hooks::{AFTER_RESTART, BEFORE_RESTART};
pub use issuance::{
    BootKeyGeneration, HostKeyGenerations, Issuance, KeyGenerations, RotationStage,
};
pub use layer::{Owner, SystemIds};
pub use lower_layers::{LowerLayers, read_users};
pub use network::{Passphrase, PassphraseError, Passphrases};
pub use public::PublicFiles;
pub use quorum::Quorum;
pub use render::context::Scope;
pub use rights::ETCD_USERS;
pub use sources::{RecipeFiles, SourceEntry};
pub use state::{INVENTORY as STATE_INVENTORY, list_persistent_directories};
pub use summary::ClusterSummary;
pub use token_key::is_token_key;
pub use unread_vars::find_unread_vars;
pub use updates::LOCK_TIME;
