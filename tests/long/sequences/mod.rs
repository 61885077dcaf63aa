//! Sequences of events: random ones on nodes in namespaces, and the worst ones on booted nodes.

mod booted;
mod known;
mod late;
mod pending;
mod random;
mod undeployed;
mod undoing;
