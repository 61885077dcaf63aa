//! Recipes that run services on the cluster.

mod kubernetes;
mod postgres;
