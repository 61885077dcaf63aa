//! etcd's native options (`etcd --help`): the series that support them, their types, and their keys
//! in the configuration file.
//!
//! The [`ALL`] table follows the flag definitions of the [`LATEST_RELEASES`]; Debian
//! trixie's 3.5.16 has the same flags. A test compares it with the help text of the built
//! etcd.

mod option;
mod table;
mod value;

use imgbuild_base::EtcdVersion;
pub use option::{ConfigFileKey, EtcdOption, EtcdSeries, OptionKind, OptionOwner};
pub use table::ALL;
pub(crate) use value::parse_go_duration;
pub use value::{OptionValue, OptionValueError};

/// The newest known release of each series. A series stands for it until a lock pins one.
pub const LATEST_RELEASES: [EtcdVersion; 3] = [
    EtcdVersion::new(3, 5, 37),
    EtcdVersion::new(3, 6, 18),
    EtcdVersion::new(3, 7, 5),
];

/// Looks up an option by name, in any series.
pub fn find(name: &str) -> Option<&'static EtcdOption> {
    ALL.iter().find(|option| option.name == name)
}

/// Returns the options of `series` that a recipe may set in `[etcd.options]`.
pub fn user_settable(series: Option<EtcdSeries>) -> impl Iterator<Item = &'static EtcdOption> {
    ALL.iter().filter(move |option| {
        option.keeper == OptionOwner::Recipe && series.is_none_or(|series| option.is_in(series))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn table_is_sorted_and_unique() {
        let names: Vec<&str> = ALL.iter().map(|option| option.name).collect();
        let mut sorted = names.clone();
        sorted.sort_unstable();
        sorted.dedup();
        assert_eq!(names, sorted);
    }

    #[test]
    fn maps_versions_to_series() {
        let of = |text: &str| EtcdSeries::of(text.parse().unwrap());
        assert_eq!(of("3.5.16"), Some(EtcdSeries::V3_5));
        assert_eq!(of("3.7.0"), Some(EtcdSeries::V3_7));
        assert_eq!(of("3.4.30"), None);
        assert!(!find("feature-gates").unwrap().is_in(EtcdSeries::V3_5));
        assert!(find("listen-gossip-urls").is_none());
    }
}
