//! Parses Release file dates in the formats that apt accepts (`RFC1123StrToTime` in
//! apt-pkg/contrib/strutl.cc).

use imgbuild_base::Epoch;
use time::PrimitiveDateTime;
use time::macros::format_description;

/// Parses the three forms of RFC 9110, section 5.6.7. Only UTC is allowed, in any spelling.
pub(super) fn parse_http_date(text: &str) -> Option<Epoch> {
    let words: Vec<&str> = text.split_whitespace().collect();
    // The weekday is redundant, and some tools get it wrong.
    let date = match words[..] {
        [weekday, day, month, year, time, zone] if weekday.ends_with(',') && is_utc(zone) => {
            format!("{day} {month} {year} {time}")
        }
        // C's asctime, which openSUSE's build service writes for Kubernetes and others.
        [weekday, month, day, time, year] if weekday.len() == 3 => {
            format!("{day} {month} {year} {time}")
        }
        // RFC 850. apt treats the year as an offset from 1900.
        [weekday, date, time, zone] if weekday.ends_with(',') && is_utc(zone) => {
            let (day_and_month, year) = date.rsplit_once('-')?;
            let year = 1900 + u32::from(year.parse::<u16>().ok()?);
            format!("{} {year} {time}", day_and_month.replace('-', " "))
        }
        _ => return None,
    };
    let format = format_description!(
        "[day padding:none] [month repr:short case_sensitive:false] [year] \
         [hour padding:none]:[minute padding:none]:[second padding:none]"
    );
    let time = PrimitiveDateTime::parse(&date, format).ok()?.assume_utc();
    Epoch::try_from(u64::try_from(time.unix_timestamp()).ok()?).ok()
}

fn is_utc(zone: &str) -> bool {
    matches!(zone, "UTC" | "GMT" | "Z") || zone.parse() == Ok(0_i32)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_the_formats_apt_accepts() {
        for text in [
            "Sun, 06 Nov 1994 08:49:37 UTC",
            "Sun,  6 Nov 1994  8:49:37 GMT",
            "Mon, 6 nov 1994 08:49:37 Z",
            "Sun, 06 Nov 1994 08:49:37 +0000",
            "Sun, 06 Nov 1994 08:49:37 -0000",
            "Sun Nov  6 08:49:37 1994",
            "Sunday, 06-Nov-94 08:49:37 GMT",
        ] {
            assert_eq!(
                parse_http_date(text),
                Some(Epoch::from_u32(784_111_777)),
                "{text}"
            );
        }
    }

    #[test]
    fn rejects_other_time_zones_and_formats() {
        for text in [
            "",
            "Sun, 06 Nov 1994 08:49:37 +0100",
            "Sun, 06 Nov 1994 08:49:37 CET",
            "Sun, 06 Nov 1994 08:49:37",
            "Sun, 31 Nov 1994 08:49:37 UTC",
            "1994-11-06T08:49:37Z",
        ] {
            assert_eq!(parse_http_date(text), None, "{text}");
        }
    }
}
