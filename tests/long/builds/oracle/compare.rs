//! Compares two installations of the same packages.

use super::accounts::Accounts;
use super::allowed::Allowed;
use super::record::{Record, Records, What};
use std::collections::BTreeSet;
use std::fmt::Write as _;

/// Files whose line order depends on the installation order, which differs between the two sides.
const UNORDERED: [&str; 11] = [
    "etc/passwd",
    "etc/group",
    "etc/shadow",
    "etc/gshadow",
    "etc/shells",
    "etc/subuid",
    "etc/subgid",
    "var/lib/dpkg/diversions",
    "var/lib/dpkg/statoverride",
    "var/lib/ucf/hashfile",
    "var/lib/ucf/registry",
];

const SNAKEOIL: &str = "ssl-cert-snakeoil.pem";

/// The maximum number of differing lines to show per side.
const MAX_DIFF_LINES: usize = 12;

/// Returns a description of each path that differs unexpectedly.
pub(super) fn differences(judge: &Records, own: &Records, allowed: &Allowed) -> Vec<String> {
    let judge = Side::new("mmdebstrap", judge, allowed);
    let own = Side::new("imgbuild", own, allowed);
    let paths: BTreeSet<&String> = judge.records.keys().chain(own.records.keys()).collect();
    let mut found = Vec::new();
    for path in paths {
        let pair = (judge.records.get(path), own.records.get(path));
        let difference = match pair {
            // Services rely on owners and modes in /var, even where the content may differ.
            (Some(one), Some(other)) if allowed.holds(path) && is_state(path) => {
                changed_rights((&judge, one), (&own, other))
            }
            _ if allowed.holds(path) => None,
            (Some(one), Some(other)) => changed(path, (&judge, one), (&own, other)),
            // The link to the certificate that each node creates for itself.
            (Some(record), None) if record.what == What::Symlink(SNAKEOIL.to_owned()) => None,
            (Some(record), None) => Some(only(&judge, record)),
            (None, Some(record)) => Some(only(&own, record)),
            (None, None) => None,
        };
        found.extend(difference.map(|difference| format!("/{path}: {difference}")));
    }
    found
}

fn is_state(path: &str) -> bool {
    let is_uninterpreted = (super::SERVICES.uninterpreted.iter()).any(|name| path.contains(name));
    // apt itself changes the owner of its directories when mmdebstrap runs it.
    path.starts_with("var/") && !path.contains("/apt/") && !is_uninterpreted
}

struct Side<'a> {
    name: &'static str,
    records: &'a Records,
    accounts: Accounts,
    allowed: &'a Allowed,
}

impl<'a> Side<'a> {
    fn new(name: &'static str, records: &'a Records, allowed: &'a Allowed) -> Self {
        let accounts = Accounts::of(records);
        Self {
            name,
            records,
            accounts,
            allowed,
        }
    }

    fn owner(&self, record: &Record) -> String {
        self.accounts.owner(record.uid, record.gid)
    }

    /// Returns a file's lines, normalized for comparison.
    fn lines(&self, path: &str, text: &[u8]) -> Vec<String> {
        let text = String::from_utf8_lossy(text);
        let mut lines: Vec<String> = text
            .lines()
            .filter(|line| !self.allowed.holds_for_line(line))
            .map(|line| self.accounts.line(path, line))
            .collect();
        if UNORDERED.contains(&path) || path.ends_with(".dsh-also") {
            lines.sort_unstable();
        }
        lines
    }
}

fn only(side: &Side<'_>, record: &Record) -> String {
    let (what, mode) = (&record.what, record.mode);
    format!(
        "only {} has it: {what} {mode:04o} {}",
        side.name,
        side.owner(record)
    )
}

fn changed_rights(one: (&Side<'_>, &Record), other: (&Side<'_>, &Record)) -> Option<String> {
    let described = |(side, record): (&Side<'_>, &Record)| {
        let mode = match record.what {
            // A symlink's mode is meaningless.
            What::Symlink(_) => String::new(),
            _ => format!("{:04o} ", record.mode),
        };
        let capabilities = record
            .capabilities
            .map_or_default(|set| format!(" with {set:?}"));
        format!("{mode}{}{capabilities}", side.owner(record))
    };
    let (left, right) = (described(one), described(other));
    (left != right).then(|| format!("{left} became {right}"))
}

fn changed(path: &str, one: (&Side<'_>, &Record), other: (&Side<'_>, &Record)) -> Option<String> {
    let mut output = changed_rights(one, other).unwrap_or_default();
    match (&one.1.what, &other.1.what) {
        (left, right) if left == right => {}
        (
            What::File {
                text: Some(left), ..
            },
            What::File {
                text: Some(right), ..
            },
        ) => {
            let (left, right) = (one.0.lines(path, left), other.0.lines(path, right));
            if left != right {
                output.push_str(&line_difference(&left, &right));
            }
        }
        (left, right) => write!(output, "{left} became {right}").unwrap(),
    }
    (!output.is_empty()).then_some(output)
}

/// Formats the lines that appear on only one side.
fn line_difference(left: &[String], right: &[String]) -> String {
    let mut output = String::new();
    for (sign, lines, others) in [('-', left, right), ('+', right, left)] {
        let missing = lines.iter().filter(|line| !others.contains(line));
        for line in missing.take(MAX_DIFF_LINES) {
            write!(output, "\n  {sign} {line}").unwrap();
        }
    }
    if output.is_empty() {
        output.push_str("the same lines in another order");
    }
    output
}
