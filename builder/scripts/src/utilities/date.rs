//! date(1), with a fixed current time and always in UTC.

use super::options::{OptionGrammar, ParsedOptions, Takes};
use crate::{CommandStatus, InterpretError, Invocation};
use imgbuild_base::{DAY, Epoch};
use time::{Date, Month, UtcDateTime};

const MONTHS: [&str; 12] = [
    "January",
    "February",
    "March",
    "April",
    "May",
    "June",
    "July",
    "August",
    "September",
    "October",
    "November",
    "December",
];

/// Formats and prints the build time, or the time given by `-d`.
pub(super) fn date(call: &mut Invocation<'_>) -> Result<CommandStatus, InterpretError> {
    const GRAMMAR: OptionGrammar = OptionGrammar {
        short: "d:I::r:Ru",
        long: &[
            ("date", 'd', Takes::Value),
            ("iso-8601", 'I', Takes::Maybe),
            ("reference", 'r', Takes::Value),
            ("rfc-2822", 'R', Takes::Nothing),
            ("rfc-email", 'R', Takes::Nothing),
            ("universal", 'u', Takes::Nothing),
            ("utc", 'u', Takes::Nothing),
        ],
        anywhere: true,
    };
    let options = ParsedOptions::read(call, &GRAMMAR)?;
    let mut time = call.world.now;
    if let Some(file) = options.value('r') {
        let path = call.process.absolute(file);
        match call.world.files.stat(&path, crate::Follow::Yes) {
            Ok(entry) => time = entry.meta.mtime,
            Err(error) => {
                call.complain(format!("{file}: {error}"))?;
                return Ok(CommandStatus::FAILURE);
            }
        }
    }
    if let Some(text) = options.value('d') {
        time = match parse_date(text, call.world.now) {
            Some(time) => time,
            None => return Err(call.unknown_argument(text)),
        };
    }
    let format = match options.operands.first().map(|word| word.strip_prefix('+')) {
        Some(Some(format)) => format,
        Some(None) => {
            return Err(call.impossible("the clock cannot be set while an image is built"));
        }
        None if options.has("R") => "%a, %d %b %Y %H:%M:%S %z",
        None if options.value('3') == Some("date") => "%F",
        None if options.value('3') == Some("seconds") => "%F %H:%M:%S+00:00",
        None if options.has("3") => return Err(call.unknown_argument("--rfc-3339")),
        None if options.has("I") => match options.value('I') {
            Some("s" | "seconds") => "%Y-%m-%dT%H:%M:%S+00:00",
            _ => "%F",
        },
        None => "%a %b %e %H:%M:%S %Z %Y",
    };
    let text = format_time(time, format).ok_or_else(|| call.unknown_argument(format))?;
    call.print(&format!("{text}\n"))?;
    call.world.printed_time = Some(text);
    Ok(CommandStatus::SUCCESS)
}

/// Formats a time like strftime(3) in the C locale and UTC. Returns `None` for an unsupported
/// conversion.
pub(super) fn format_time(time: Epoch, format: &str) -> Option<String> {
    let at = UtcDateTime::from_unix_timestamp(time.seconds_u32().into()).ok()?;
    let (year, weekday) = (at.year(), at.weekday());
    let mut text = String::new();
    let mut chars = format.chars();
    while let Some(char) = chars.next() {
        if char != '%' {
            text.push(char);
            continue;
        }
        let mut letter = chars.next()?;
        let unpadded = letter == '-';
        if unpadded {
            letter = chars.next()?;
        }
        let twelve = match at.hour() % 12 {
            0 => 12,
            hour => hour,
        };
        let two = |number: u8| {
            if unpadded {
                number.to_string()
            } else {
                format!("{number:02}")
            }
        };
        text.push_str(&match letter {
            'Y' => year.to_string(),
            'C' => two(u8::try_from(year / 100).ok()?),
            'y' => two(u8::try_from(year % 100).ok()?),
            'm' => two(at.month().into()),
            'd' => two(at.day()),
            'e' if unpadded => at.day().to_string(),
            'e' => format!("{:2}", at.day()),
            'H' => two(at.hour()),
            'I' => two(twelve),
            'M' => two(at.minute()),
            'S' => two(at.second()),
            'N' => "000000000".to_owned(),
            'p' => if at.hour() < 12 { "AM" } else { "PM" }.to_owned(),
            'j' => format!("{:03}", at.ordinal()),
            'u' => weekday.number_from_monday().to_string(),
            'w' => weekday.number_days_from_sunday().to_string(),
            'A' => weekday.to_string(),
            'a' => format!("{weekday:.3}"),
            'B' => at.month().to_string(),
            'b' | 'h' => format!("{:.3}", at.month()),
            's' => time.seconds().to_string(),
            'Z' => "UTC".to_owned(),
            'z' => "+0000".to_owned(),
            'F' => format_time(time, "%Y-%m-%d")?,
            'T' => format_time(time, "%H:%M:%S")?,
            'R' => format_time(time, "%H:%M")?,
            'D' => format_time(time, "%m/%d/%y")?,
            'c' => format_time(time, "%a %b %e %H:%M:%S %Y")?,
            'n' => "\n".to_owned(),
            't' => "\t".to_owned(),
            '%' => "%".to_owned(),
            _ => return None,
        });
    }
    Some(text)
}

/// Parses the `-d` forms that scripts use: `@SECONDS`, `now` and `YYYY-MM-DD [HH:MM[:SS]] [UTC]`.
pub(super) fn parse_date(text: &str, now: Epoch) -> Option<Epoch> {
    let text = text.trim();
    if matches!(text, "now" | "today" | "") {
        return Some(now);
    }
    if let Some(seconds) = text.strip_prefix('@') {
        return Epoch::try_from(seconds.parse::<u64>().ok()?).ok();
    }
    if let Some(time) = parse_default_format(text) {
        return Some(time);
    }
    let text = text.trim_end_matches('Z').trim_end_matches(" UTC");
    let (date, time) = text.split_once(['T', ' ']).unwrap_or((text, "00:00:00"));
    let mut date = date.split('-').map(|part| part.parse::<u64>().ok());
    let (year, month, day) = (date.next()??, date.next()??, date.next()??);
    let mut time = time.split(':').map(|part| part.parse::<u64>().ok());
    let (hour, minute) = (time.next()??, time.next()??);
    let second = time.next().unwrap_or(Some(0))?;
    epoch_from_fields([year, month, day, hour, minute, second])
}

/// Parses date's default output format, such as `Sat Dec  6 05:46:40 UTC 2025`.
fn parse_default_format(text: &str) -> Option<Epoch> {
    let words: Vec<&str> = text.split_whitespace().collect();
    let &[_, month, day, time, "UTC", year] = words.as_slice() else {
        return None;
    };
    let month = MONTHS.iter().position(|name| name.starts_with(month))? + 1;
    parse_date(&format!("{year}-{month}-{day} {time}"), Epoch::ZERO)
}

/// Parses the argument of `touch -t`. Only the full `CCYYMMDDhhmm[.ss]` form is supported.
pub(super) fn parse_touch_timestamp(text: &str) -> Option<Epoch> {
    let (main, second) = match text.split_once('.') {
        Some((main, second)) => (main, second.parse().ok()?),
        None => (text, 0),
    };
    if main.len() != 12 || !main.chars().all(|char| char.is_ascii_digit()) {
        return None;
    }
    let part = |from: usize, to: usize| main[from..to].parse::<u64>().ok();
    epoch_from_fields([
        part(0, 4)?,
        part(4, 6)?,
        part(6, 8)?,
        part(8, 10)?,
        part(10, 12)?,
        second,
    ])
}

fn epoch_from_fields([year, month, day, hour, minute, second]: [u64; 6]) -> Option<Epoch> {
    let valid = (1970..2107).contains(&year)
        && (1..=12).contains(&month)
        && (1..=31).contains(&day)
        && hour < 24
        && minute < 60
        && second < 61;
    if !valid {
        return None;
    }
    let month = Month::try_from(u8::try_from(month).ok()?).ok()?;
    let first = Date::from_calendar_date(year.try_into().ok()?, month, 1).ok()?;
    let first = u64::try_from(first.midnight().as_utc().unix_timestamp()).ok()?;
    Epoch::try_from(first + (day - 1) * DAY + hour * 3600 + minute * 60 + second).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn formats_and_parses_dates() {
        let time = Epoch::from_u32(1_709_210_096);
        assert_eq!(
            format_time(time, "%F %T %a %j %u").unwrap(),
            "2024-02-29 12:34:56 Thu 060 4"
        );
        assert_eq!(
            format_time(Epoch::ZERO, "%c").unwrap(),
            "Thu Jan  1 00:00:00 1970"
        );
        for text in [
            "1970-01-01",
            "2000-02-29 01:02:03",
            "2024-12-31T23:59:59Z",
            "@5",
            "Sat Dec  6 05:46:40 UTC 2025",
        ] {
            let time = parse_date(text, Epoch::ZERO).unwrap();
            let again = format_time(time, "%Y-%m-%d %H:%M:%S").unwrap();
            assert_eq!(parse_date(&again, Epoch::ZERO), Some(time), "{text}");
        }
        assert_eq!(parse_date("next week", Epoch::ZERO), None);
        assert_eq!(parse_touch_timestamp("202402291234.56"), Some(time));
    }
}
