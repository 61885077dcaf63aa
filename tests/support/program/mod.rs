//! Helpers for controlling a running imgbuild and checking its output.

pub mod bash;
pub mod hurry;
pub mod json_output;
pub mod paused;
pub mod terminal;
