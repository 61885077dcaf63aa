//! `make test`: fast tests of the imgbuild binary. None of them boots a VM.
#![allow(clippy::print_stderr, reason = "shown when a test fails")]
#![allow(clippy::unwrap_used, reason = "a panic fails the test")]

#[path = "../support/mod.rs"]
mod support;

mod boards;
mod changed_images;
mod check;
mod completions;
mod docs;
mod expiry;
mod extends;
mod hazards;
mod hints;
mod init;
mod init_copies;
mod keys;
mod private_files;
mod release_dirs;
mod secret_file;
mod secret_replace;
mod shorthand;
mod version;
