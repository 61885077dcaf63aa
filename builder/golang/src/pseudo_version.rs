//! Pseudo-versions, which Go derives from the commit time for modules without a release.

use imgbuild_base::Epoch;
use time::PrimitiveDateTime;
use time::macros::format_description;

/// Number of hex digits in the commit hash.
const HASH_LEN: usize = 12;

/// Extracts the time from a pseudo-version (Go modules reference, "Pseudo-versions"), such as
/// `v0.0.0-20240826202546-f6391c0de4c7` or `v1.2.4-0.20191109021931-daa7c04131f5`.
pub(crate) fn commit_time(version: &str) -> Option<Epoch> {
    let (before, hash) = version.rsplit_once('-')?;
    let hash = hash.trim_suffix("+incompatible");
    if hash.len() != HASH_LEN || !hash.bytes().all(|byte| byte.is_ascii_hexdigit()) {
        return None;
    }
    let (_, time) = before.rsplit_once(['-', '.'])?;
    let format = format_description!("[year][month][day][hour][minute][second]");
    let time = PrimitiveDateTime::parse(time, format).ok()?.assume_utc();
    let seconds = u64::try_from(time.unix_timestamp()).ok()?;
    Epoch::try_from(seconds).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn extracts_the_time_from_every_form() {
        let seconds = |version| commit_time(version).map(Epoch::seconds);
        for (version, found) in [
            ("v0.0.0-20240826202546-f6391c0de4c7", Some(1_724_703_946)),
            ("v1.2.4-0.20240826202546-f6391c0de4c7", Some(1_724_703_946)),
            (
                "v2.0.0-rc.1.0.20240826202546-f6391c0de4c7",
                Some(1_724_703_946),
            ),
            (
                "v2.0.0-20240826202546-f6391c0de4c7+incompatible",
                Some(1_724_703_946),
            ),
            ("v3.6.16", None),
            ("v1.0.0-rc.1", None),
            ("v0.0.0-20241326202546-f6391c0de4c7", None),
            ("v0.0.0-20240826202546-f6391c0de4c", None),
            ("(devel)", None),
            ("", None),
        ] {
            assert_eq!(seconds(version), found, "{version}");
        }
    }
}
