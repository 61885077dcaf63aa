//! Debian's maintainer scripts as pure functions over a tree.
//!
//! No process starts. A script is parsed and interpreted here, in the way of dash (POSIX.1-2017,
//! Shell Command Language), and the commands it calls are functions of this crate:
//!
//! - [`World`]: what scripts read and change: the tree of [`FileSystem`], the [`DpkgState`] that Debian's
//!   tools keep, the one instant, the target's architecture, and the [`Budget`] of [`ScriptLimits`].
//! - [`Process`]: what a running command inherits: directory, umask, variables, [`Streams`].
//! - [`Command`] and [`Registry`]: which names can be called, and the function behind each.
//!   [`utilities::register`] adds the general ones, [`debian::register`] Debian's own.
//! - [`Interpreter`]: interprets a script ([`Call`]) over a world and says what came of it
//!   ([`ScriptOutcome`]).
//! - [`install::install`]: whole packages, in dpkg's order, become a tree.
//! - [`InterpretError`]: why interpretation cannot go on. A script that fails is no [`InterpretError`]: it ends with
//!   a [`CommandStatus`].
//!
//! Nothing of the host can be read: no clock, no environment, no random numbers, no files.

mod accounts;
mod alternatives;
mod command;
mod debconf;
pub mod debian;
mod dpkg;
mod error;
mod files;
pub mod install;
mod limits;
mod pam;
mod pattern;
mod process;
mod shell;
mod state;
mod streams;
mod syntax;
mod text;
pub mod utilities;
mod world;

pub use command::{Command, CommandFn, CommandStatus, Invocation, Launcher, Presence, Registry};
pub use error::{InterpretError, LimitReached, RefusalReason, Script, ScriptLine, Uninterpretable};
pub use files::{FileError, FileSystem, Follow, ResolvedPath, StandardDevice};
pub use limits::{Budget, ScriptLimits};
pub use process::{Process, Variable, Variables};
pub use shell::{Call, Interpreter, ScriptOutcome};
pub use state::DpkgState;
pub use streams::{FileDescriptor, Stream, Streams};
pub use text::{decode, encode};
pub use world::World;
