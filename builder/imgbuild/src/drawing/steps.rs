//! Draws a build as an SVG, with one box per kind of step that shows the step count and the last
//! duration.

use super::rows::{HEIGHT, Point, RowLayout, WIDTH, lay_out};
use super::{ALL_KEPT, css_class, escape_xml, legend_text};
use crate::duration::format_precise;
use imgbuild_base::counted;
use imgbuild_engine::graph::{StepGraph, StepKind};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;
use std::time::Duration;

/// Margin around the whole drawing.
const MARGIN: f64 = 28.0;
/// Height of the title.
const HEAD: f64 = 62.0;
/// Height of a legend line.
const LINE: f64 = 20.0;
/// Width of the part of a box that shows the step count.
const NUMBER: f64 = 46.0;
/// Length of an arrowhead.
const TIP: f64 = 7.0;

/// A light theme with a dark variant. Renderers without `prefers-color-scheme` use the light one.
const STYLE: &str = "\
    text { font-family: system-ui, sans-serif; fill: #1d2430 }\n\
    .ground { fill: #ffffff }\n\
    .box { fill: #f3f5f9; stroke: #c5cdd9 }\n\
    .head { font-size: 19px; font-weight: 600 }\n\
    .kind { font-size: 14px; font-weight: 600 }\n\
    .soft { font-size: 11px; fill: #566072 }\n\
    .time { font-size: 12px; fill: #566072 }\n\
    .number { font-size: 16px; font-weight: 600; fill: #ffffff }\n\
    .arrow { fill: none; stroke: #8a94a5; stroke-width: 1.6 }\n\
    .tip { fill: #8a94a5 }\n\
    .store { fill: #3a69ab }\n\
    .memory { fill: #8754a3 }\n\
    .output { fill: #2a7d50 }\n\
    @media (prefers-color-scheme: dark) {\n\
    text { fill: #e6eaf1 }\n\
    .ground { fill: #14181f }\n\
    .box { fill: #20262f; stroke: #3b4555 }\n\
    .soft, .time { fill: #a5afbf }\n\
    .arrow { stroke: #77839a }\n\
    .tip { fill: #77839a }\n\
    }\n";

/// Draws the steps of a recipe's build. `last` returns the previous duration of a kind of step, by
/// name.
pub(crate) fn svg(
    recipe: &str,
    graph: &StepGraph,
    last: impl Fn(&str) -> Option<Duration>,
) -> String {
    let steps = CollapsedGraph::of(graph);
    let layout = lay_out(steps.kinds.len(), &steps.arrows);
    let times: Vec<Option<Duration>> = steps
        .kinds
        .iter()
        .map(|(kind, _)| last(kind.name()))
        .collect();
    let legend = legend_lines(&steps, times.iter().any(Option::is_some));
    let width = layout.width.max(430.0) + 2.0 * MARGIN;
    let foot = HEAD + MARGIN + layout.height + MARGIN;
    let height = foot + legend.len() as f64 * LINE + MARGIN;
    let title = format!("What a build of {} does", escape_xml(recipe));
    let mut svg = format!(
        "<svg xmlns=\"http://www.w3.org/2000/svg\" role=\"img\" width=\"{width:.0}\" \
         height=\"{height:.0}\" viewBox=\"0 0 {width:.0} {height:.0}\">\n\
         <title>{title}</title>\n<style>\n{STYLE}</style>\n\
         <rect class=\"ground\" width=\"100%\" height=\"100%\" rx=\"10\"/>\n"
    );
    let all: usize = steps.kinds.iter().map(|(_, count)| count).sum();
    let kinds = counted(steps.kinds.len(), "kind");
    draw_text(&mut svg, "head", MARGIN, MARGIN + 16.0, &title);
    let about = format!("{} of {kinds}", counted(all, "step"));
    draw_text(&mut svg, "time", MARGIN, MARGIN + 36.0, &about);
    let left = (width - layout.width) / 2.0;
    let _ = writeln!(
        svg,
        "<g transform=\"translate({left:.0} {:.0})\">",
        HEAD + MARGIN
    );
    draw_graph(&mut svg, &steps, &layout, &times);
    svg.push_str("</g>\n");
    for (at, (class, words)) in legend.into_iter().enumerate() {
        let y = foot + at as f64 * LINE;
        if let Some(class) = class {
            let _ = writeln!(
                svg,
                "<rect class=\"{class}\" x=\"{MARGIN:.0}\" y=\"{y:.0}\" width=\"12\" height=\"12\" rx=\"3\"/>"
            );
        }
        draw_text(&mut svg, "time", MARGIN + 20.0, y + 10.0, &words);
    }
    svg.push_str("</svg>");
    svg
}

/// A graph with one node per kind of step.
struct CollapsedGraph {
    /// Each kind and its step count, in order of first appearance.
    kinds: Vec<(StepKind, usize)>,
    /// Edges, as pairs of indices into `kinds`.
    arrows: BTreeSet<(usize, usize)>,
}

impl CollapsedGraph {
    fn of(graph: &StepGraph) -> Self {
        let mut kinds: Vec<(StepKind, usize)> = Vec::new();
        let mut places = BTreeMap::new();
        for step in graph.views() {
            let place = *places.entry(step.kind()).or_insert(kinds.len());
            match kinds.get_mut(place) {
                Some((_, count)) => *count += 1,
                None => kinds.push((step.kind(), 1)),
            }
        }
        let mut arrows = BTreeSet::new();
        for step in graph.views() {
            let inputs = step.facts.all_inputs().map(|input| input.name.kind());
            for input in inputs.filter(|input| *input != step.kind()) {
                arrows.extend(places.get(&input).map(|from| (*from, places[&step.kind()])));
            }
        }
        Self { kinds, arrows }
    }
}

/// Returns the legend lines, each with an optional colour class and its text.
fn legend_lines(steps: &CollapsedGraph, has_times: bool) -> Vec<(Option<&'static str>, String)> {
    let kept: Vec<_> = steps.kinds.iter().map(|(kind, _)| kind.kept()).collect();
    let mut lines: Vec<_> = ALL_KEPT
        .into_iter()
        .filter(|one| kept.contains(one))
        .map(|one| (Some(css_class(one)), legend_text(one).to_owned()))
        .collect();
    lines.push((
        None,
        "The number is the count of steps of that kind.".to_owned(),
    ));
    if has_times {
        let times = "Times are from the last build that ran steps of that kind.";
        lines.push((None, times.to_owned()));
    }
    lines
}

fn draw_graph(
    svg: &mut String,
    steps: &CollapsedGraph,
    layout: &RowLayout,
    times: &[Option<Duration>],
) {
    for way in &layout.arrows {
        draw_arrow(svg, way);
    }
    for (((kind, count), corner), time) in steps.kinds.iter().zip(&layout.boxes).zip(times) {
        let Point { x, y } = *corner;
        let class = css_class(kind.kept());
        let inner = x + NUMBER;
        let _ = writeln!(
            svg,
            "<rect class=\"box\" x=\"{x:.0}\" y=\"{y:.0}\" width=\"{WIDTH}\" height=\"{HEIGHT}\" rx=\"7\"/>\n\
             <path class=\"{class}\" d=\"M{inner:.0} {y:.0}h-{0}a7 7 0 0 0 -7 7v{1}a7 7 0 0 0 7 7h{0}z\"/>\n\
             <text class=\"number\" text-anchor=\"middle\" x=\"{2:.0}\" y=\"{3:.0}\">{count}</text>",
            NUMBER - 7.0,
            HEIGHT - 14.0,
            x + NUMBER / 2.0,
            y + HEIGHT / 2.0 + 6.0,
        );
        draw_text(svg, "kind", inner + 10.0, y + 23.0, kind.name());
        draw_text(svg, "soft", inner + 10.0, y + 41.0, kind.progress_message());
        if let Some(time) = time {
            let _ = writeln!(
                svg,
                "<text class=\"time\" text-anchor=\"end\" x=\"{:.0}\" y=\"{:.0}\">{}</text>",
                x + WIDTH - 10.0,
                y + 23.0,
                format_precise(*time)
            );
        }
    }
}

/// Draws an arrow through the given row centres, curving between the rows.
fn draw_arrow(svg: &mut String, way: &[Point]) {
    let half = HEIGHT / 2.0;
    let mut path = String::new();
    for pair in way.windows(2) {
        let (from, to) = (pair[0], pair[1]);
        let (top, bottom) = (from.y + half, to.y - half);
        // Leave space for the arrowhead in front of the box.
        let bottom = if way.last() == Some(&to) {
            bottom - TIP
        } else {
            bottom
        };
        let middle = f64::midpoint(top, bottom);
        let start = if path.is_empty() { 'M' } else { 'L' };
        let _ = write!(
            path,
            "{start}{0:.0} {top:.0}C{0:.0} {middle:.0} {1:.0} {middle:.0} {1:.0} {bottom:.0}",
            from.x, to.x
        );
    }
    let _ = writeln!(svg, "<path class=\"arrow\" d=\"{path}\"/>");
    if let Some(Point { x, y }) = way.last() {
        let y = y - half;
        let _ = writeln!(
            svg,
            "<path class=\"tip\" d=\"M{x:.0} {y:.0}l-4.5 -{}h9z\"/>",
            TIP + 1.0
        );
    }
}

/// Appends a line of text, which must already be escaped.
fn draw_text(svg: &mut String, class: &str, x: f64, y: f64, words: &str) {
    let _ = writeln!(
        svg,
        "<text class=\"{class}\" x=\"{x:.0}\" y=\"{y:.0}\">{words}</text>"
    );
}
