//! Power cuts during a first boot and during a deploy.

mod first_boot;
mod replay;
