//! Finds out whether a time server has set a node's clock.

use super::{LogQuery, LogSource, NodeError, NodeState, RemoteNode};
use std::ops::ControlFlow;

/// Each time service, with a part of the message that it logs when a server has set the clock.
const TIME_SERVICES: [(&str, &str); 2] = [
    ("systemd-timesyncd.service", "Contacted time server"),
    ("chrony.service", "Selected source"),
];

impl RemoteNode<'_> {
    /// Whether that has happened in this boot. The agent reports it only for systemd-timesyncd, and only
    /// from protocol 11 on, so the journal is read too.
    pub(crate) fn has_time_server(&self, state: &NodeState) -> Result<bool, NodeError> {
        if state.is_clock_synchronized || state.is_outdated() {
            return Ok(state.is_clock_synchronized);
        }
        for (unit, sign) in TIME_SERVICES {
            let query = LogQuery {
                unit: Some(unit),
                source: LogSource::Current,
                lines: None,
            };
            let mut is_logged = false;
            self.logs(&query, &mut |entry| {
                is_logged |= entry.message.contains(sign);
                ControlFlow::Continue(())
            })?;
            if is_logged {
                return Ok(true);
            }
        }
        Ok(false)
    }
}
