//! The inputs that a recipe's lock depends on, and the defaults that it pins.

pub(crate) mod defaults;
pub(crate) mod former_defaults;
pub(crate) mod inputs;
mod machines;
pub(crate) mod validity;
