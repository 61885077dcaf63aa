//! Analyzes the timing of a build's steps.

use imgbuild_base::event::TimeSpan;
use imgbuild_engine::graph::{Step as _, StepGraph};
use imgbuild_engine::steps::fetch::FetchPackage;
use imgbuild_engine::steps::go::{FetchModules, FetchToolchain};
use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

/// Returns a step's name in the graph.
pub(crate) fn step_name(span: &TimeSpan) -> String {
    format!("{}:{}", span.kind, span.subject)
}

/// Returns the wall-clock time spent on each kind of step. Overlapping time counts once.
pub(crate) fn time_by_kind(spans: &[TimeSpan]) -> BTreeMap<&'static str, Duration> {
    let mut sorted: Vec<&TimeSpan> = spans.iter().collect();
    sorted.sort_by_key(|span| span.began);
    let mut kinds: BTreeMap<&'static str, (Duration, Instant)> = BTreeMap::new();
    for span in sorted {
        let (time, until) = kinds
            .entry(span.kind)
            .or_insert((Duration::ZERO, span.began));
        *time += span.ended.saturating_duration_since(span.began.max(*until));
        *until = span.ended.max(*until);
    }
    kinds
        .into_iter()
        .map(|(kind, (time, _))| (kind, time))
        .collect()
}

/// Returns the critical path, from first step to last. Each step delayed the next, either by
/// producing its input or by occupying a thread.
pub(crate) fn critical_path<'a>(spans: &'a [TimeSpan], graph: &StepGraph) -> Vec<&'a TimeSpan> {
    let last = spans.iter().max_by_key(|span| span.ended);
    let mut way: Vec<&TimeSpan> = last.into_iter().collect();
    while let Some(last) = way.last() {
        let inputs: BTreeSet<String> = graph
            .find(&step_name(last))
            .map(|step| step.facts.all_inputs())
            .into_iter()
            .flatten()
            .map(|input| input.name.to_string())
            .collect();
        let is_before = |span: &&TimeSpan| {
            // Downloads and computation do not compete for threads.
            let may_hinder =
                is_download(span) == is_download(last) || inputs.contains(&step_name(span));
            span.ended <= last.began && may_hinder && !way.contains(span)
        };
        match spans.iter().filter(is_before).max_by_key(|span| span.ended) {
            Some(span) => way.push(span),
            None => break,
        }
    }
    way.reverse();
    way
}

fn is_download(span: &TimeSpan) -> bool {
    let kinds = [FetchPackage::KIND, FetchToolchain::KIND, FetchModules::KIND];
    kinds.iter().any(|kind| kind.name() == span.kind)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn spans<const N: usize>(spans: [(&'static str, u64, u64); N]) -> [TimeSpan; N] {
        let start = Instant::now();
        spans.map(|(kind, from, to)| TimeSpan {
            kind,
            task: "",
            subject: "a".to_owned(),
            began: start + Duration::from_secs(from),
            ended: start + Duration::from_secs(to),
        })
    }

    #[test]
    fn critical_path_follows_blocking_steps() {
        let spans = spans([
            ("unpack", 0, 2),
            ("fetch", 0, 4),
            ("compose", 2, 5),
            ("boot", 5, 6),
            ("base-layer", 5, 9),
            ("disk", 9, 10),
        ]);
        let way = critical_path(&spans, &StepGraph::default());
        let kinds: Vec<&str> = way.iter().map(|span| span.kind).collect();
        assert_eq!(kinds, ["unpack", "compose", "base-layer", "disk"]);
    }

    #[test]
    fn overlapping_time_counts_once() {
        let spans = spans([
            ("unpack", 6, 7),
            ("unpack", 1, 4),
            ("unpack", 2, 3),
            ("unpack", 3, 5),
            ("disk", 7, 9),
        ]);
        let seconds: Vec<_> = time_by_kind(&spans)
            .into_iter()
            .map(|(kind, time)| (kind, time.as_secs()))
            .collect();
        assert_eq!(seconds, [("disk", 2), ("unpack", 5)]);
    }
}
