//! Reports a node's problems while a command waits for it.

use crate::node::NodeProblem;
use crate::progress::unfinished;
use imgbuild_base::Events;
use std::cell::RefCell;
use std::time::{Duration, Instant};

/// How long a problem other than a failed unit must last. A node that is starting has several.
const PERSISTENT: Duration = Duration::from_secs(20);

/// Reports each problem once.
pub(crate) struct ProblemLog<'a> {
    node: &'a str,
    events: &'a Events,
    state: RefCell<LogState>,
}

#[derive(Default)]
struct LogState {
    /// The problems that have not been reported yet, and since when the node has them.
    pending: Vec<(NodeProblem, Instant)>,
    reported: Vec<NodeProblem>,
    /// Printed after the first problem.
    advice: Option<String>,
}

impl<'a> ProblemLog<'a> {
    pub(crate) fn new(node: &'a str, events: &'a Events, advice: Option<String>) -> Self {
        let state = RefCell::new(LogState {
            advice,
            ..LogState::default()
        });
        Self {
            node,
            events,
            state,
        }
    }

    /// Takes note of the problems that the node has now.
    pub(crate) fn update(&self, problems: &[NodeProblem]) {
        self.update_at(problems, Instant::now());
    }

    fn update_at(&self, problems: &[NodeProblem], now: Instant) {
        let describe = |problem: &NodeProblem| format!("{}: {}", self.node, problem.with_output());
        unfinished::set_problems(problems.iter().map(describe).collect());
        let state = &mut *self.state.borrow_mut();
        let earlier = std::mem::take(&mut state.pending);
        for problem in problems {
            let is_same = |(other, _): &&(NodeProblem, Instant)| {
                problem.is_among(std::slice::from_ref(other))
            };
            let since = earlier
                .iter()
                .find(is_same)
                .map_or(now, |(_, since)| *since);
            if problem.is_among(&state.reported) {
                continue;
            } else if !problem.kind.is_unit() && now - since < PERSISTENT {
                state.pending.push((problem.clone(), since));
                continue;
            }
            self.events
                .note(format!("still waiting for {}", describe(problem)));
            state
                .advice
                .take()
                .inspect(|advice| self.events.note(advice));
            state.reported.push(problem.clone());
        }
    }
}

impl Drop for ProblemLog<'_> {
    fn drop(&mut self) {
        unfinished::set_problems(Vec::new());
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use imgbuild_base::event::Event;
    use std::sync::mpsc::channel;

    #[test]
    fn reports_failed_units_at_once_and_other_problems_if_they_last() {
        let (sender, notes) = channel();
        let events = Events::new(move |event| {
            if let Event::Note(text) = event {
                sender.send(text).unwrap();
            }
        });
        let (log, start) = (
            ProblemLog::new("a", &events, Some("advice".to_owned())),
            Instant::now(),
        );
        let update = |list: &str, seconds| {
            log.update_at(
                &NodeProblem::parse_list(list),
                start + Duration::from_secs(seconds),
            );
            notes.try_iter().collect::<Vec<_>>()
        };
        assert!(update("check passing\n", 0).is_empty());
        let failed = update("failed b.service\noutput no comma\ncheck lasting\n", 10);
        assert_eq!(
            failed,
            [
                "still waiting for a: b.service has failed\n  no comma",
                "advice"
            ]
        );
        let later = update("restarting b.service\ncheck lasting\ncheck passing\n", 30);
        assert_eq!(later, ["still waiting for a: check failed: lasting"]);
    }
}
