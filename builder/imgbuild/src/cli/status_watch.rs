//! `imgbuild status --watch`: surveys the members often, and repeats the other checks when that shows a change.

use super::operate::ClusterConnection;
use super::status_report::{Examination, Reporter};
use crate::messages::Message;
use crate::terminal::Terminal;
use imgbuild_operate::api::is_connection_refused;
use imgbuild_operate::diagnosis::{ComparedSize, DataVerdict};
use imgbuild_operate::survey::{Survey, SurveyedMember};
use indicatif::{ProgressBar, ProgressStyle};
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

const POLL_INTERVAL: Duration = Duration::from_secs(2);
/// The pause between two examinations after a change. It doubles, because nodes that have just started
/// soon report more.
const MIN_NODES_INTERVAL: Duration = Duration::from_secs(4);
/// Running the checks more often would keep a small board busy.
const MAX_NODES_INTERVAL: Duration = Duration::from_mins(1);
/// A comparison reads the whole database of each member.
const DATA_INTERVAL: Duration = Duration::from_mins(15);

/// How far a member has come. The answers of its node hold only while that stays the same.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Presence {
    Off,
    WithoutEtcd,
    WithoutLeader,
    Serving,
}

/// Prints changes until interrupted.
pub(super) fn watch(terminal: &Terminal, reporter: &Reporter<'_>, first: Examination) -> ! {
    let latest = Mutex::new(first);
    let (sender, changes) = sync_channel(1);
    std::thread::scope(|scope| {
        let (cluster, latest) = (reporter.cluster, &latest);
        // In a thread of its own, because a node that is down takes long to time out.
        scope.spawn(move || repeat_examination(cluster, latest, &changes));
        show_changes(terminal, reporter, latest, &sender)
    })
}

fn lock(latest: &Mutex<Examination>) -> MutexGuard<'_, Examination> {
    latest.lock().unwrap_or_else(PoisonError::into_inner)
}

fn list_presences(survey: &Survey) -> Vec<Presence> {
    let classify = |member: &SurveyedMember| match &member.answer {
        Ok(_) if member.is_serving() => Presence::Serving,
        Ok(_) => Presence::WithoutLeader,
        Err(reason) if is_connection_refused(reason) => Presence::WithoutEtcd,
        Err(_) => Presence::Off,
    };
    survey.members.iter().map(classify).collect()
}

fn repeat_examination(
    cluster: &ClusterConnection,
    latest: &Mutex<Examination>,
    changes: &Receiver<()>,
) -> ! {
    let mut compared = Instant::now();
    let mut pause = lock(latest).choose_pause(MIN_NODES_INTERVAL);
    loop {
        let has_changed = changes.recv_timeout(pause).is_ok();
        let is_known = lock(latest).diagnosis.data == DataVerdict::Same;
        let size = (!is_known || compared.elapsed() > DATA_INTERVAL).then_some(ComparedSize::Small);
        let mut examination = Examination::run(cluster, size);
        match size {
            Some(_) => compared = Instant::now(),
            None => examination.diagnosis.data = DataVerdict::Same,
        }
        let mut latest = lock(latest);
        // Only ssh shows that a node without etcd has started.
        let has_changed = has_changed || examination.count_replies() != latest.count_replies();
        pause = examination.choose_pause(if has_changed {
            MIN_NODES_INTERVAL
        } else {
            pause * 2
        });
        *latest = examination;
        // That change was found by comparing with the former examination.
        let _ = changes.try_recv();
    }
}

impl Examination {
    fn count_replies(&self) -> usize {
        self.nodes.values().flatten().count()
    }

    /// Returns `wanted` only while a node is silent or has a problem.
    fn choose_pause(&self, wanted: Duration) -> Duration {
        let mut replies = self.nodes.values();
        if replies.all(|reply| reply.as_ref().is_ok_and(|state| state.problems.is_empty())) {
            MAX_NODES_INTERVAL
        } else if self.count_replies() == 0 {
            // That keeps no node busy.
            MIN_NODES_INTERVAL
        } else {
            wanted.min(MAX_NODES_INTERVAL)
        }
    }
}

/// On a terminal, redraws the latest state in place.
fn show_changes(
    terminal: &Terminal,
    reporter: &Reporter<'_>,
    latest: &Mutex<Examination>,
    changes: &SyncSender<()>,
) -> ! {
    let screen = terminal.live_bars().map(|bars| {
        let bar = bars.add(ProgressBar::new_spinner());
        // The template is a constant, so it always parses.
        if let Ok(style) = ProgressStyle::with_template("{msg}") {
            bar.set_style(style);
        }
        bar
    });
    let mut last = String::new();
    loop {
        let survey = reporter.cluster.survey();
        let mut examination = lock(latest);
        let status = if list_presences(&survey) == list_presences(&examination.diagnosis.survey) {
            examination.diagnosis.survey = survey;
            reporter.describe(&examination)
        } else {
            // One request may be waiting already.
            let _ = changes.try_send(());
            reporter.describe_change(&survey)
        };
        drop(examination);
        let shown = reporter.format(&status);
        if shown != last {
            match &screen {
                Some(bar) => bar.set_message(shown.clone()),
                None => terminal.print_result(&shown),
            }
            terminal.print_json(&Message::Status(status));
            last = shown;
        }
        std::thread::sleep(POLL_INTERVAL);
    }
}
