//! `make test-more`: tests of the imgbuild binary that are slower or need more tools. None of them
//! boots a VM.
#![allow(clippy::print_stderr, reason = "shown when a test fails")]
#![allow(clippy::unwrap_used, reason = "a panic fails the test")]

#[path = "../../support/mod.rs"]
mod support;

mod agent;
mod ansible;
mod authority;
mod base_layer;
mod before_restart;
mod certificates;
mod checksums;
mod container_images;
mod damage;
mod data_disks;
mod diagnosis;
mod downloads;
mod etcd_options;
mod etcd_tls;
mod etcdctl;
mod first_start;
mod flash;
mod go_programs;
mod install;
mod judges;
mod kubeadm;
mod kubernetes;
mod large_files;
mod layers;
mod limits;
mod live;
mod mirrors;
mod missing_pins;
mod node_access;
mod node_snapshots;
mod older_checkouts;
mod operate;
mod page;
mod physical;
mod pictures;
mod pinned_layer;
mod pipelines;
mod pki;
mod platforms;
mod private_inputs;
mod refusals;
mod released;
mod reproducible;
mod restore;
mod rights;
mod rollout;
mod second_deploy;
mod secret_encrypted;
mod secrets;
mod secure_boot;
mod secured_disks;
mod security;
mod sequences;
mod service_secrets;
mod sshd;
mod sudo;
mod sweep;
mod sync_state;
mod team;
mod templates;
mod terminals;
mod test_runners;
mod typed;
mod units;
mod update_hooks;
mod updates;
mod upgrade;
mod user_files;
mod wifi;
mod workflows;
