//! The agent's protocol version, and the kinds of errors that it reports. See `docs/boot-partition.md`.

/// The protocol version of the current agent. A release that fixes nodes' scripts increases it, so
/// that `status` asks for a deploy.
pub const PROTOCOL_VERSION: u32 = 11;

/// `EX_USAGE`, `EX_TEMPFAIL` and `EX_PROTOCOL` of sysexits.h.
const EXIT_UNKNOWN_ACTION: i32 = 64;
const EXIT_BUSY: i32 = 75;
const EXIT_HOLD_LOST: i32 = 76;

/// The kind of error reported by an agent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AgentErrorKind {
    /// The agent is too old to support the action.
    UnknownAction,
    /// Another process holds the node's lock.
    Busy,
    /// This process no longer holds the node's lock.
    HoldLost,
    Other,
}

impl AgentErrorKind {
    /// Classifies a failed call by its exit status and standard error.
    pub fn classify(status: Option<i32>, stderr: &str) -> Self {
        match status {
            _ if !stderr.lines().any(is_version_line) => {
                classify_unversioned(error_message(stderr))
            }
            Some(EXIT_UNKNOWN_ACTION) => Self::UnknownAction,
            Some(EXIT_BUSY) => Self::Busy,
            Some(EXIT_HOLD_LOST) => Self::HoldLost,
            _ => Self::Other,
        }
    }
}

fn is_version_line(line: &str) -> bool {
    line.strip_prefix("protocol ")
        .is_some_and(|version| version.parse::<u32>().is_ok())
}

/// Returns the last message in the stderr output of ssh or the agent.
pub(super) fn error_message(stderr: &str) -> &str {
    stderr
        .lines()
        .map(str::trim)
        .rfind(|line| !line.is_empty() && !is_version_line(line))
        .unwrap_or(NO_MESSAGE)
}

/// Stands in for the message of a call that printed none.
pub(super) const NO_MESSAGE: &str = "no error message";

/// The first agents state no version, and exit with 1 for every error.
fn classify_unversioned(message: &str) -> AgentErrorKind {
    if message.contains("does not know") || message.contains("unknown command") {
        AgentErrorKind::UnknownAction
    } else if message.contains("is changing this node") {
        AgentErrorKind::Busy
    } else {
        AgentErrorKind::Other
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn versioned_agent_errors_are_classified_by_exit_status() {
        let classify = |status, text| AgentErrorKind::classify(Some(status), text);
        let from_etcdutl = "protocol 1\nError: unknown command \"restore\"\n";
        assert_eq!(classify(1, from_etcdutl), AgentErrorKind::Other);
        assert_eq!(
            classify(64, "protocol 2\nno\n"),
            AgentErrorKind::UnknownAction
        );
        assert_eq!(classify(75, "protocol 2\nno\n"), AgentErrorKind::Busy);
    }

    #[test]
    fn version_line_is_not_an_error_message() {
        assert_eq!(error_message("protocol 1\nfirst\nlast\n\n"), "last");
        assert_eq!(error_message("protocol 1\n"), "no error message");
    }
}
