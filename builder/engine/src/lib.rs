//! The build engine, which turns a recipe into disk images.
//!
//! Data flows through the modules in this order: [`project`] finds the recipe, [`lock`] and secret
//! and decides what to build; [`plan`] arranges [`steps`] into a [`graph`] (a pure function); the
//! graph runs the steps whose results are not in the store, and [`realise`] provides each result;
//! [`images`] assembles layers and disks and writes each format; and [`output`] manages the output
//! directory. [`build`] provides the entry points, and [`resources`] the resources they use.
//! [`locking`] pins a recipe's inputs, [`install_check`] installs them before the lock is written,
//! [`input_check`] finds errors without a build, and [`checks`] compares results against other
//! builds, upstream's binaries and results from a shared cache.
//!
//! This crate has no command line or terminal code. Options are plain structs
//! ([`project::request::BuildOptions`], [`resources::ResourceOptions`]), progress is reported
//! through [`imgbuild_base::Events`], results are returned as values ([`built::BuildOutput`]), and
//! errors carry their failure kind ([`imgbuild_base::AnyError`]).
//!
//! # Example
//!
//! Build the overlay archive that turns a machine with an existing operating system into a node.
//! The recipe and lock are files and etcd comes from a local mirror directory, so no network is
//! needed.
//!
//! ```
//! use imgbuild_base::Events;
//! use imgbuild_engine::resources::ResourceOptions;
//! use imgbuild_engine::build;
//! use imgbuild_engine::project::Project;
//! use imgbuild_engine::project::request::{BuildOptions, BuildRequest};
//! use imgbuild_recipe::resolved::ImageFormat;
//!
//! # mod inputs { include!(concat!(env!("CARGO_MANIFEST_DIR"), "/tests/inputs/mod.rs")); }
//! # fn main() -> Result<(), imgbuild_base::AnyError> {
//! # let scratch = tempfile::tempdir()?;
//! # let dir = scratch.path();
//! # inputs::write(dir).unwrap();
//! let project = Project::find(&dir.join("home.toml").display().to_string())?;
//! let resources = ResourceOptions {
//!     store: Some(dir.join("store")),
//!     etcd_mirror: Some(format!("file://{}", dir.join("mirror").display())),
//!     ..ResourceOptions::default()
//! };
//! let options = BuildOptions {
//!     out: Some(dir.join("out")),
//!     formats: vec![ImageFormat::Overlay],
//!     ..BuildOptions::default()
//! };
//! let events = Events::new(|event| println!("{event:?}"));
//! let request = BuildRequest::new(project, &resources, &options, events)?;
//! let built = build::build(&request)?;
//!
//! assert_eq!(built.images.len(), 1);
//! let archive = &built.images[0];
//! assert_eq!(archive.path, dir.join("out/etcd-0.overlay.tar.gz"));
//! assert!(archive.path.exists() && built.admin.join("client.crt").exists());
//!
//! // A second time everything is in the store, and the archive is left as it is.
//! let again = build::build(&request)?;
//! assert_eq!(again.steps.done, 0);
//! assert!(again.images[0].unchanged);
//! # Ok(())
//! # }
//! ```

pub mod boot_loader;
pub mod build;
pub mod built;
pub mod checks;
mod composed;
pub mod dependents;
pub mod fleet;
pub mod graph;
pub mod host_etcd;
mod identity;
pub mod images;
pub mod input_check;
pub mod install_check;
mod kept_downloads;
pub mod lock;
pub mod locking;
pub mod output;
pub mod plan;
mod prepare;
pub mod preview;
pub mod project;
pub mod realise;
pub mod resources;
pub mod steps;
mod threads;
