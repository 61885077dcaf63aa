//! One machine, or hardly more: two such tests run side by side.

mod deploy;
mod dns;
mod firmware;
mod others;
mod overlays;
mod pod;
mod run;
mod screen;
mod secured;
mod ssh;
mod system;
mod walkthroughs;
