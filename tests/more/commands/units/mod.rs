//! The programs of an image with podman judge imgbuild's checks of units, Quadlet files, .network
//! files and permissions.

mod cases;
mod files;
mod image;
mod network;
mod quadlet;
mod systemd;
