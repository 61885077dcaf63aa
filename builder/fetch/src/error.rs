use crate::location::Location;
use imgbuild_base::{ByteSize, Classified, Digest, ErrorClass, Failure};
use std::fmt;
use std::io;
use std::time::Duration;

/// A failure at one location.
#[derive(Clone, Debug, thiserror::Error)]
pub enum MirrorFault {
    #[error("the server returned {code}{}", reason.as_deref().map_or_default(|reason| format!(" {reason}")))]
    Status {
        /// The status code (RFC 9110, section 15).
        code: u16,
        /// The canonical reason phrase, if any.
        reason: Option<String>,
    },
    /// Status 429, or 503 with `Retry-After`.
    #[error(
        "the server is rate-limiting requests (status {code}){}",
        retry_after.map_or_default(|wait| format!(" and asks to retry after {} s", wait.as_secs()))
    )]
    Throttled {
        code: u16,
        retry_after: Option<Duration>,
    },
    /// Status 509, with the server's explanation, which may be empty.
    #[error("the server has blocked this address (status 509){}{}", if .0.is_empty() { "" } else { ": " }, .0)]
    Blocked(String),
    /// The connection failed: unknown host, no server listening, or an untrusted certificate.
    #[error("cannot connect: {0}")]
    Connect(String),
    #[error("the connection was lost after {got} bytes: {why}")]
    Cut {
        /// Bytes of the file received so far.
        got: u64,
        why: String,
    },
    #[error("no data for {} s", limit.as_secs_f64())]
    Stalled {
        /// The stall timeout.
        limit: Duration,
    },
    #[error("received only {} in {:.0} s", ByteSize::bytes(*got), took.as_secs_f64())]
    TooSlow {
        /// Bytes received.
        got: u64,
        took: Duration,
    },
    #[error("the server redirects to {to:?}, which is not followed: {why}")]
    Redirect { to: String, why: String },
    #[error("the file on the server is {found} bytes, expected {expected}")]
    WrongLength { expected: u64, found: u64 },
    #[error("received more than {}; stopped reading", ByteSize::bytes(*limit))]
    TooLong {
        /// Maximum size in bytes.
        limit: u64,
    },
    #[error("checksum mismatch: expected SHA-256 {expected}, got {found} ({len} bytes)")]
    WrongBytes {
        expected: Digest,
        found: Digest,
        /// Bytes received.
        len: u64,
    },
    /// The response contains a different range than requested.
    #[error("the server sent a different range of the file than requested")]
    WrongPart,
    #[error("{0}")]
    Local(String),
    #[error("{0}")]
    Protocol(String),
    #[error("not tried: offline")]
    Offline,
    /// The fault of a different request that a download from a container registry depends on.
    #[error("{step}: {fault}")]
    Registry {
        step: RegistryStep,
        fault: Box<Self>,
    },
}

/// A request on the way to a manifest or blob. Servers are given by their origin.
#[derive(Clone, Debug, thiserror::Error)]
pub enum RegistryStep {
    #[error("requesting /v2/")]
    Ping,
    #[error("requesting a token from {0}")]
    Token(String),
    #[error("following a redirect to {0}")]
    Redirect(String),
}

/// The reason why a TLS handshake failed.
#[derive(Clone, Copy)]
pub(crate) enum TlsProblem {
    Untrusted,
    /// The server presents a CA's certificate. Go accepts that, but rustls does not.
    CaAsServer,
    /// The server ended the handshake.
    Refused,
}

impl MirrorFault {
    /// Adds the request at which the fault occurred. Throttling stays as it is, so that the download
    /// pauses.
    pub(crate) fn during(self, step: RegistryStep) -> Self {
        if self.is_throttled() {
            return self;
        }
        let fault = Box::new(self);
        Self::Registry { step, fault }
    }

    /// Recognizes the messages of rustls, since reqwest does not expose its errors.
    pub(crate) fn tls_problem(&self) -> Option<TlsProblem> {
        let (Self::Connect(why) | Self::Protocol(why)) = self else {
            return None;
        };
        [
            ("CaUsedAsEndEntity", TlsProblem::CaAsServer),
            ("invalid peer certificate", TlsProblem::Untrusted),
            ("received fatal alert", TlsProblem::Refused),
        ]
        .into_iter()
        .find_map(|(sign, problem)| why.contains(sign).then_some(problem))
    }

    /// Returns a key that groups faults of the same kind across files.
    pub(crate) const fn kind(&self) -> &'static str {
        match self {
            Self::Status { .. } => "status",
            Self::Throttled { .. } => "throttled",
            Self::Blocked(_) => "blocked",
            Self::Connect(_) => "connect",
            Self::Cut { .. } => "cut",
            Self::Stalled { .. } | Self::TooSlow { .. } => "slow",
            Self::Redirect { .. } => "redirect",
            Self::WrongLength { .. } | Self::TooLong { .. } | Self::WrongBytes { .. } => "bytes",
            Self::WrongPart => "part",
            Self::Local(_) => "local",
            Self::Protocol(_) => "protocol",
            Self::Offline => "offline",
            Self::Registry { .. } => "registry",
        }
    }

    /// Whether the fault affects the whole server, not just one file.
    const fn is_server_wide(&self) -> bool {
        self.is_outage() || matches!(self, Self::Throttled { .. } | Self::Offline)
    }

    /// Whether the server did not work at all for this request.
    pub(crate) const fn is_outage(&self) -> bool {
        match self {
            Self::Registry { fault, .. } => fault.is_outage(),
            Self::Status { code, .. } => *code >= 500,
            Self::Blocked(_) | Self::Connect(_) | Self::Stalled { .. } => true,
            _ => false,
        }
    }

    pub(crate) const fn is_unreachable(&self) -> bool {
        match self {
            Self::Registry { fault, .. } => fault.is_unreachable(),
            _ => matches!(self, Self::Connect(_)),
        }
    }

    pub(crate) const fn is_blocked(&self) -> bool {
        matches!(self, Self::Blocked(_))
    }

    /// Whether the location does not have the file. Object storage returns 403 if listing is not
    /// allowed.
    pub(crate) const fn is_missing(&self) -> bool {
        match self {
            Self::Status { code, .. } => matches!(code, 403 | 404 | 410),
            Self::Local(_) => true,
            _ => false,
        }
    }

    /// Whether the location served a different file than requested.
    const fn is_wrong_content(&self) -> bool {
        matches!(
            self,
            Self::WrongBytes { .. } | Self::WrongLength { .. } | Self::TooLong { .. }
        )
    }

    const fn lacks_file(&self) -> bool {
        self.is_missing() || self.is_wrong_content()
    }

    pub(crate) const fn is_throttled(&self) -> bool {
        matches!(self, Self::Throttled { .. })
    }

    /// Whether the fault is transient and worth a retry.
    pub(crate) const fn is_transient(&self) -> bool {
        match self {
            Self::Status { code, .. } => matches!(code, 408 | 425 | 500..=599),
            Self::Registry { fault, .. } => fault.is_transient(),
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
            | Self::Blocked(_)
            | Self::Redirect { .. }
            | Self::Local(_)
            | Self::Offline => false,
        }
    }
}

/// A location that was tried, and its final outcome.
#[derive(Debug)]
pub struct Attempt {
    pub location: Location,
    pub times: u32,
    /// The most recent fault.
    pub fault: MirrorFault,
}

impl fmt::Display for Attempt {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.location, self.describe_outcome())
    }
}

impl Attempt {
    /// Describes the last fault and the number of tries.
    fn describe_outcome(&self) -> String {
        match self.times {
            0 | 1 => self.fault.to_string(),
            times => format!("{} (tried {times} times)", self.fault),
        }
    }
}

#[derive(Debug, thiserror::Error)]
pub enum ItemError {
    #[error("cannot fetch {what}{}", format_attempts(tries))]
    Failed {
        what: String,
        /// All locations, in order. Empty if the item has none.
        tries: Vec<Attempt>,
    },
    /// The file is not available locally, and network access is disabled.
    #[error(
        "{what} is not available locally, and --offline is set{}",
        format_attempts(tries)
    )]
    Offline {
        what: String,
        /// All locations, in order.
        tries: Vec<Attempt>,
    },
    #[error("cannot save {what}")]
    Sink { what: String, source: io::Error },
    /// The download was aborted by an internal error.
    #[error("fetching {what} ended unexpectedly: {why}")]
    Broken {
        /// The item, or the whole list.
        what: String,
        why: String,
    },
}

impl Classified for ItemError {
    /// Classifies wrong content separately from a failed download.
    fn class(&self) -> ErrorClass {
        let failure = match self {
            Self::Sink { .. } => Failure::Storage,
            Self::Failed { tries, .. } | Self::Offline { tries, .. } => {
                if tries.iter().any(|one| one.fault.is_wrong_content()) {
                    Failure::Verify
                } else {
                    Failure::Fetch
                }
            }
            Self::Broken { .. } => Failure::Fetch,
        };
        failure.into()
    }
}

impl ItemError {
    /// Returns the description of the item.
    pub fn what(&self) -> &str {
        match self {
            Self::Failed { what, .. }
            | Self::Offline { what, .. }
            | Self::Sink { what, .. }
            | Self::Broken { what, .. } => what,
        }
    }

    /// Whether a location does not have the file, or has a different one under its name.
    pub fn is_missing_somewhere(&self) -> bool {
        matches!(self, Self::Failed { tries, .. } if tries.iter().any(|one| one.fault.lacks_file()))
    }

    /// Whether no location that this machine can use has the file, so that trying again is
    /// pointless.
    pub fn is_gone(&self) -> bool {
        let is_final = |Attempt { fault, .. }: &Attempt| {
            fault.lacks_file() || fault.is_blocked() || fault.is_unreachable()
        };
        self.is_missing_somewhere()
            && matches!(self, Self::Failed { tries, .. } if tries.iter().all(is_final))
    }

    /// Returns the item and its attempts if a server failed, and no other location has the file.
    fn as_unreachable(&self) -> Option<(&str, &[Attempt])> {
        match self {
            Self::Failed { what, tries } | Self::Offline { what, tries } => {
                let server = |one: &Attempt| one.fault.is_server_wide() || one.fault.is_missing();
                let any = tries.iter().any(|one| one.fault.is_server_wide());
                let all = any && tries.iter().all(server);
                all.then_some((what.as_str(), tries.as_slice()))
            }
            Self::Sink { .. } | Self::Broken { .. } => None,
        }
    }
}

/// Formats one message for several items that failed because no server was reachable.
fn format_unreachable(errors: &[&ItemError]) -> String {
    /// Maximum number of items listed by name.
    const NAMED: usize = 5;
    let all: Vec<(&str, &[Attempt])> = errors
        .iter()
        .filter_map(|one| one.as_unreachable())
        .collect();
    let named = all.iter().take(NAMED).map(|(what, _)| *what);
    let mut text = format!("cannot fetch {}", named.collect::<Vec<_>>().join(", "));
    if all.len() > NAMED {
        text.push_str(&format!(" and {} more", all.len() - NAMED));
    }
    text.push(':');
    let mut told = Vec::new();
    let mut tries: Vec<&Attempt> = all.iter().flat_map(|(_, tries)| *tries).collect();
    // A server's failure explains more than a file that it lacks.
    tries.sort_by_key(|one| one.fault.is_missing());
    for one in tries {
        if let Some(server) = one.location.server()
            && !told.contains(&server)
        {
            text.push_str(&format!("\n  {server}: {}", one.describe_outcome()));
            told.push(server);
        }
    }
    text
}

fn format_attempts(tries: &[Attempt]) -> String {
    if tries.is_empty() {
        return ": it has no mirrors".to_owned();
    }
    let lines = tries.iter().map(|one| format!("\n  {one}"));
    let refused = tries
        .iter()
        .find(|one| matches!(one.fault, MirrorFault::Status { code: 401, .. }));
    let host = refused.and_then(|one| one.location.as_url()?.host_str());
    let advice = host.map(|host| {
        format!(
            "\n  to log in, add this line to ~/.netrc: machine {host} login NAME password SECRET"
        )
    });
    format!(":{}", lines.chain(advice).collect::<String>())
}

#[derive(Debug, thiserror::Error)]
pub enum FetchError {
    /// The items that failed, in request order. The others were fetched and kept.
    #[error("{}", format_failures(.0))]
    Items(Vec<ItemError>),
    #[error("cannot set up downloads: {0}")]
    Setup(String),
}

impl FetchError {
    /// Whether any item was skipped because network access is disabled.
    pub fn is_offline(&self) -> bool {
        let offline = |error: &ItemError| matches!(error, ItemError::Offline { .. });
        matches!(self, Self::Items(errors) if errors.iter().any(offline))
    }

    /// Whether a server throttled requests for longer than the fetcher waits.
    pub fn is_throttled(&self) -> bool {
        self.has_fault(MirrorFault::is_throttled)
    }

    /// Whether a server refuses all requests from this address.
    pub fn is_blocked(&self) -> bool {
        self.has_fault(MirrorFault::is_blocked)
    }

    /// Whether a server that may have the file was unreachable, silent or out of order.
    pub fn is_outage(&self) -> bool {
        self.has_fault(MirrorFault::is_outage)
    }

    /// Whether the preferred location answered that it does not have the file.
    pub fn is_missing_at_first_location(&self) -> bool {
        let Self::Items(errors) = self else {
            return false;
        };
        errors.iter().any(|error| {
            matches!(error, ItemError::Failed { tries, .. } if tries.first().is_some_and(|one| one.fault.is_missing()))
        })
    }

    fn has_fault(&self, matches: fn(&MirrorFault) -> bool) -> bool {
        let Self::Items(errors) = self else {
            return false;
        };
        errors.iter().any(|error| {
            matches!(error, ItemError::Failed { tries, .. } if tries.iter().any(|one| matches(&one.fault)))
        })
    }

    /// Whether some location reported the file as missing and none served different content. If so,
    /// the same content may be available in another format.
    pub fn is_missing(&self) -> bool {
        let missing = |tries: &[Attempt]| {
            // A throttling server may still have the file.
            let different = tries
                .iter()
                .any(|one| one.fault.is_wrong_content() || one.fault.is_throttled());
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
    /// A full disk takes precedence over wrong content, which takes precedence over a missing file.
    fn class(&self) -> ErrorClass {
        let Self::Items(items) = self else {
            return Failure::Fetch.into();
        };
        let kinds: Vec<Failure> = items.iter().map(|one| one.class().failure).collect();
        let worst = [Failure::Storage, Failure::Verify];
        worst
            .into_iter()
            .find(|kind| kinds.contains(kind))
            .unwrap_or(Failure::Fetch)
            .into()
    }
}

/// Formats every failed item with its locations. Items that failed because no server was reachable
/// are grouped, listing each server once.
fn format_failures(errors: &[ItemError]) -> String {
    let (unreached, others): (Vec<_>, Vec<_>) = errors
        .iter()
        .partition(|error| error.as_unreachable().is_some());
    let mut text = match &unreached[..] {
        [] => String::new(),
        [one] => one.to_string(),
        all => format_unreachable(all),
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
