//! General-purpose commands from POSIX and from Debian's coreutils, findutils, grep, sed and
//! similar packages.
//!
//! Each module names the manual page that it follows. Messages match the real commands wherever
//! scripts can observe them.

mod accounts;
mod awk;
mod backup;
mod compare;
mod copying;
mod create;
mod date;
mod dd;
mod ends;
mod escapes;
mod find;
mod getopt;
mod grep;
mod gzip;
mod lines;
mod links;
mod listing;
pub(crate) mod mode;
mod numbers;
mod options;
mod orders;
mod output;
mod ownership;
mod printf;
mod rare_options;
pub(crate) mod regexes;
mod remove;
mod reshape;
mod running;
mod sed;
mod sort;
mod system;
pub(crate) mod test;
mod tr;
mod xargs;

use crate::{CommandFn, Presence, Registry};

/// All commands in this module, by name.
const COMMANDS: &[(&str, CommandFn)] = &[
    ("[", test::run),
    ("arch", system::arch),
    ("awk", awk::awk),
    ("base64", reshape::base64),
    ("basename", links::basename),
    ("cat", lines::cat),
    ("chgrp", ownership::chgrp),
    ("chmod", ownership::chmod),
    ("chown", ownership::chown),
    ("cmp", compare::cmp),
    ("comm", sort::comm),
    ("cp", copying::cp),
    ("cut", lines::cut),
    ("date", date::date),
    ("dd", dd::dd),
    ("df", system::df),
    ("diff", compare::diff),
    ("dirname", links::dirname),
    ("echo", output::echo),
    ("egrep", grep::grep),
    ("env", running::env),
    ("expr", numbers::expr),
    ("false", output::fail),
    ("fgrep", grep::grep),
    ("find", find::find),
    ("fold", reshape::fold),
    ("getopt", getopt::getopt),
    ("grep", grep::grep),
    ("groups", system::groups),
    ("gunzip", gzip::gzip),
    ("gzip", gzip::gzip),
    ("head", ends::head),
    ("hostname", system::hostname),
    ("install", copying::install),
    ("ionice", running::nice),
    ("link", links::link),
    ("ln", links::ln),
    ("ls", listing::ls),
    ("mawk", awk::awk),
    ("md5sum", compare::run_checksum_command),
    ("mkdir", create::mkdir),
    ("mktemp", create::mktemp),
    ("mountpoint", system::mountpoint),
    ("mv", copying::mv),
    ("nice", running::nice),
    ("nohup", running::nohup),
    ("nproc", system::nproc),
    ("paste", lines::paste),
    ("printenv", running::printenv),
    ("printf", output::printf),
    ("readlink", links::readlink),
    ("realpath", links::realpath),
    ("rm", remove::rm),
    ("rmdir", remove::rmdir),
    ("run-parts", running::run_parts),
    ("sed", sed::sed),
    ("seq", numbers::seq),
    ("setsid", running::nohup),
    ("sha1sum", compare::run_checksum_command),
    ("sha224sum", compare::run_checksum_command),
    ("sha256sum", compare::run_checksum_command),
    ("sha384sum", compare::run_checksum_command),
    ("sha512sum", compare::run_checksum_command),
    ("sleep", output::succeed),
    ("sort", sort::sort),
    ("stat", listing::stat),
    ("sync", output::succeed),
    ("tac", lines::tac),
    ("tail", ends::tail),
    ("tee", lines::tee),
    ("test", test::run),
    ("timeout", running::timeout),
    ("touch", create::touch),
    ("tr", tr::tr),
    ("true", output::succeed),
    ("truncate", create::truncate),
    ("tsort", sort::tsort),
    ("tty", system::tty),
    ("uname", system::uname),
    ("uniq", lines::uniq),
    ("unlink", remove::unlink),
    ("wc", lines::wc),
    ("which", running::which),
    ("whoami", system::whoami),
    ("xargs", xargs::xargs),
    ("yes", output::yes),
];

/// Registers all commands in this module.
pub fn register(registry: &mut Registry) {
    for (name, run) in COMMANDS {
        registry.add(name, Presence::Always, *run);
    }
}
