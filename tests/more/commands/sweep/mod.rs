//! The sweep of failing commands. For every script that changes a node, each command in turn fails,
//! is cut off, or meets a full disk. See `harness` for what must hold then.

mod agent;
mod carry;
mod consoles;
mod coverage;
mod data_disks;
mod etcd_data;
mod etcd_upkeep;
mod files;
mod first_boot;
mod harness;
mod images;
mod initramfs;
mod install;
mod recording_node;
mod records;
mod rollout;
mod space;
mod switch;
mod update;
