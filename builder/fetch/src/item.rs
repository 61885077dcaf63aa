use crate::length::Length;
use crate::location::Location;
use imgbuild_base::Digest;

/// A file that is wanted.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FetchItem {
    /// What it is, for people: "libc6 2.41-12 (arm64)".
    pub what: String,
    /// Its URLs, tried in this order.
    pub candidates: Vec<Location>,
    /// Its SHA-256.
    pub digest: Digest,
    /// How long it is; a longer body is cut off at once.
    pub length: Length,
}
