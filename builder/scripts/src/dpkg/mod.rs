//! In-memory dpkg state: packages, diversions, overrides and triggers.

pub(crate) mod diversions;
pub(crate) mod overrides;
pub(crate) mod packages;
pub(crate) mod triggers;
