//! Formats durations.

use std::time::Duration;

/// Formats a duration in seconds or minutes, for progress output.
pub(crate) fn format_rounded(time: Duration) -> String {
    match time.as_secs() {
        0..10 => format!("{:.1} s", time.as_secs_f64()),
        seconds @ 10..120 => format!("{seconds} s"),
        seconds => format!("{} min {} s", seconds / 60, seconds % 60),
    }
}

/// Formats a duration with millisecond precision below one second, for comparing short times.
pub(crate) fn format_precise(time: Duration) -> String {
    match time.as_millis() {
        millis @ 0..1000 => format!("{millis} ms"),
        _ => format_rounded(time),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn precise_format_shows_milliseconds() {
        let time = Duration::from_millis(45);
        assert_eq!(
            (format_rounded(time), format_precise(time)),
            ("0.0 s".into(), "45 ms".into())
        );
        assert_eq!(format_precise(Duration::from_millis(1250)), "1.2 s");
        assert_eq!(format_rounded(Duration::from_secs(200)), "3 min 20 s");
    }
}
