//! Layered graph layout, with all arrows pointing downwards.
//!
//! Each box is placed as low as its successors allow. An arrow that skips rows gets a narrow
//! invisible box in each of them, so that nothing overlaps it. The boxes are then ordered to reduce
//! crossings and aligned below their predecessors.

use std::collections::BTreeSet;

pub(super) const WIDTH: f64 = 252.0;
pub(super) const HEIGHT: f64 = 54.0;
/// Minimum horizontal gap between boxes.
const GAP: f64 = 26.0;
/// Vertical gap between rows.
const ROW_GAP: f64 = 46.0;
/// Width reserved for an arrow in each row that it crosses.
const LANE: f64 = 8.0;
/// Number of ordering and positioning passes. More make no difference for graphs of this size.
const SWEEPS: usize = 12;

/// A position in the drawing, with `y` increasing downwards.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) struct Point {
    pub(super) x: f64,
    pub(super) y: f64,
}

#[derive(Debug)]
pub(super) struct RowLayout {
    pub(super) width: f64,
    pub(super) height: f64,
    /// The top-left corner of each box.
    pub(super) boxes: Vec<Point>,
    /// The points of each arrow from start to end, one at the centre of each row.
    pub(super) arrows: Vec<Vec<Point>>,
}

/// Rows of items. The boxes are numbered first, followed by the placeholders for arrows that cross
/// a row.
struct Rows {
    boxes: usize,
    rows: Vec<Vec<usize>>,
    /// Connected pairs of items in adjacent rows, upper item first.
    links: Vec<(usize, usize)>,
}

/// Lays out boxes connected by arrows.
pub(super) fn lay_out(boxes: usize, arrows: &BTreeSet<(usize, usize)>) -> RowLayout {
    let (mut rows, ways) = Rows::new(boxes, arrows);
    rows.minimize_crossings();
    let places = rows.item_centres();
    let left = |item: usize| places[item].x - rows.width(item) / 2.0;
    let items = 0..places.len();
    let first = items.clone().map(left).fold(f64::INFINITY, f64::min);
    let last = items.map(|item| left(item) + rows.width(item));
    let at = |item: usize| Point {
        x: places[item].x - first,
        y: places[item].y,
    };
    RowLayout {
        width: last.fold(first, f64::max) - first,
        height: rows.rows.len() as f64 * (HEIGHT + ROW_GAP) - ROW_GAP,
        boxes: (0..boxes)
            .map(|one| Point {
                x: at(one).x - WIDTH / 2.0,
                y: at(one).y - HEIGHT / 2.0,
            })
            .collect(),
        arrows: ways
            .into_iter()
            .map(|way| way.into_iter().map(at).collect())
            .collect(),
    }
}

/// Returns the length of the longest path from each box, in rows.
fn longest_paths(boxes: usize, arrows: &BTreeSet<(usize, usize)>) -> Vec<usize> {
    let mut heights = vec![0; boxes];
    // The longest possible path needs one pass per box.
    for _ in 0..boxes {
        for &(from, to) in arrows {
            heights[from] = heights[from].max(heights[to] + 1);
        }
    }
    heights
}

impl Rows {
    /// Returns the initial rows, ordered by box number, and the items along each arrow.
    fn new(boxes: usize, arrows: &BTreeSet<(usize, usize)>) -> (Self, Vec<Vec<usize>>) {
        let heights = longest_paths(boxes, arrows);
        let highest = heights.iter().max().copied().unwrap_or_default();
        let mut rows = vec![Vec::new(); highest + 1];
        for (one, height) in heights.iter().enumerate() {
            rows[highest - height].push(one);
        }
        let mut items = boxes;
        let mut links = Vec::new();
        let mut ways = Vec::new();
        for &(from, to) in arrows {
            let mut way = vec![from];
            let crossed = highest - heights[from] + 1..highest - heights[to];
            for row in rows.get_mut(crossed).into_iter().flatten() {
                row.push(items);
                way.push(items);
                items += 1;
            }
            way.push(to);
            links.extend(way.windows(2).map(|pair| (pair[0], pair[1])));
            ways.push(way);
        }
        (Self { boxes, rows, links }, ways)
    }

    fn width(&self, item: usize) -> f64 {
        if item < self.boxes { WIDTH } else { LANE }
    }

    /// Returns the items in the row above (or below) that are connected to `item`.
    fn neighbours(&self, item: usize, above: bool) -> impl Iterator<Item = usize> {
        self.links.iter().filter_map(move |&(upper, lower)| {
            let (own, other) = if above {
                (lower, upper)
            } else {
                (upper, lower)
            };
            (own == item).then_some(other)
        })
    }

    /// Sorts each row by its neighbours' positions, sweeping down and up, and keeps the order with
    /// the fewest crossings.
    fn minimize_crossings(&mut self) {
        let mut best = (self.count_crossings(), self.rows.clone());
        for sweep in 0..SWEEPS {
            let above = sweep % 2 == 0;
            for row in self.sweep_order(above) {
                let order = self.relative_positions();
                let mut keyed: Vec<(f64, usize)> = self.rows[row]
                    .iter()
                    .map(|&item| {
                        let beside = self.neighbours(item, above).map(|other| order[other]);
                        (mean(beside).unwrap_or(order[item]), item)
                    })
                    .collect();
                keyed.sort_by(|one, other| one.0.total_cmp(&other.0));
                self.rows[row] = keyed.into_iter().map(|(_, item)| item).collect();
            }
            let crossings = self.count_crossings();
            if crossings < best.0 {
                best = (crossings, self.rows.clone());
            }
        }
        self.rows = best.1;
    }

    /// Returns the rows in sweep order, skipping the first.
    fn sweep_order(&self, downwards: bool) -> Vec<usize> {
        let rows = 0..self.rows.len();
        if downwards {
            rows.skip(1).collect()
        } else {
            rows.rev().skip(1).collect()
        }
    }

    /// Returns each item's relative position in its row, from 0 to 1.
    fn relative_positions(&self) -> Vec<f64> {
        let mut order = vec![0.0; self.rows.iter().map(Vec::len).sum()];
        for row in &self.rows {
            for (place, item) in row.iter().enumerate() {
                order[*item] = (place as f64 + 0.5) / row.len() as f64;
            }
        }
        order
    }

    /// Counts the pairs of arrows that cross.
    fn count_crossings(&self) -> usize {
        let order = self.relative_positions();
        let mut row_of = vec![0; order.len()];
        for (place, row) in self.rows.iter().enumerate() {
            for item in row {
                row_of[*item] = place;
            }
        }
        self.links
            .iter()
            .enumerate()
            .flat_map(|(at, one)| self.links[..at].iter().map(move |two| (one, two)))
            .filter(|(one, two)| {
                let upper = order[one.0] - order[two.0];
                let lower = order[one.1] - order[two.1];
                row_of[one.0] == row_of[two.0] && upper * lower < 0.0
            })
            .count()
    }

    /// Returns each item's centre, as close to its neighbours as the rest of its row allows.
    fn item_centres(&self) -> Vec<Point> {
        let mut places = vec![Point { x: 0.0, y: 0.0 }; self.relative_positions().len()];
        for (at, row) in self.rows.iter().enumerate() {
            let y = at as f64 * (HEIGHT + ROW_GAP) + HEIGHT / 2.0;
            for (item, x) in row
                .iter()
                .zip(self.spread_apart(row, &vec![0.0; row.len()]))
            {
                places[*item] = Point { x, y };
            }
        }
        // The last sweep goes upwards, so that sources end up above their successors.
        for sweep in 0..SWEEPS {
            let above = sweep % 2 == 0;
            for row in self.sweep_order(above) {
                let row = &self.rows[row];
                let wanted: Vec<f64> = row
                    .iter()
                    .map(|&item| {
                        let beside = self.neighbours(item, above).map(|other| places[other].x);
                        mean(beside).unwrap_or(places[item].x)
                    })
                    .collect();
                for (item, x) in row.iter().zip(self.spread_apart(row, &wanted)) {
                    places[*item].x = x;
                }
            }
        }
        places
    }

    /// Returns the positions closest to `wanted` that keep a row's items in order and apart. Items
    /// that would overlap are placed side by side around the mean of their wanted positions.
    fn spread_apart(&self, row: &[usize], wanted: &[f64]) -> Vec<f64> {
        let mut offset = 0.0;
        let mut offsets = Vec::with_capacity(row.len());
        for (at, item) in row.iter().enumerate() {
            if let Some(before) = at.checked_sub(1) {
                offset += (self.width(row[before]) + self.width(*item)) / 2.0 + GAP;
            }
            offsets.push(offset);
        }
        // Runs of adjacent items, as the first item's position and the item count.
        let mut groups: Vec<(f64, usize)> = Vec::new();
        for (wanted, offset) in wanted.iter().zip(&offsets) {
            let mut group = (wanted - offset, 1);
            while let Some(&(place, count)) = groups.last()
                && place > group.0
            {
                groups.pop();
                let all = count + group.1;
                let sum = place * count as f64 + group.0 * group.1 as f64;
                group = (sum / all as f64, all);
            }
            groups.push(group);
        }
        groups
            .into_iter()
            .flat_map(|(place, count)| std::iter::repeat_n(place, count))
            .zip(offsets)
            .map(|(first, offset)| first + offset)
            .collect()
    }
}

fn mean(values: impl Iterator<Item = f64>) -> Option<f64> {
    let (sum, count) = values.fold((0.0, 0), |(sum, count), value| (sum + value, count + 1));
    (count > 0).then(|| sum / f64::from(count))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn arrows_point_down_and_boxes_do_not_overlap() {
        // Two chains of three boxes lead to box 6, with shortcuts. Box 7 leads there directly.
        let arrows = [
            (0, 1),
            (1, 2),
            (2, 6),
            (3, 4),
            (4, 5),
            (5, 6),
            (3, 5),
            (0, 5),
            (7, 6),
        ];
        let layout = lay_out(8, &arrows.into());
        for way in &layout.arrows {
            assert!(way.windows(2).all(|pair| pair[0].y < pair[1].y), "{way:?}");
        }
        assert_eq!(layout.boxes[7].y, layout.boxes[2].y, "as low as can be");
        for (at, one) in layout.boxes.iter().enumerate() {
            assert!(one.x >= 0.0 && one.x + WIDTH <= layout.width);
            assert!(one.y >= 0.0 && one.y + HEIGHT <= layout.height);
            for other in &layout.boxes[..at] {
                let apart = (one.x - other.x).abs() >= WIDTH;
                assert!(apart || one.y != other.y, "{one:?} {other:?}");
            }
        }
    }

    #[test]
    fn untangles_crossed_arrows() {
        let (mut rows, _) = Rows::new(4, &[(0, 3), (1, 2)].into());
        assert_eq!(rows.count_crossings(), 1);
        rows.minimize_crossings();
        assert_eq!(rows.count_crossings(), 0);
    }
}
