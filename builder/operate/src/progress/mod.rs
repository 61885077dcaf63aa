//! Waiting with a progress line, and the state that an interrupted command leaves behind.

pub mod patience;
pub mod unfinished;
