use crate::length::Length;
use crate::location::Location;
use imgbuild_base::Digest;

/// A file to fetch.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FetchItem {
    /// Human-readable description, such as "libc6 2.41-12 (arm64)".
    pub what: String,
    /// Locations to try, in order.
    pub candidates: Vec<Location>,
    /// Expected SHA-256.
    pub digest: Digest,
    /// Expected length. A longer body is aborted immediately.
    pub length: Length,
}
