//! What systemd's unit files mean, as far as a builder of images has to know: the one home of
//! these rules.
//!
//! - [`UnitName`]: a unit's name, its type, prefix and instance (systemd.unit(5)).
//! - [`UnitFile`]: the settings of a unit file (systemd.syntax(7)): comments, continuation
//!   lines, repeated keys, empty assignments that reset a list.
//! - [`check()`]: what systemd would refuse or ignore in a text that a person wrote;
//!   [`check_settings`] does the same for networks and the settings of systemd's programs.
//! - [`CalendarSpec`]: the times of `OnCalendar=`; [`program`]: what a command line starts.
//! - [`Install`]: an `[Install]` section; [`enable()`]: the links by which `systemctl enable`
//!   would enable a unit, given the [`UnitFiles`] of a root file system; [`find()`]: the file
//!   that defines a unit, through aliases and templates.
//! - [`Presets`]: which units a distribution wants enabled (systemd.preset(5)).
//!
//! Pure: no file is read and no link is made here. The tests hold the results against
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
mod install;
mod load;
mod name;
mod preset;
mod settings;
mod span;
mod syntax;
mod value;

pub use calendar::CalendarSpec;
pub use check::{SettingsFile, UnitTextError, check, check_settings};
pub use command::program;
pub use enable::{EnableError, EnableLink, enable, links};
pub use files::{AliasLoopError, Definition, UnitEntry, UnitFiles, find};
pub use install::{Install, InstallSectionError, is_starting_dir};
pub use load::{escaped, refusal};
pub use name::{NameParts, UnitName, UnitNameError};
pub use preset::{Preset, Presets};
pub use syntax::UnitFile;

/// Where units are, below the root, in the order in which the first one found counts. Not
/// /run, which is empty in an image.
pub const UNIT_DIRS: [&str; 2] = ["etc/systemd/system", "usr/lib/systemd/system"];

/// Where an administrator's units and links are.
pub const ADMIN_DIR: &str = UNIT_DIRS[0];
