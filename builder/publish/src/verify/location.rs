//! The location of a release.

use super::error::VerifyError;
use imgbuild_fetch::Location;
use std::path::Path;

/// A local directory or a base URL that contains a release.
#[derive(Debug)]
pub(crate) struct ReleaseLocation(Location);

impl ReleaseLocation {
    /// Parses a URL or a directory path.
    pub(crate) fn parse(text: &str) -> Result<Self, VerifyError> {
        let location = if text.contains("://") {
            text.parse::<Location>()
        } else {
            Location::local(std::path::absolute(text)?)
        };
        Ok(Self(location?))
    }

    /// Returns the location of one of the release's files.
    pub(crate) fn join(&self, path: &str) -> Result<Location, VerifyError> {
        Ok(self.0.join(path)?)
    }

    /// Returns the path if this is a local directory.
    pub(crate) fn directory(&self) -> Option<&Path> {
        self.0.as_path()
    }
}
