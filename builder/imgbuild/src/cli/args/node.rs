//! Options of `logs`, `ssh` and `replace-disk`.

use super::complete;
use super::operate::NodesArgs;
use super::values::{number_parser, parse_age};
use clap::Args;
use imgbuild_operate::node::{LogQuery, LogSource};
use std::ffi::OsString;
use std::str::FromStr;
use std::time::Duration;
use time::OffsetDateTime;
use time::format_description::well_known::Rfc3339;

/// The default of `--lines` with `--follow`, as in journalctl(1).
const FOLLOW_LINES: u32 = 10;

/// Options of `logs`.
#[derive(Args, Debug, Clone)]
pub(crate) struct LogsArgs {
    #[command(flatten)]
    pub(crate) cluster: NodesArgs,

    /// The node, or `all`.
    #[arg(add = complete::nodes())]
    pub(crate) node: String,

    /// Show only this unit, such as etcd or backup.timer, or those that match a pattern.
    #[arg(value_parser = parse_unit)]
    unit: Option<String>,

    /// Keep running and show new entries until Ctrl-C.
    #[arg(long, short)]
    follow: bool,

    /// Show the previous boot, for example one that was rolled back.
    #[arg(long, conflicts_with = "follow")]
    previous: bool,

    /// Show only entries from this long ago, such as 10m, 2h or 1d, or from a time such as
    /// 2027-01-05T10:00:00Z.
    #[arg(long, value_name = "AGE|TIME", value_parser = parse_since)]
    pub(crate) since: Option<u64>,

    /// Show only the last N entries [default: all, or 10 with --follow].
    #[arg(long, short = 'n', value_name = "N", value_parser = number_parser::<u32>(0, 1_000_000))]
    lines: Option<u32>,
}

impl LogsArgs {
    pub(crate) fn query(&self) -> LogQuery<'_> {
        LogQuery {
            unit: self.unit.as_deref(),
            source: match (self.follow, self.previous) {
                (true, _) => LogSource::Follow,
                (false, true) => LogSource::Previous,
                (false, false) => LogSource::Current,
            },
            lines: self
                .lines
                .or((self.follow && self.since.is_none()).then_some(FOLLOW_LINES)),
        }
    }
}

/// Returns Unix time in microseconds.
fn parse_since(text: &str) -> Result<u64, &'static str> {
    let now = OffsetDateTime::now_utc().unix_timestamp_nanos();
    let ago = |age: Duration| now - i128::try_from(age.as_nanos()).unwrap_or(now);
    let exact = |text: &str| OffsetDateTime::parse(text, &Rfc3339).ok();
    let time = exact(text).or_else(|| exact(&format!("{text}T00:00:00Z")));
    let nanoseconds = (time.map(OffsetDateTime::unix_timestamp_nanos))
        .or_else(|| parse_age(text).ok().map(ago))
        .ok_or(
            "expected an age such as 10m, 2h or 1d, a date, or a time such as 2027-01-05T10:00:00Z",
        )?;
    Ok(u64::try_from(nanoseconds / 1000).unwrap_or(0))
}

fn parse_unit(text: &str) -> Result<String, &'static str> {
    if text.is_empty() || !text.bytes().all(|byte| byte.is_ascii_graphic()) {
        return Err("expected a unit name, such as etcd.service");
    }
    Ok(text.to_owned())
}

/// Options of `replace-disk`.
#[derive(Args, Debug, Clone)]
pub(crate) struct ReplaceDiskArgs {
    #[command(flatten)]
    pub(crate) cluster: NodesArgs,

    /// The node.
    #[arg(add = complete::nodes())]
    pub(crate) node: String,

    /// The disk's name in the recipe.
    pub(crate) disk: String,
}

/// Options of `ssh`.
#[derive(Args, Debug, Clone)]
pub(crate) struct SshArgs {
    #[command(flatten)]
    pub(crate) cluster: NodesArgs,

    /// The node. The default user is root, or the first user with an ssh key if root has none.
    #[arg(value_name = "[USER@]NODE", add = complete::logins())]
    pub(crate) destination: SshDestination,

    /// Options for ssh, and a command to run instead of a shell.
    #[arg(value_name = "ARGS", last = true)]
    pub(crate) words: Vec<OsString>,
}

#[derive(Debug, Clone)]
pub(crate) struct SshDestination {
    pub(crate) user: Option<String>,
    pub(crate) node: String,
}

impl FromStr for SshDestination {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let (user, node) = match text.rsplit_once('@') {
            Some(("", _) | (_, "")) => return Err("expected NODE or USER@NODE"),
            Some((user, node)) => (Some(user), node),
            None => (None, text),
        };
        Ok(Self {
            user: user.map(str::to_owned),
            node: node.to_owned(),
        })
    }
}
