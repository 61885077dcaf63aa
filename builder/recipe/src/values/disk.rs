//! The identifier of a physical disk.

use super::{ValueError, serialize_as_text, value_error};
use std::str::FromStr;

serialize_as_text!(DiskId);

/// A disk's serial number, WWID or device name.
#[derive(Clone, Debug, PartialEq, Eq, derive_more::Display)]
pub struct DiskId(String);

impl DiskId {
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl FromStr for DiskId {
    type Err = ValueError;

    fn from_str(text: &str) -> Result<Self, ValueError> {
        let is_printable = text.bytes().all(|byte| (b' '..=b'~').contains(&byte));
        if is_printable && text.bytes().any(|byte| byte.is_ascii_alphanumeric()) {
            Ok(Self(text.to_owned()))
        } else {
            Err(value_error(
                text,
                "a disk's serial number, WWID or device name",
            ))
        }
    }
}
