//! Raspberry Pis.

mod clocks;
mod late_peer;
mod raspberry_pis;
