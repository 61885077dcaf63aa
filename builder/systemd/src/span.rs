//! Time spans (systemd.time(7)).

/// The time units that systemd accepts.
const UNITS: [&str; 31] = [
    "seconds", "second", "sec", "s", "minutes", "minute", "min", "months", "month", "M", "msec",
    "ms", "m", "hours", "hour", "hr", "h", "days", "day", "d", "weeks", "week", "w", "years",
    "year", "y", "usec", "us", "µs", "μs", "",
];

/// Whether `text` is a time span such as `5min 20s`, or `infinity`.
pub(crate) fn is_span(text: &str) -> bool {
    let text = text.trim();
    if text == "infinity" {
        return true;
    }
    let mut rest = text.trim_prefix('+');
    if rest.is_empty() {
        return false;
    }
    while !rest.is_empty() {
        let number = rest.trim_start_matches(|c: char| c.is_ascii_digit());
        let digits = rest.len() - number.len();
        let (fraction, after) = match number.strip_prefix('.') {
            Some(fraction) => {
                let after = fraction.trim_start_matches(|c: char| c.is_ascii_digit());
                (fraction.len() - after.len(), after)
            }
            None => (0, number),
        };
        let is_open = number.starts_with('.') && fraction == 0;
        if digits + fraction == 0 || is_open {
            return false;
        }
        let after = after.trim_start();
        let word = after.trim_start_matches(char::is_alphabetic);
        let unit = after.get(..after.len() - word.len()).unwrap_or_default();
        if !UNITS.contains(&unit) {
            return false;
        }
        rest = word.trim_start();
    }
    true
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The expected results are from `systemd-analyze timespan` (systemd 257).
    #[test]
    fn span_parsing_matches_systemd() {
        for good in [
            "5",
            "5 seconds",
            "5minutes",
            "1h 30min",
            "1h30",
            "1.5h",
            ".5s",
            "infinity",
            "+5",
            "5 M",
        ] {
            assert!(is_span(good), "{good}");
        }
        for bad in [
            "",
            "5 minuten",
            "5.",
            "5 hrs",
            "5s,",
            "-5",
            "5 Min",
            "five",
            "5 milliseconds",
        ] {
            assert!(!is_span(bad), "{bad}");
        }
    }
}
