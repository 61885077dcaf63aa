//! Recipes that run services on the cluster.

pub(crate) mod kubernetes;
pub(crate) mod postgres;
