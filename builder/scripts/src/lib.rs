//! Debian's maintainer scripts as pure functions over a tree.
//!
//! No processes are spawned. Scripts are parsed and interpreted with the semantics of dash
//! (POSIX.1-2017, Shell Command Language), and the commands that they call are functions in this
//! crate:
//!
//! - [`World`]: the state that scripts read and modify. It holds the [`FileSystem`], the
//!   [`DpkgState`] used by Debian's tools, a fixed current time, the target architecture, and a
//!   [`Budget`] that enforces [`ScriptLimits`].
//! - [`Process`]: the working directory, umask, variables and [`Streams`] that a command inherits.
//! - [`Command`] and [`Registry`]: the available commands and their implementations.
//!   [`utilities::register`] adds the general-purpose ones and [`debian::register`] adds the
//!   Debian-specific ones.
//! - [`Interpreter`]: runs a script ([`Call`]) against a world and returns a [`ScriptOutcome`].
//! - [`install::install`]: installs whole packages into a tree, in dpkg's order.
//! - [`InterpretError`]: an error that aborts interpretation. A script that merely fails exits with
//!   a [`CommandStatus`] rather than an [`InterpretError`].
//!
//! Scripts have no access to the host's clock, environment, randomness or files.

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
mod omissions;
mod pam;
mod pattern;
mod process;
mod randomness;
mod shell;
mod state;
mod streams;
mod syntax;
mod text;
pub mod utilities;
mod world;

pub use command::{Command, CommandFn, CommandStatus, Invocation, Launcher, Presence, Registry};
pub use error::{InterpretError, LimitReached, RefusalReason, Script, ScriptLine, Uninterpretable};
pub use files::{Credentials, FileError, FileSystem, Follow, ResolvedPath, StandardDevice};
pub use limits::{Budget, ScriptLimits};
pub use process::{Process, Variable, Variables};
pub use shell::{Call, Interpreter, ScriptOutcome};
pub use state::DpkgState;
pub use streams::{FileDescriptor, Stream, Streams};
pub use text::{decode, encode};
pub use world::World;
