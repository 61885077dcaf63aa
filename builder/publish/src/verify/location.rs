//! The location of a release.

use super::error::VerifyError;
use imgbuild_fetch::Location;
use std::path::Path;

/// A local directory or a base URL that contains a release.
#[derive(Debug)]
pub(super) struct ReleaseLocation(Location);

impl ReleaseLocation {
    /// Parses a URL or a directory path.
    pub(super) fn parse(text: &str) -> Result<Self, VerifyError> {
        let location = if text.contains("://") {
            text.parse::<Location>()
        } else {
            Location::local(std::path::absolute(text)?)
        };
        Ok(Self(location?))
    }

    pub(super) const fn location(&self) -> &Location {
        &self.0
    }

    /// Returns the path if this is a local directory.
    pub(super) fn directory(&self) -> Option<&Path> {
        self.0.as_path()
    }
}
