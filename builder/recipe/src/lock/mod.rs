//! The inputs that a recipe's lock depends on, the defaults that it pins, and its versions.

pub(crate) mod defaults;
mod etcd_series;
mod former_keys;
pub(crate) mod inputs;
mod machines;
mod migration;
pub(crate) mod reading;
pub(crate) mod validity;
