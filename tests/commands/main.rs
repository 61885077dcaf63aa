//! The built program, its commands and what they write, judged by foreign tools; nothing boots
//! here.
#![allow(
    clippy::print_stderr,
    reason = "what a machine's answers took is shown where a test fails"
)]
#![allow(
    clippy::unwrap_used,
    reason = "a test ends where something is not as it must be"
)]

#[path = "../support/mod.rs"]
mod support;

mod agent;
mod authority;
mod boards;
mod cache;
mod completions;
mod docs;
mod etcd_options;
mod etcd_tls;
mod extends;
mod first_start;
mod flash;
mod fleet;
mod github;
mod hints;
mod init;
mod interruptions;
mod keys;
mod kubeadm;
mod names;
mod operate;
mod overrides;
mod page;
mod patient;
mod pictures;
mod pipelines;
mod pki;
mod publishing;
mod refusals;
mod released;
mod rights;
mod secret_encrypted;
mod secret_file;
mod secure_boot;
mod store;
mod sudo;
mod terminals;
mod typed;
mod updates;
mod wifi;
