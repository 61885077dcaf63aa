//! The rules for changing a node layer's files without a reboot.
//!
//! Each node layer contains its own [`LiveRules`], so a deploy also finds those of a file that the
//! recipe no longer has. A path without a rule needs a reboot.

pub(crate) mod record;
mod rules;
mod unit_state;

pub use rules::{LIVE_RULES, LiveRules, PathRule, UnitStates};
pub use unit_state::{UnitKind, UnitState};
