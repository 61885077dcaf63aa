//! Fuzz targets for hand-written text: recipes, units, names and URLs.

use crate::outcome;
use imgbuild_base::{Arch, ByteSize, ClusterName, Digest, Epoch, HostName, NodeName, TreePath};
use imgbuild_fetch::Location;
use imgbuild_formats::fat::Label;
use imgbuild_formats::gpt::Guid;
use imgbuild_formats::{FileName, oci::ImageReference};
use imgbuild_golang::{GoSum, GoVersion};
use imgbuild_recipe::{LockInputs, load};
use imgbuild_systemd::{Install, UnitFile, check};
use std::fmt::{Debug, Display};
use std::path::{Component, Path};
use std::str::{FromStr, from_utf8};

/// Splits `data` at the first `mark`. If there is none, the second half is empty.
pub fn split(data: &[u8], mark: u8) -> (&[u8], &[u8]) {
    match data.iter().position(|byte| *byte == mark) {
        Some(at) => (&data[..at], &data[at + 1..]),
        None => (data, &[]),
    }
}

/// Parses `text` and checks that the value round-trips through `Display`.
pub fn written_and_read<T>(text: &str)
where
    T: FromStr<Err: Display + Debug> + Display + PartialEq + Debug,
{
    let value = text.parse::<T>();
    outcome::note(&value);
    if let Ok(value) = value {
        let again: T = value.to_string().parse().expect("it was just written");
        assert_eq!(again, value);
    }
}

/// Loads a recipe and renders all of its errors.
pub fn recipe(data: &[u8]) {
    let Ok(text) = from_utf8(data) else { return };
    match load(text, "fuzz.toml") {
        Ok(recipe) => {
            outcome::note(&Ok::<_, &str>(()));
            let inputs = LockInputs::of(&recipe);
            assert!(inputs.differences(&inputs).is_empty());
        }
        Err(errors) => {
            for mistake in errors.mistakes() {
                outcome::note(&Err::<(), _>(mistake));
            }
            assert!(!format!("{errors} {errors:?}").is_empty());
        }
    }
}

/// Checks a systemd unit, both as a complete unit and as a drop-in.
pub fn unit(data: &[u8]) {
    let Ok(text) = from_utf8(data) else { return };
    let name = "a.service".parse().expect("a unit's name");
    outcome::note(&check(&name, text, true));
    outcome::note(&check(&name, text, false));
    if let Some(install) = Install::of(&UnitFile::parse(text)) {
        outcome::note(&install.links(name.as_str()));
    }
}

/// Parses a `go.sum` file.
pub fn go_sum(data: &[u8]) {
    let Ok(text) = from_utf8(data) else { return };
    written_and_read::<GoSum>(text);
}

/// Joins a fetch location and a relative path, separated by a newline, and checks that the result
/// stays under the location.
pub fn locations(data: &[u8]) {
    let (base, path) = split(data, b'\n');
    let (Ok(base), Ok(path)) = (from_utf8(base), from_utf8(path)) else {
        return;
    };
    let base = base.parse::<Location>();
    outcome::note(&base);
    let Ok(base) = base else { return };
    let joined = base.join(path);
    outcome::note(&joined);
    let Ok(joined) = joined else { return };
    match (base.as_path(), joined.as_path()) {
        (Some(base), Some(joined)) => {
            let mut below = joined
                .strip_prefix(base)
                .expect("below its base")
                .components();
            assert!(below.all(|part| matches!(part, Component::Normal(_))));
            assert_eq!(joined, base.join(Path::new(path)));
        }
        (None, None) => {
            // Ignore the query, which stays after the path.
            let path = |place: &Location| {
                let text = place.to_string();
                text.split('?').next().unwrap_or_default().to_owned()
            };
            let (base, joined) = (path(&base), path(&joined));
            let below = joined.strip_prefix(base.trim_end_matches('/'));
            let below = below
                .and_then(|below| below.strip_prefix('/'))
                .expect("below its base");
            assert!(
                below
                    .split('/')
                    .all(|part| !matches!(part, "" | "." | ".."))
            );
        }
        _ => panic!("{base} and {joined} are of different kinds"),
    }
}

/// Parses the input as every kind of name and small textual value.
pub fn names(data: &[u8]) {
    let Ok(text) = from_utf8(data) else { return };
    written_and_read::<Arch>(text);
    written_and_read::<ClusterName>(text);
    written_and_read::<Digest>(text);
    written_and_read::<FileName>(text);
    written_and_read::<GoVersion>(text);
    written_and_read::<Guid>(text);
    written_and_read::<HostName>(text);
    written_and_read::<Label>(text);
    written_and_read::<NodeName>(text);
    written_and_read::<ImageReference>(text);
    written_and_read::<TreePath>(text);
    // Sizes are rounded for display, so they do not round-trip.
    outcome::note(&text.parse::<ByteSize>());
    if let Ok(seconds) = text.parse::<u64>() {
        outcome::note(&Epoch::try_from(seconds));
    }
}
