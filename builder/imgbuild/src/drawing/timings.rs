//! An HTML page that shows the duration of each build step and the critical path.

use super::{ALL_KEPT, css_class, escape_xml, legend_text};
use crate::duration::format_precise;
use crate::timings::{critical_path, step_name};
use imgbuild_base::counted;
use imgbuild_base::event::TimeSpan;
use imgbuild_engine::graph::{ResultStorage, StepGraph};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;
use std::num::NonZeroUsize;
use std::time::{Duration, Instant};

/// Width of the chart and of its column of kind names, in SVG units.
const WIDTH: f64 = 1100.0;
const NAMES: f64 = 104.0;
/// Height of a bar, without and with the gap below it.
const BAR: f64 = 15.0;
const LANE: f64 = 17.0;
/// Height of the concurrency graph.
const CURVE: f64 = 64.0;
/// Maximum width of a character in a bar.
const LETTER: f64 = 6.6;
/// Maximum number of critical path steps to list.
const MAX_CRITICAL_STEPS: usize = 12;

const STYLE: &str = "\
    :root { color-scheme: light dark; --line: #8886; --soft: light-dark(#566072, #a5afbf);\n\
    --store: #3a69ab; --memory: #8754a3; --output: #2a7d50 }\n\
    body { font: 16px/1.5 system-ui, sans-serif; max-width: 76rem; margin: 2rem auto; padding: 0 1rem }\n\
    h2 { margin-top: 2.2rem } .soft { color: var(--soft) }\n\
    svg { width: 100%; height: auto; display: block } svg text { font-size: 11px; fill: CanvasText }\n\
    svg .in { fill: #fff; font-size: 10px; pointer-events: none } svg .tick { fill: var(--soft) }\n\
    .line { stroke: var(--line); stroke-width: .6 } .curve { fill: #c98a2b66; stroke: #c98a2b }\n\
    .most { stroke: #c44; stroke-dasharray: 4 3 } rect { opacity: .6 } rect.critical { opacity: 1 }\n\
    .store { fill: var(--store); color: var(--store) } .memory { fill: var(--memory); color: var(--memory) }\n\
    .output { fill: var(--output); color: var(--output) } .key { list-style: none; padding: 0 }\n\
    .key li { display: inline; margin-right: 1.5rem }\n\
    table { border-collapse: collapse } th, td { text-align: left; padding: .25rem 1.6rem .25rem 0; border-bottom: 1px solid var(--line) }\n\
    .number { text-align: right; font-variant-numeric: tabular-nums }\n\
    summary { cursor: pointer; margin: .6rem 0 }\n";

pub(crate) struct FinishedBuild<'a> {
    pub(crate) recipe: &'a str,
    pub(crate) began: Instant,
    pub(crate) took: Duration,
    /// Maximum number of parallel steps.
    pub(crate) jobs: NonZeroUsize,
    pub(crate) graph: &'a StepGraph,
    pub(crate) spans: &'a [TimeSpan],
    /// Files that already existed.
    pub(crate) unchanged: Vec<&'a str>,
}

pub(crate) fn html(build: &FinishedBuild<'_>) -> String {
    let recipe = escape_xml(build.recipe);
    let critical = critical_path(build.spans, build.graph);
    let found = up_to_date_steps(build);
    let busy: Duration = build.spans.iter().map(TimeSpan::took).sum();
    let at_once = busy.as_secs_f64() / build.took.as_secs_f64().max(f64::MIN_POSITIVE);
    let mut page = format!(
        "<!doctype html>\n<html lang=\"en\">\n<meta charset=\"utf-8\">\n\
         <meta name=\"viewport\" content=\"width=device-width\">\n\
         <title>{recipe}: how long the build took</title>\n<style>\n{STYLE}</style>\n\
         <h1>The build of {recipe} took {}</h1>\n\
         <p>{} ran, {at_once:.1} in parallel on average, on {}; {} did not have to run.</p>\n",
        format_precise(build.took),
        counted(build.spans.len(), "step"),
        counted(build.jobs.get(), "thread"),
        found.values().map(BTreeSet::len).sum::<usize>(),
    );
    if !build.spans.is_empty() {
        draw_chart(&mut page, build, &critical);
        write_critical_path(&mut page, build, &critical);
    }
    list_found(&mut page, &found);
    list_all(&mut page, build);
    page.push_str("</html>\n");
    page
}

/// Returns the steps and files that were already up to date, by kind.
fn up_to_date_steps<'a>(build: &FinishedBuild<'a>) -> BTreeMap<&'a str, BTreeSet<&'a str>> {
    let ran: BTreeSet<(&str, &str)> = build
        .spans
        .iter()
        .map(|span| (span.kind, span.subject.as_str()))
        .collect();
    let mut found: BTreeMap<&str, BTreeSet<&str>> = BTreeMap::new();
    for step in build.graph.views() {
        let (kind, subject) = (step.kind().name(), step.name.subject());
        if step.kind().kept() == ResultStorage::Store && !ran.contains(&(kind, subject)) {
            found.entry(kind).or_default().insert(subject);
        }
    }
    if !build.unchanged.is_empty() {
        found.insert("files", build.unchanged.iter().copied().collect());
    }
    found
}

/// Maps times to x coordinates in the chart.
struct TimeScale {
    began: Instant,
    unit: f64,
}

impl TimeScale {
    fn of(build: &FinishedBuild<'_>) -> Self {
        let whole = build.took.as_secs_f64().max(1e-6);
        Self {
            began: build.began,
            unit: (WIDTH - NAMES) / whole,
        }
    }

    fn x_at(&self, time: Instant) -> f64 {
        let since = time.saturating_duration_since(self.began);
        (NAMES + since.as_secs_f64() * self.unit).min(WIDTH)
    }
}

/// Distributes the steps of one kind into lanes, so that steps in a lane do not overlap.
fn assign_lanes<'a>(spans: &[&'a TimeSpan]) -> Vec<Vec<&'a TimeSpan>> {
    let mut lanes: Vec<Vec<&TimeSpan>> = Vec::new();
    for span in spans {
        let is_free =
            |lane: &&mut Vec<&TimeSpan>| lane.last().is_none_or(|last| last.ended <= span.began);
        match lanes.iter_mut().find(is_free) {
            Some(lane) => lane.push(span),
            None => lanes.push(vec![span]),
        }
    }
    lanes
}

fn draw_chart(page: &mut String, build: &FinishedBuild<'_>, critical: &[&TimeSpan]) {
    let scale = TimeScale::of(build);
    let mut sorted: Vec<&TimeSpan> = build.spans.iter().collect();
    sorted.sort_by_key(|span| (span.began, span.ended));
    let mut kinds: Vec<(&str, Vec<&TimeSpan>)> = Vec::new();
    for span in sorted {
        match kinds.iter_mut().find(|(kind, _)| *kind == span.kind) {
            Some((_, spans)) => spans.push(span),
            None => kinds.push((span.kind, vec![span])),
        }
    }
    let mut bars = String::new();
    let mut y = 0.0;
    for (kind, spans) in &kinds {
        let _ = writeln!(
            bars,
            "<path class=\"line\" d=\"M0 {y:.1}H{WIDTH}\"/><text x=\"0\" y=\"{:.1}\">{kind}</text>",
            y + 14.0
        );
        y += 3.0;
        let class = result_storage(build.graph, kind).map_or("output", css_class);
        for lane in assign_lanes(spans) {
            for span in lane {
                draw_bar(&mut bars, span, class, y, &scale, critical);
            }
            y += LANE;
        }
        y += 2.0;
    }
    let height = y + 24.0 + CURVE + 4.0;
    let colours = ALL_KEPT.into_iter().map(|one| {
        let (class, legend) = (css_class(one), legend_text(one));
        format!("<li><span class=\"{class}\">■</span> {legend}")
    });
    let _ = write!(
        page,
        "<ul class=\"key soft\">{}<li>full colour: on the critical path</ul>\n\
         <svg viewBox=\"0 0 {WIDTH} {height:.0}\" role=\"img\" aria-label=\"When each step ran\">\n{}{bars}",
        colours.collect::<String>(),
        draw_ticks(build, &scale, y)
    );
    draw_concurrency(page, build, &scale, height - 2.0);
    page.push_str("</svg>\n");
}

/// Returns the result storage for a kind of step.
fn result_storage(graph: &StepGraph, kind: &str) -> Option<ResultStorage> {
    graph
        .views()
        .map(|step| step.kind())
        .find(|one| one.name() == kind)
        .map(|one| one.kept())
}

fn draw_bar(
    bars: &mut String,
    span: &TimeSpan,
    class: &str,
    y: f64,
    scale: &TimeScale,
    critical: &[&TimeSpan],
) {
    let x = scale.x_at(span.began);
    let width = (scale.x_at(span.ended) - x).max(0.8);
    let critical = if critical.contains(&span) {
        " critical"
    } else {
        ""
    };
    let subject = escape_xml(&span.subject);
    let _ = writeln!(
        bars,
        "<rect class=\"{class}{critical}\" x=\"{x:.1}\" y=\"{y:.1}\" width=\"{width:.1}\" height=\"{BAR}\" \
         rx=\"2\"><title>{}:{subject}, {}</title></rect>",
        span.kind,
        format_precise(span.took())
    );
    if span.subject.chars().count() as f64 * LETTER + 6.0 < width {
        let _ = writeln!(
            bars,
            "<text class=\"in\" x=\"{:.1}\" y=\"{:.1}\">{subject}</text>",
            x + 4.0,
            y + 11.0
        );
    }
}

/// Draws about ten grid lines at round times, with their labels at `y`.
fn draw_ticks(build: &FinishedBuild<'_>, scale: &TimeScale, y: f64) -> String {
    let whole = build.took.as_secs_f64();
    let mut step = Duration::from_millis(1);
    // Step through 1, 2, 5, 10 and so on.
    for factor in [2.0, 2.5, 2.0].into_iter().cycle() {
        if step.as_secs_f64() * 10.0 >= whole {
            break;
        }
        step = step.mul_f64(factor);
    }
    let mut text = String::new();
    let mut time = Duration::ZERO;
    while time <= build.took {
        let x = scale.x_at(build.began + time);
        let _ = writeln!(
            text,
            "<path class=\"line\" d=\"M{x:.1} 0V{y:.1}\"/>\
             <text class=\"tick\" x=\"{x:.1}\" y=\"{:.1}\">{}</text>",
            y + 13.0,
            format_precise(time)
        );
        time += step;
    }
    text
}

/// Draws the number of running steps over time, with its baseline at `floor`.
fn draw_concurrency(page: &mut String, build: &FinishedBuild<'_>, scale: &TimeScale, floor: f64) {
    let begins = build.spans.iter().map(|span| (span.began, 1));
    let ends = build.spans.iter().map(|span| (span.ended, -1));
    let mut changes: Vec<(Instant, i32)> = begins.chain(ends).collect();
    changes.sort_unstable();
    let mut running = 0;
    let counts: Vec<(Instant, i32)> = changes
        .into_iter()
        .map(|(time, change)| {
            running += change;
            (time, running)
        })
        .collect();
    let most = counts.iter().map(|(_, count)| *count).max().unwrap_or(1);
    let jobs = i32::try_from(build.jobs.get()).unwrap_or(i32::MAX);
    let unit = CURVE / f64::from(most.max(jobs.min(2 * most)));
    let mut path = format!("M{NAMES} {floor:.1}");
    for (time, count) in counts {
        let y = floor - f64::from(count) * unit;
        let _ = write!(path, "H{:.1}V{y:.1}", scale.x_at(time));
    }
    let _ = writeln!(
        page,
        "<path class=\"curve\" d=\"{path}z\"/><text x=\"0\" y=\"{:.1}\">parallel steps</text>\
         <text class=\"tick\" x=\"0\" y=\"{:.1}\">at most {most}</text>\
         <text class=\"tick\" x=\"0\" y=\"{:.1}\">{}</text>",
        floor - CURVE / 2.0 - 8.0,
        floor - CURVE / 2.0 + 6.0,
        floor - CURVE / 2.0 + 20.0,
        counted(build.jobs.get(), "thread")
    );
    if jobs <= 2 * most {
        let y = floor - f64::from(jobs) * unit;
        let _ = writeln!(
            page,
            "<path class=\"most\" d=\"M{NAMES} {y:.1}H{WIDTH}\"><title>threads</title></path>"
        );
    }
}

fn write_critical_path(page: &mut String, build: &FinishedBuild<'_>, critical: &[&TimeSpan]) {
    let mut longest = critical.to_vec();
    longest.sort_by_key(|span| (std::cmp::Reverse(span.took()), span.began));
    longest.truncate(MAX_CRITICAL_STEPS);
    let _ = write!(
        page,
        "<h2>The critical path</h2>\n<p>{} waited for each other or for a free thread. The build \
         gets faster only if one of them does. The longest:</p>\n\
         <table id=\"critical\">\n<tr><th>step<th class=\"number\">took<th class=\"number\">share<th class=\"number\">started at\n",
        counted(critical.len(), "step")
    );
    for span in longest {
        let share = 100.0 * span.took().as_secs_f64() / build.took.as_secs_f64().max(1e-6);
        let _ = writeln!(
            page,
            "<tr><td>{}<td class=\"number\">{}<td class=\"number\">{share:.0} %<td class=\"number\">{}",
            escape_xml(&step_name(span)),
            format_precise(span.took()),
            format_precise(span.began.saturating_duration_since(build.began))
        );
    }
    page.push_str("</table>\n");
}

fn list_found(page: &mut String, found: &BTreeMap<&str, BTreeSet<&str>>) {
    if found.is_empty() {
        return;
    }
    page.push_str(
        "<h2>What did not have to run</h2>\n<p>Their results, or results built from them, were already there.</p>\n\
         <div id=\"found\">\n",
    );
    for (kind, subjects) in found {
        let all: Vec<String> = subjects.iter().map(|one| escape_xml(one)).collect();
        let _ = writeln!(
            page,
            "<details><summary>{kind}: {}</summary>{}</details>",
            all.len(),
            all.join(", ")
        );
    }
    page.push_str("</div>\n");
}

fn list_all(page: &mut String, build: &FinishedBuild<'_>) {
    let mut longest: Vec<&TimeSpan> = build.spans.iter().collect();
    longest.sort_by_key(|span| (std::cmp::Reverse(span.took()), span.began));
    page.push_str(
        "<h2>What ran</h2>\n<details><summary>All steps, the longest first</summary>\n\
         <table id=\"ran\">\n<tr><th>step<th class=\"number\">took<th class=\"number\">started at\n",
    );
    for span in longest {
        let _ = writeln!(
            page,
            "<tr><td>{}<td class=\"number\">{}<td class=\"number\">{}",
            escape_xml(&step_name(span)),
            format_precise(span.took()),
            format_precise(span.began.saturating_duration_since(build.began))
        );
    }
    page.push_str("</table></details>\n");
}
