//! Time zone names from tzdata.

use super::{ValueError, serialize_as_text, value_error};
use imgbuild_base::find_closest;
use std::fmt;
use std::str::FromStr;

serialize_as_text!(TimeZone);

/// The areas that Debian's tzdata offers (debconf question `tzdata/Areas`).
const AREAS: [&str; 11] = [
    "Africa",
    "America",
    "Antarctica",
    "Arctic",
    "Asia",
    "Atlantic",
    "Australia",
    "Etc",
    "Europe",
    "Indian",
    "Pacific",
];

/// A time zone, as an area and a location such as `Europe/Berlin`. The location can be checked only
/// once the tzdata package is available.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct TimeZone {
    area: String,
    place: String,
}

impl TimeZone {
    pub fn area(&self) -> &str {
        &self.area
    }

    pub fn place(&self) -> &str {
        &self.place
    }

    /// Whether this is UTC, the default on nodes.
    pub fn is_utc(&self) -> bool {
        (self.area(), self.place()) == ("Etc", "UTC")
    }

    /// Returns the entry of `places` that was probably intended.
    pub fn closest_location<'a>(
        &self,
        places: impl IntoIterator<Item = &'a str>,
    ) -> Option<&'a str> {
        find_closest(&self.place, places, 1 + self.place.len() / 4)
    }
}

impl fmt::Display for TimeZone {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.area, self.place)
    }
}

impl FromStr for TimeZone {
    type Err = ValueError;

    fn from_str(text: &str) -> Result<Self, ValueError> {
        let plain = |byte: u8| byte.is_ascii_alphanumeric() || b"_+-".contains(&byte);
        let part = |part: &str| !part.is_empty() && part.bytes().all(plain);
        let whole = if text == "UTC" { "Etc/UTC" } else { text };
        match whole.split_once('/') {
            Some((area, place)) if AREAS.contains(&area) && place.split('/').all(part) => {
                Ok(Self {
                    area: area.to_owned(),
                    place: place.to_owned(),
                })
            }
            _ => Err(value_error(
                text,
                "a time zone: expected an area and a location, such as \"Europe/Berlin\", or \"UTC\"",
            )),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::values::testing::{bad, good};

    #[test]
    fn time_zone_requires_area_and_location() {
        assert!(good::<TimeZone>(&[
            "Europe/Berlin",
            "America/Argentina/Buenos_Aires",
            "Etc/GMT+5",
        ]));
        assert!(bad::<TimeZone>(&[
            "",
            "CET",
            "Berlin",
            "europe/Berlin",
            "Europe/",
            "Europe/../passwd",
            "Europe/San Marino",
        ]));
        let utc: TimeZone = "UTC".parse().unwrap();
        assert_eq!((utc.to_string().as_str(), utc.is_utc()), ("Etc/UTC", true));
    }

    #[test]
    fn suggests_closest_location() {
        let zone: TimeZone = "Europe/Berlim".parse().unwrap();
        assert_eq!(
            zone.closest_location(["Belgrade", "Berlin", "Paris"]),
            Some("Berlin")
        );
        assert_eq!(zone.closest_location(["Paris"]), None);
    }
}
