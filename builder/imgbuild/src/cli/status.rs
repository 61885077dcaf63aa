//! `imgbuild status`: reports a running cluster's health, and the next step towards it.

use super::args::{GlobalArgs, StatusArgs};
use super::operate::{ClusterConnection, DIAGNOSING};
use super::status_report::{Examination, Reporter};
use super::status_watch;
use crate::failure::{Result, ShownVerdict};
use crate::messages::Message;
use crate::terminal::Terminal;
use imgbuild_base::Failure;
use imgbuild_operate::diagnosis::ComparedSize;
use imgbuild_operate::progress::patience::with_progress;

/// Runs `imgbuild status`.
pub(crate) fn status(
    terminal: &Terminal,
    global: &GlobalArgs,
    args: &StatusArgs,
    size: ComparedSize,
) -> Result<()> {
    let cluster = ClusterConnection::new(terminal, &args.cluster)?.with_listed_members();
    let reporter = Reporter::new(terminal, global, &args.cluster, &cluster)?;
    let examine = || Examination::run(&cluster, Some(size));
    let examination = with_progress(DIAGNOSING, &terminal.events(), examine);
    if args.watch {
        status_watch::watch(terminal, &reporter, examination);
    }
    let status = reporter.describe(&examination);
    terminal.print_result(&reporter.format(&status));
    let urgent = status.to_do.iter().filter(|advice| advice.urgent);
    let findings = Vec::from_iter(urgent.filter_map(|advice| advice.finding.lines().next()));
    let outcome = if status.well {
        Ok(())
    } else if terminal.shows_results() {
        Err(ShownVerdict.into())
    } else {
        let why = findings.join("; ");
        Err(Failure::Cluster.error(format!("the cluster is not healthy: {why}")))
    };
    terminal.print_json(&Message::Status(status));
    outcome
}
