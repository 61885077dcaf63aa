//! The semantics of systemd unit files, to the extent needed for building images. All such rules
//! live in this crate.
//!
//! - [`UnitName`]: a unit's name, with its type, prefix and instance (systemd.unit(5)).
//! - [`UnitFile`]: a parsed unit file (systemd.syntax(7)), handling comments, continuation lines,
//!   repeated keys and empty assignments that reset a list.
//! - [`check()`]: finds lines in a hand-written unit that systemd would reject or ignore.
//!   [`check_settings`] does the same for network files and the configuration of systemd's
//!   programs.
//! - [`CalendarSpec`]: a parsed `OnCalendar=` value. [`program`]: the program that a command line
//!   runs.
//! - [`Install`]: an `[Install]` section. [`enable()`]: the links that `systemctl enable` would
//!   create, given the [`UnitFiles`] of a root file system. [`find()`]: a unit's definition,
//!   following aliases and templates.
//! - [`ignored_lines`]: values that systemd skips. [`ordering_cycle`]: units that wait for each other.
//! - [`Quadlets`]: the files from which podman generates services.
//! - [`KnownInterface`]: the .network files that match an interface.
//! - [`Presets`]: the units that a distribution enables by default (systemd.preset(5)).
//!
//! This crate is pure: it reads no files and creates no links. Its tests compare the results with
//! `systemctl --root` and `systemd-analyze verify`.
//!
//! ```
//! use imgbuild_systemd::{UnitEntry, enable};
//! use std::collections::BTreeMap;
//!
//! let units: BTreeMap<String, UnitEntry> = [(
//!     "usr/lib/systemd/system/backup.timer".to_owned(),
//!     UnitEntry::File("[Timer]\nOnCalendar=daily\n[Install]\nWantedBy=timers.target\n".to_owned()),
//! )]
//! .into();
//! let links = enable(&units, "backup.timer")?;
//! assert_eq!(links[0].path, "etc/systemd/system/timers.target.wants/backup.timer");
//! assert_eq!(links[0].target, "/usr/lib/systemd/system/backup.timer");
//! # Ok::<(), imgbuild_systemd::EnableError>(())
//! ```

mod calendar;
mod check;
mod command;
mod enable;
mod files;
mod ignored;
mod install;
mod load;
mod mount;
mod name;
mod network;
mod order;
mod preset;
mod quadlet;
mod root;
mod settings;
mod span;
mod specifier;
mod syntax;
mod value;

pub use calendar::CalendarSpec;
pub use check::{SettingsFile, UnitTextError, check, check_settings};
pub use command::program;
pub use enable::{EnableError, EnableLink, enable, links};
pub use files::{AliasLoopError, Definition, find};
pub use ignored::ignored_lines;
pub use install::{Install, InstallSectionError, is_starting_dir};
pub use load::{escaped, refusal};
pub use mount::Mount;
pub use name::{NameParts, UnitName, UnitNameError};
pub use network::{KnownInterface, Matches};
pub use order::ordering_cycle;
pub use preset::{Preset, Presets};
pub use quadlet::{BindMount, Quadlet, QuadletFile, Quadlets};
pub use root::{UnitEntry, UnitFiles};
pub use syntax::UnitFile;

/// Unit directories relative to the root, highest priority first. /run is omitted because it is
/// empty in an image.
pub const UNIT_DIRS: [&str; 2] = ["etc/systemd/system", "usr/lib/systemd/system"];

/// Directory for the administrator's units and links.
pub const ADMIN_DIR: &str = UNIT_DIRS[0];

/// Directory in which generators write units at boot.
pub const GENERATOR_DIR: &str = "run/systemd/generator";
