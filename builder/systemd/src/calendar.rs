//! Recurring time specifications (systemd.time(7), "Calendar Events").

/// Any earlier year is in the past for every image that imgbuild builds.
const FIRST_YEAR: u32 = 2026;
/// The last year that systemd supports.
const LAST_YEAR: u32 = 2199;

/// Shorthands for a complete specification.
const SHORTHANDS: [&str; 13] = [
    "minutely",
    "hourly",
    "daily",
    "monthly",
    "weekly",
    "yearly",
    "annually",
    "anually",
    "quarterly",
    "biannually",
    "bi-annually",
    "semiannually",
    "semi-annually",
];

const DAYS: [&str; 7] = [
    "monday",
    "tuesday",
    "wednesday",
    "thursday",
    "friday",
    "saturday",
    "sunday",
];

/// A single value or a range of a date or time component, with an optional step.
#[derive(Clone, Copy, Debug)]
struct ValueRange {
    start: u32,
    stop: Option<u32>,
    step: Option<u32>,
}

/// The values of a component. Empty means all values.
type ComponentValues = Vec<ValueRange>;

/// The parsed value of a timer's `OnCalendar=`.
#[derive(Clone, Debug, Default)]
pub struct CalendarSpec {
    weekdays: [bool; 7],
    year: ComponentValues,
    month: ComponentValues,
    day: ComponentValues,
    /// Whether days are counted from the end of the month.
    from_end: bool,
    /// A single point in time, in Unix seconds.
    instant: Option<u64>,
    zone: Option<String>,
}

impl CalendarSpec {
    /// Parses a specification, or returns `None` if systemd would reject it.
    pub fn parse(text: &str) -> Option<Self> {
        let text = text.trim();
        let (text, zone) = match text.rsplit_once(' ') {
            Some((rest, zone)) if zone.eq_ignore_ascii_case("utc") => (rest.trim_end(), None),
            Some((rest, zone)) if is_zone(zone) => (rest.trim_end(), Some(zone.to_owned())),
            _ => (text, None),
        };
        let mut calendar = Self {
            zone,
            ..Self::default()
        };
        if SHORTHANDS
            .iter()
            .any(|word| word.eq_ignore_ascii_case(text))
        {
            return Some(calendar);
        }
        if let Some(instant) = text.strip_prefix('@') {
            calendar.instant = Some(instant.parse().ok()?);
            return Some(calendar);
        }
        if text.is_empty() {
            return None;
        }
        let rest = calendar.parse_weekdays(text)?;
        let rest = calendar.parse_date(rest)?;
        parse_time(rest)?;
        let last_day = if calendar.from_end { 28 } else { 31 };
        let valid = is_valid(&calendar.year, 1970, LAST_YEAR, false)
            && is_valid(&calendar.month, 1, 12, false)
            && is_valid(&calendar.day, 1, last_day, calendar.from_end);
        valid.then_some(calendar)
    }

    /// Returns the time zone unless it is UTC. Any other zone requires the tzdata package on the
    /// node.
    pub fn zone(&self) -> Option<&str> {
        self.zone.as_deref()
    }

    /// Whether the specification matches any future day.
    pub fn matches_future_day(&self) -> bool {
        /// Start of the current year, in Unix seconds.
        const BEGAN: u64 = 1_767_225_600;
        if let Some(instant) = self.instant {
            return instant >= BEGAN;
        }
        let every_weekday = !self.weekdays.contains(&true);
        let days = (FIRST_YEAR..=LAST_YEAR).flat_map(|year| {
            (1..=12)
                .map(move |month| (year, month, days_in_month(year, month)))
                .flat_map(|(year, month, length)| {
                    (1..=length).map(move |day| (year, month, day, length))
                })
        });
        let mut weekday = 3; // 1 January 2026 was a Thursday.
        for (year, month, day, length) in days {
            let counted = if self.from_end { length - day + 1 } else { day };
            if contains_value(&self.year, year, false)
                && contains_value(&self.month, month, false)
                && contains_value(&self.day, counted, self.from_end)
                && (every_weekday || self.weekdays.get(weekday) == Some(&true))
            {
                return true;
            }
            weekday = (weekday + 1) % 7;
        }
        false
    }

    fn parse_weekdays<'a>(&mut self, text: &'a str) -> Option<&'a str> {
        let mut rest = text;
        let mut from: Option<usize> = None;
        let mut first = true;
        loop {
            let word = rest.trim_start_matches(|c: char| c.is_ascii_alphabetic());
            let name = rest.get(..rest.len() - word.len())?.to_ascii_lowercase();
            let is_day = |day: &&str| name == **day || day.get(..3) == Some(&name);
            let Some(day) = DAYS.iter().position(is_day) else {
                return first.then_some(text);
            };
            first = false;
            for on in self.weekdays.get_mut(from.unwrap_or(day)..=day)? {
                *on = true;
            }
            rest = word;
            if let Some(after) = rest.strip_prefix("..").or_else(|| rest.strip_prefix('-')) {
                if from.is_some() {
                    return None;
                }
                (from, rest) = (Some(day), after);
            } else if let Some(after) = rest.strip_prefix(',') {
                (from, rest) = (None, after);
            } else if rest.is_empty() || rest.starts_with(' ') {
                return Some(rest.trim_start());
            } else {
                return None;
            }
            if rest.is_empty() || rest.starts_with(' ') {
                return from.is_none().then(|| rest.trim_start());
            }
        }
    }

    /// Parses an optional date and returns the remaining text.
    fn parse_date<'a>(&mut self, text: &'a str) -> Option<&'a str> {
        if text.is_empty() {
            return Some(text);
        }
        let (first, rest) = parse_component(text, false)?;
        if rest.is_empty() || rest.starts_with(':') {
            return Some(text);
        }
        let (from_end, rest) = parse_separator(rest)?;
        let (second, rest) = parse_component(rest, false)?;
        if rest.is_empty() || rest.starts_with(' ') {
            (self.month, self.day, self.from_end) = (first, second, from_end);
            return Some(rest.trim_start());
        }
        if from_end {
            return None;
        }
        let (from_end, rest) = parse_separator(rest)?;
        let (third, rest) = parse_component(rest, false)?;
        let of_century = |year: u32| match year {
            0..70 => year + 2000,
            70..100 => year + 1900,
            _ => year,
        };
        self.year = first
            .into_iter()
            .map(|part| ValueRange {
                start: of_century(part.start),
                stop: part.stop.map(of_century),
                ..part
            })
            .collect();
        (self.month, self.day, self.from_end) = (second, third, from_end);
        (rest.is_empty() || rest.starts_with(' ')).then(|| rest.trim_start())
    }
}

/// Parses a date separator and returns whether it means counting from the end of the month.
fn parse_separator(text: &str) -> Option<(bool, &str)> {
    text.strip_prefix('~')
        .map(|rest| (true, rest))
        .or_else(|| Some((false, text.strip_prefix('-')?)))
}

fn parse_time(text: &str) -> Option<()> {
    if text.is_empty() {
        return Some(());
    }
    let (hours, rest) = parse_component(text, false)?;
    let (minutes, rest) = parse_component(rest.strip_prefix(':')?, false)?;
    let seconds = match rest {
        "" => ComponentValues::new(),
        rest => match parse_component(rest.strip_prefix(':')?, true)? {
            (seconds, "") => seconds,
            _ => return None,
        },
    };
    let valid = is_valid(&hours, 0, 23, false)
        && is_valid(&minutes, 0, 59, false)
        && is_valid(&seconds, 0, 59, false);
    valid.then_some(())
}

/// Parses a component's values. Fractions are only allowed for seconds, and are truncated.
fn parse_component(text: &str, fractions: bool) -> Option<(ComponentValues, &str)> {
    if let Some(rest) = text.strip_prefix('*') {
        return Some((ComponentValues::new(), rest));
    }
    let (mut parts, mut rest) = (ComponentValues::new(), text);
    loop {
        let (start, mut after) = parse_number(rest, fractions)?;
        let (mut stop, mut step) = (None, None);
        if let Some(range) = after.strip_prefix("..") {
            let (end, behind) = parse_number(range, fractions)?;
            (stop, after) = (Some(end), behind);
        }
        if let Some(repeated) = after.strip_prefix('/') {
            let (every, behind) = parse_number(repeated, fractions)?;
            (step, after) = (Some(every), behind);
            // Sub-second steps are truncated to zero, so only seconds may have a zero step.
            if every == 0 && !fractions {
                return None;
            }
        }
        // A range with equal ends is a single value.
        if stop == Some(start) {
            (stop, step) = (None, None);
        }
        parts.push(ValueRange { start, stop, step });
        match after.strip_prefix(',') {
            Some(next) => rest = next,
            None => return Some((parts, after)),
        }
    }
}

fn parse_number(text: &str, fractions: bool) -> Option<(u32, &str)> {
    let rest = text.trim_start_matches(|c: char| c.is_ascii_digit());
    let value = text.get(..text.len() - rest.len())?.parse().ok()?;
    match rest.strip_prefix('.') {
        Some(fraction) if fractions && !fraction.starts_with('.') => {
            let after = fraction.trim_start_matches(|c: char| c.is_ascii_digit());
            Some((value, after))
        }
        _ => Some((value, rest)),
    }
}

/// Whether all values are in range and every step reaches at least one more value.
fn is_valid(chain: &ComponentValues, from: u32, to: u32, from_end: bool) -> bool {
    chain.iter().all(|part| {
        let range = from..=to;
        let step = part.step.or(part.stop.map(|_| 1)).unwrap_or(0);
        let stop = part.stop.unwrap_or(if from_end { from } else { to });
        let reaches = if from_end {
            part.start >= stop + step
        } else {
            part.start + step <= stop
        };
        range.contains(&part.start) && range.contains(&stop) && step <= to - from && reaches
    })
}

fn contains_value(chain: &ComponentValues, value: u32, from_end: bool) -> bool {
    chain.is_empty()
        || chain.iter().any(|part| {
            let step = part.step.or(part.stop.map(|_| 1));
            let (behind, stop) = if from_end {
                (part.start.checked_sub(value), part.stop.unwrap_or(1))
            } else {
                (value.checked_sub(part.start), part.stop.unwrap_or(u32::MAX))
            };
            let within = if from_end {
                value >= stop
            } else {
                value <= stop
            };
            behind.is_some_and(|behind| match step {
                None => behind == 0,
                Some(step) => within && behind.is_multiple_of(step.max(1)),
            })
        })
}

fn days_in_month(year: u32, month: u32) -> u32 {
    let leap = year.is_multiple_of(4) && (!year.is_multiple_of(100) || year.is_multiple_of(400));
    match month {
        2 if leap => 29,
        2 => 28,
        4 | 6 | 9 | 11 => 30,
        _ => 31,
    }
}

/// Whether a word looks like a time zone, such as `Europe/Prague` or `CET`.
fn is_zone(word: &str) -> bool {
    let plain = |c: char| c.is_ascii_alphanumeric() || matches!(c, '/' | '_' | '-' | '+');
    let upper = word.len() >= 3 && word.chars().all(|c| c.is_ascii_uppercase());
    let place = word.contains('/') && word.starts_with(|c: char| c.is_ascii_uppercase());
    upper || place && word.chars().all(plain)
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    /// The expected results are from `systemd-analyze calendar` (systemd 257), run at the end of
    /// 2026.
    #[test]
    fn parsing_matches_systemd() {
        let kind = |text: &str| match CalendarSpec::parse(text) {
            None => "bad",
            Some(calendar) if calendar.matches_future_day() => "comes",
            Some(_) => "never",
        };
        for line in include_str!("calendar.txt").lines() {
            let (expected, text) = line.split_once(' ').unwrap();
            assert_eq!(kind(text), expected, "{text:?}");
        }
        let zone = CalendarSpec::parse("daily Europe/Prague").unwrap();
        assert_eq!(zone.zone(), Some("Europe/Prague"));
    }

    proptest! {
        #[test]
        fn parsing_never_panics(text in "[0-9*/.,:~ @a-dmonMT-]{0,24}") {
            let _ = CalendarSpec::parse(&text).map(|calendar| calendar.matches_future_day());
        }
    }
}
