//! Control of the running program, and checks of its output.

pub mod json_output;
pub mod paused;
