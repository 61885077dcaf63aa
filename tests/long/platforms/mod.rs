//! Clusters on the virtual hardware of hypervisors and clouds.

mod libvirt;
mod machines;
mod physical;
mod templates;
