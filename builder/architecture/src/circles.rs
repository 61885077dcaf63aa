//! Cycle detection in a directed graph.

use std::collections::{BTreeMap, BTreeSet};

pub type UseGraph = BTreeMap<String, BTreeSet<String>>;

/// Returns one short cycle per strongly connected component. In a cycle, each node uses the next,
/// and the last uses the first.
pub fn find_cycles(graph: &UseGraph) -> Vec<Vec<String>> {
    let mut seen: BTreeSet<&str> = BTreeSet::new();
    let mut found = Vec::new();
    for start in graph.keys() {
        if seen.contains(start.as_str()) {
            continue;
        }
        if let Some(circle) = shortest_cycle(graph, start) {
            seen.extend(connected_component(graph, start));
            found.push(circle);
        }
    }
    found
}

/// Returns the shortest cycle through `start`.
fn shortest_cycle(graph: &UseGraph, start: &str) -> Option<Vec<String>> {
    let mut came_from: BTreeMap<&str, &str> = BTreeMap::new();
    let mut queue = std::collections::VecDeque::from([start]);
    while let Some(node) = queue.pop_front() {
        for next in neighbours_of(graph, node) {
            if next == start {
                let mut circle = vec![node.to_owned()];
                let mut at = node;
                while let Some(before) = came_from.get(at) {
                    circle.push((*before).to_owned());
                    at = before;
                }
                circle.reverse();
                return Some(circle);
            }
            if !came_from.contains_key(next) {
                came_from.insert(next, node);
                queue.push_back(next);
            }
        }
    }
    None
}

/// Returns the strongly connected component of `start`.
fn connected_component<'a>(graph: &'a UseGraph, start: &'a str) -> BTreeSet<&'a str> {
    let reached = reachable_from(graph, start);
    let back = |node: &&str| reachable_from(graph, node).contains(start);
    reached.iter().copied().filter(back).collect()
}

fn reachable_from<'a>(graph: &'a UseGraph, start: &'a str) -> BTreeSet<&'a str> {
    let mut reached = BTreeSet::new();
    let mut stack = vec![start];
    while let Some(node) = stack.pop() {
        for next in neighbours_of(graph, node) {
            if reached.insert(next) {
                stack.push(next);
            }
        }
    }
    reached
}

fn neighbours_of<'a>(graph: &'a UseGraph, node: &str) -> impl Iterator<Item = &'a str> {
    graph.get(node).into_iter().flatten().map(String::as_str)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn graph(arrows: &[(&str, &str)]) -> UseGraph {
        let mut graph = UseGraph::new();
        for (from, to) in arrows {
            let to = (*to).to_owned();
            graph.entry((*from).to_owned()).or_default().insert(to);
        }
        graph
    }

    #[test]
    fn acyclic_graph_has_no_cycles() {
        let tree = graph(&[("a", "b"), ("a", "c"), ("b", "d"), ("c", "d")]);
        assert_eq!(find_cycles(&tree), [[""; 0]; 0]);
    }

    #[test]
    fn reports_one_shortest_cycle_per_component() {
        let two = graph(&[
            ("a", "b"),
            ("b", "c"),
            ("c", "a"),
            ("b", "a"),
            ("c", "x"),
            ("x", "y"),
            ("y", "x"),
        ]);
        assert_eq!(find_cycles(&two), [["a", "b"], ["x", "y"]]);
    }
}
