//! The default validity of certificates, in days.

/// Ten years: nodes cannot renew their certificates, and a cluster stops when they expire.
pub(crate) const DEFAULT_LEAF_DAYS: &str = "3650";
pub(crate) const DEFAULT_CA_DAYS: &str = "7300";
