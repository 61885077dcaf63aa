//! FAT timestamps, which cover 1980 to 2107 with 2-second resolution. They have no time zone and
//! are treated as UTC here.

use imgbuild_base::Epoch;
use time::{Date, Month, Time, UtcDateTime};

const FIRST_YEAR: u16 = 1980;
/// The start of that year.
const FIRST_SECOND: u32 = 315_532_800;

/// Converts a timestamp to DOS date and time words. Times before 1980 are clamped to the start of
/// 1980.
pub(super) fn to_dos(epoch: Epoch) -> (u16, u16) {
    let seconds = epoch.seconds_u32().max(FIRST_SECOND);
    let at = UtcDateTime::from_unix_timestamp(seconds.into()).expect("32 bits end in 2106");
    let years = u16::try_from(at.year()).map_or(0, |year| year - FIRST_YEAR);
    let [month, day, hour, minute, second] = [
        at.month().into(),
        at.day(),
        at.hour(),
        at.minute(),
        at.second(),
    ]
    .map(u16::from);
    (
        years << 9 | month << 5 | day,
        hour << 11 | minute << 5 | (second / 2),
    )
}

/// Converts DOS date and time words to a timestamp, clamping out-of-range fields.
pub(super) fn from_dos(date: u16, time: u16) -> Epoch {
    let field = |bits: u16, max: u8| u8::try_from(bits).map_or(max, |value| value.min(max));
    let year = i32::from(FIRST_YEAR + (date >> 9));
    let month = Month::try_from(field(date >> 5 & 15, 12)).unwrap_or(Month::January);
    let day = field(date & 31, month.length(year)).max(1);
    let date = Date::from_calendar_date(year, month, day).expect("the day is in the month");
    let time = Time::from_hms(
        field(time >> 11, 23),
        field(time >> 5 & 63, 59),
        field(time & 31, 29) * 2,
    );
    let seconds = UtcDateTime::new(date, time.expect("the fields are clamped")).unix_timestamp();
    Epoch::from_u32(u32::try_from(seconds).unwrap_or(u32::MAX))
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn converts_known_dates() {
        // 2024-02-29T23:59:58Z
        let (date, time) = to_dos(Epoch::from_u32(1_709_251_198));
        assert_eq!((date >> 9, date >> 5 & 15, date & 31), (44, 2, 29));
        assert_eq!((time >> 11, time >> 5 & 63, time & 31), (23, 59, 29));
        assert_eq!(to_dos(Epoch::ZERO), (0x21, 0));
    }

    proptest! {
        #[test]
        fn timestamps_round_trip(seconds in 315_532_800_u32..) {
            let (date, time) = to_dos(Epoch::from_u32(seconds));
            prop_assert_eq!(from_dos(date, time), Epoch::from_u32(seconds & !1));
        }

        #[test]
        fn any_date_and_time_words_decode(date: u16, time: u16) {
            prop_assert!(from_dos(date, time).seconds() >= 315_532_800);
        }
    }
}
