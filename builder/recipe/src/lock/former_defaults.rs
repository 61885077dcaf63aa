//! The defaults of released versions.
//!
//! **A key that the recipe omits has the default that applied when its lock was created.** Defaults
//! can improve over time, but an already locked recipe keeps building the same images until
//! `imgbuild lock` adopts the current ones. A value that the recipe once set is not a default.
//!
//! To change the default of a key that affects what a lock pins:
//! 1. Add a row to [`FORMER`] with the key's previous default or, for a new key, the value that
//!    matches the previous behavior.
//! 2. Make sure that [`crate::LockInputs`] records the key through [`lock_entry`], which omits the
//!    value in that row.
//! 3. Change the default in `keys/`, and raise the current value of [`DEFAULTS_KEY`]. Locks with a
//!    lower one must then get the new row's value.
//!
//! A key that affects nothing that a lock pins needs only a row in [`SETTINGS`]. Locks record its
//! default rather than its value, so a recipe can set, change or omit it without a new lock.

use crate::lock::validity::{DEFAULT_CA_DAYS, DEFAULT_LEAF_DAYS};
use crate::resolved::{Board, CONSOLE_KEY, Edition, SCREEN_ONLY};

/// A key whose default has changed or will change.
pub(crate) struct FormerDefault {
    /// The dotted key. Nodes may also set it in their section of the same name.
    pub(crate) key: &'static str,
    /// The value implied by a lock that omits the key, in lock notation: `yes`, `no`, a number or
    /// a string.
    pub(crate) value: fn(Board) -> &'static str,
    /// Whether locks record the key once if any node has it, rather than per node.
    pub(crate) of_any_node: bool,
}

/// The authoritative list of keys with former defaults.
pub(crate) static FORMER: [FormerDefault; 5] = [
    FormerDefault::new(Edition::KEY, |_| "1"),
    FormerDefault::new("image.essential", |_| "no"),
    FormerDefault::new("image.kernel", |board| match board {
        Board::Vm => "cloud",
        Board::RaspberryPi => "generic",
    }),
    FormerDefault::new("image.kernel_modules", |_| "needed"),
    FormerDefault {
        of_any_node: true,
        ..FormerDefault::new("image.firmware", |_| "uefi")
    },
];

/// A key that affects no pinned input, and whose default has changed. Values are in lock notation: a
/// number, or a string without quotes.
pub(crate) struct LockedSetting {
    /// The dotted key.
    pub(crate) key: &'static str,
    /// The default implied by a lock that omits the key.
    pub(crate) former: fn(Board) -> &'static str,
    /// The default in `keys/`.
    pub(crate) current: fn(Board) -> &'static str,
    pub(crate) on_relock: RelockEffect,
}

/// The effect of `imgbuild lock` on the default in an existing lock.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum RelockEffect {
    Keep,
    Update,
}

/// The default lifetime of /srv in a lock. Recipes have no such key: they override the default with
/// a `[[directory]]`.
pub const SRV_KEY: &str = "directory.srv";
pub(crate) const SRV_PERSISTS: &str = "persistent";

/// Marks a lock whose defaults are newer than those in [`FORMER`]. Recipes have no such key.
pub(crate) const DEFAULTS_KEY: &str = "defaults";
/// Only locks that were first created by 0.3.0 or later have this key, so it implies the first
/// value of [`DEFAULTS_KEY`].
pub(crate) const LEAF_DAYS_KEY: &str = "pki.leaf_days";

pub(crate) static SETTINGS: [LockedSetting; 8] = [
    LockedSetting {
        key: DEFAULTS_KEY,
        former: |_| "0",
        current: |_| "1",
        on_relock: RelockEffect::Update,
    },
    LockedSetting {
        key: CONSOLE_KEY,
        former: |_| "serial",
        current: |_| SCREEN_ONLY,
        on_relock: RelockEffect::Update,
    },
    LockedSetting {
        key: SRV_KEY,
        former: |_| "image",
        current: |_| SRV_PERSISTS,
        on_relock: RelockEffect::Update,
    },
    LockedSetting {
        key: "image.boot_reserve",
        former: |_| "minimal",
        current: |_| "auto",
        on_relock: RelockEffect::Update,
    },
    LockedSetting {
        key: "image.size",
        former: |board| match board {
            Board::Vm => "384M",
            Board::RaspberryPi => "fit",
        },
        current: |board| match board {
            Board::Vm => "1G",
            Board::RaspberryPi => "fit",
        },
        on_relock: RelockEffect::Update,
    },
    // A routine update of packages must not lengthen the life of a cluster's certificates.
    LockedSetting {
        key: LEAF_DAYS_KEY,
        former: |_| "365",
        current: |_| DEFAULT_LEAF_DAYS,
        on_relock: RelockEffect::Keep,
    },
    LockedSetting {
        key: "pki.ca_days",
        former: |_| "3650",
        current: |_| DEFAULT_CA_DAYS,
        on_relock: RelockEffect::Keep,
    },
    LockedSetting {
        key: "pki.authority.days",
        former: |_| "3650",
        current: |_| DEFAULT_CA_DAYS,
        on_relock: RelockEffect::Keep,
    },
];

impl LockedSetting {
    pub(crate) fn find(key: &str) -> Option<&'static Self> {
        SETTINGS.iter().find(|setting| setting.key == key)
    }
}

impl FormerDefault {
    const fn new(key: &'static str, value: fn(Board) -> &'static str) -> Self {
        Self {
            key,
            value,
            of_any_node: false,
        }
    }
}

/// Returns the lock entry for `key` and `value`, or `None` if omitting it implies the same value.
pub(crate) fn lock_entry(key: &str, value: String, board: Board) -> Option<(String, String)> {
    let former = FORMER.iter().find(|former| former.key == key);
    let is_former = former.is_some_and(|former| (former.value)(board) == value);
    (!is_former).then(|| (key.to_owned(), value))
}
