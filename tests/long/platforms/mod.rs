//! Clusters on the virtual hardware of hypervisors and clouds.

mod machines;
mod physical;
