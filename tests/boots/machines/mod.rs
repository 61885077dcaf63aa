//! One machine, or hardly more: two such tests run side by side.

mod deploy;
mod firmware;
mod overlays;
mod run;
mod screen;
mod secured;
mod ssh;
mod system;
mod walkthroughs;
