use crate::location::Location;
use imgbuild_base::{ByteSize, Classified, Digest, ErrorClass, Failure};
use std::fmt;
use std::io;
use std::time::Duration;

/// What went wrong at one place.
#[derive(Debug, thiserror::Error)]
pub enum MirrorFault {
    #[error("the server answered {code}{}", reason.as_deref().map(|it| format!(" {it}")).unwrap_or_default())]
    Status {
        /// The status (RFC 9110, section 15).
        code: u16,
        /// Its name, if it has one.
        reason: Option<String>,
    },
    /// Status 429, or 503 with `Retry-After`.
    #[error(
        "the server limits requests (status {code}){}",
        retry_after.map(|wait| format!(" and asks to wait {} s", wait.as_secs())).unwrap_or_default()
    )]
    Throttled {
        code: u16,
        retry_after: Option<Duration>,
    },
    /// There is no connection: no such host, no server, an untrusted certificate.
    #[error("cannot connect: {0}")]
    Connect(String),
    #[error("the connection was lost after {got} bytes: {why}")]
    Cut {
        /// How many bytes of the file there were by then.
        got: u64,
        why: String,
    },
    #[error("no data for {} s", limit.as_secs_f64())]
    Stalled {
        /// How long is too long.
        limit: Duration,
    },
    #[error("received only {} in {:.0} s", ByteSize::bytes(*got), took.as_secs_f64())]
    TooSlow {
        /// How many bytes came.
        got: u64,
        took: Duration,
    },
    #[error("the server redirects to {to:?}, which is not followed: {why}")]
    Redirect { to: String, why: String },
    #[error("the server has a file of {found} bytes, expected {expected}")]
    WrongLength { expected: u64, found: u64 },
    #[error("received more than {}; stopped reading", ByteSize::bytes(*limit))]
    TooLong {
        /// How many bytes it should have been at most.
        limit: u64,
    },
    #[error("wrong bytes: expected SHA-256 {expected}, got {found} ({len} bytes)")]
    WrongBytes {
        expected: Digest,
        found: Digest,
        /// How many bytes came.
        len: u64,
    },
    /// A part of the file was asked for, and another part was sent.
    #[error("the server sent a different range of the file than requested")]
    WrongPart,
    #[error("{0}")]
    Local(String),
    #[error("{0}")]
    Protocol(String),
    #[error("not tried: offline")]
    Offline,
}

impl MirrorFault {
    /// The same word for faults that differ only in which file they are about.
    pub(crate) const fn kind(&self) -> &'static str {
        match self {
            Self::Status { .. } => "status",
            Self::Throttled { .. } => "throttled",
            Self::Connect(_) => "connect",
            Self::Cut { .. } => "cut",
            Self::Stalled { .. } | Self::TooSlow { .. } => "slow",
            Self::Redirect { .. } => "redirect",
            Self::WrongLength { .. } | Self::TooLong { .. } | Self::WrongBytes { .. } => "bytes",
            Self::WrongPart => "part",
            Self::Local(_) => "local",
            Self::Protocol(_) => "protocol",
            Self::Offline => "offline",
        }
    }

    /// Whether it is the server's, whichever file it is asked for.
    const fn is_of_the_server(&self) -> bool {
        matches!(
            self,
            Self::Throttled { .. } | Self::Connect(_) | Self::Stalled { .. } | Self::Offline
        )
    }

    /// Whether the place has no such file. Object storage says 403 where listing is not allowed.
    pub(crate) const fn is_missing(&self) -> bool {
        match self {
            Self::Status { code, .. } => matches!(code, 403 | 404 | 410),
            Self::Local(_) => true,
            _ => false,
        }
    }

    /// Whether the place had a file, but not the one that was asked for.
    const fn is_another_file(&self) -> bool {
        matches!(
            self,
            Self::WrongBytes { .. } | Self::WrongLength { .. } | Self::TooLong { .. }
        )
    }

    pub(crate) const fn is_throttled(&self) -> bool {
        matches!(self, Self::Throttled { .. })
    }

    /// Whether it is worth asking this place again.
    pub(crate) const fn is_passing(&self) -> bool {
        match self {
            Self::Status { code, .. } => matches!(code, 408 | 425 | 500..=599),
            Self::Throttled { .. }
            | Self::Connect(_)
            | Self::Cut { .. }
            | Self::Stalled { .. }
            | Self::TooSlow { .. }
            | Self::Protocol(_) => true,
            Self::WrongLength { .. }
            | Self::TooLong { .. }
            | Self::WrongBytes { .. }
            | Self::WrongPart
            | Self::Redirect { .. }
            | Self::Local(_)
            | Self::Offline => false,
        }
    }
}

/// A place that was tried, and what came of it at last.
#[derive(Debug)]
pub struct Attempt {
    pub location: Location,
    pub times: u32,
    /// Its last fault.
    pub fault: MirrorFault,
}

impl fmt::Display for Attempt {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.location, self.outcome())
    }
}

impl Attempt {
    /// The last fault, and how often there was one.
    fn outcome(&self) -> String {
        match self.times {
            0 | 1 => self.fault.to_string(),
            times => format!("{} (tried {times} times)", self.fault),
        }
    }
}

#[derive(Debug, thiserror::Error)]
pub enum ItemError {
    #[error("cannot fetch {what}{}", lines(tries))]
    Failed {
        what: String,
        /// Every place, in order. Empty when the item has none.
        tries: Vec<Attempt>,
    },
    /// No local place had it, and the network is not to be used.
    #[error(
        "{what} is not available locally, and --offline is set{}",
        lines(tries)
    )]
    Offline {
        what: String,
        /// Every place, in order.
        tries: Vec<Attempt>,
    },
    #[error("cannot save {what}")]
    Sink { what: String, source: io::Error },
    /// The download did not run to its end because the program has a fault.
    #[error("fetching {what} ended unexpectedly: {why}")]
    Broken {
        /// The item, or the whole list.
        what: String,
        why: String,
    },
}

impl Classified for ItemError {
    /// Bytes that are not what was asked for are another matter than none at all.
    fn class(&self) -> ErrorClass {
        let failure = match self {
            Self::Sink { .. } => Failure::Storage,
            Self::Failed { tries, .. } | Self::Offline { tries, .. } => {
                match tries.iter().any(|one| one.fault.is_another_file()) {
                    true => Failure::Verify,
                    false => Failure::Fetch,
                }
            }
            Self::Broken { .. } => Failure::Fetch,
        };
        failure.into()
    }
}

impl ItemError {
    /// The item and its places, when the fault of each is its server's.
    fn unreached(&self) -> Option<(&str, &[Attempt])> {
        match self {
            Self::Failed { what, tries } | Self::Offline { what, tries } => {
                let server = |one: &Attempt| {
                    one.fault.is_of_the_server() || matches!(one.fault, MirrorFault::Local(_))
                };
                let any = tries.iter().any(|one| one.location.server().is_some());
                let all = any && tries.iter().all(server);
                all.then_some((what.as_str(), tries.as_slice()))
            }
            Self::Sink { .. } | Self::Broken { .. } => None,
        }
    }
}

/// Several items that no server gave, because none could be reached.
fn together(errors: &[&ItemError]) -> String {
    /// How many are named.
    const NAMED: usize = 5;
    let all: Vec<(&str, &[Attempt])> = errors.iter().filter_map(|one| one.unreached()).collect();
    let named = all.iter().take(NAMED).map(|(what, _)| *what);
    let mut text = format!("cannot fetch {}", named.collect::<Vec<_>>().join(", "));
    if all.len() > NAMED {
        text.push_str(&format!(" and {} more", all.len() - NAMED));
    }
    text.push(':');
    let mut told = Vec::new();
    for one in all.iter().flat_map(|(_, tries)| *tries) {
        if let Some(server) = one.location.server()
            && !told.contains(&server)
        {
            text.push_str(&format!("\n  {server}: {}", one.outcome()));
            told.push(server);
        }
    }
    text
}

fn lines(tries: &[Attempt]) -> String {
    if tries.is_empty() {
        return ": it has no mirrors".to_owned();
    }
    let lines = tries.iter().map(|one| format!("\n  {one}"));
    format!(":{}", lines.collect::<String>())
}

#[derive(Debug, thiserror::Error)]
pub enum FetchError {
    /// Some items were not available; the others were fetched and kept. In the items' order.
    #[error("{}", each(.0))]
    Items(Vec<ItemError>),
    #[error("cannot set up downloads: {0}")]
    Setup(String),
}

impl FetchError {
    /// Whether something was not looked for because the network is not to be used.
    #[must_use]
    pub fn is_offline(&self) -> bool {
        let offline = |error: &ItemError| matches!(error, ItemError::Offline { .. });
        matches!(self, Self::Items(errors) if errors.iter().any(offline))
    }

    /// Whether a server limited requests for longer than the fetcher waits.
    pub fn is_throttled(&self) -> bool {
        let Self::Items(errors) = self else {
            return false;
        };
        errors.iter().any(|error| {
            matches!(error, ItemError::Failed { tries, .. } if tries.iter().any(|one| one.fault.is_throttled()))
        })
    }

    /// Whether some place was there without the file, and none had different bytes in its place: the same
    /// content may be there in another form.
    #[must_use]
    pub fn is_missing(&self) -> bool {
        let missing = |tries: &[Attempt]| {
            // A server that limits requests may well have the file.
            let different = tries
                .iter()
                .any(|one| one.fault.is_another_file() || one.fault.is_throttled());
            !different && tries.iter().any(|one| one.fault.is_missing())
        };
        let Self::Items(errors) = self else {
            return false;
        };
        errors.iter().any(|error| match error {
            ItemError::Failed { tries, .. } | ItemError::Offline { tries, .. } => missing(tries),
            ItemError::Sink { .. } | ItemError::Broken { .. } => false,
        })
    }
}

impl Classified for FetchError {
    /// A full disk counts before wrong bytes, and these before a missing file.
    fn class(&self) -> ErrorClass {
        let Self::Items(items) = self else {
            return Failure::Fetch.into();
        };
        let kinds: Vec<Failure> = items.iter().map(|one| one.class().failure).collect();
        let worst = [Failure::Storage, Failure::Verify];
        let mut worst = worst.into_iter().filter(|kind| kinds.contains(kind));
        worst.next().unwrap_or(Failure::Fetch).into()
    }
}

/// Every item with its places; those that failed because no server could be reached together, with
/// each server once.
fn each(errors: &[ItemError]) -> String {
    let (unreached, others): (Vec<_>, Vec<_>) =
        errors.iter().partition(|error| error.unreached().is_some());
    let mut text = match &unreached[..] {
        [] => String::new(),
        [one] => one.to_string(),
        all => together(all),
    };
    for error in others {
        if !text.is_empty() {
            text.push('\n');
        }
        text.push_str(&error.to_string());
        if let ItemError::Sink { source, .. } = error {
            text.push_str(&format!(": {source}"));
        }
    }
    text
}
