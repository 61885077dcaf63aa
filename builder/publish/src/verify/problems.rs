//! Collects the problems found in a release.

use super::error::VerifyError;

/// A list of problems, one message each.
#[derive(Debug, Default)]
pub(super) struct ProblemList(Vec<String>);

impl ProblemList {
    pub(super) fn add(&mut self, text: impl Into<String>) {
        self.0.push(text.into());
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns an error if rebuilding an intact release produced any differences.
    pub(super) fn into_rebuild_result(self, place: &str, version: &str) -> Result<(), VerifyError> {
        if self.0.is_empty() {
            Ok(())
        } else {
            Err(VerifyError::NotReproduced {
                place: place.to_owned(),
                version: version.to_owned(),
                differences: self.0,
            })
        }
    }

    /// Returns an error if any problem was found in the release at `place`.
    pub(super) fn into_result(self, place: &str) -> Result<(), VerifyError> {
        if self.0.is_empty() {
            Ok(())
        } else {
            Err(VerifyError::Problems {
                place: place.to_owned(),
                problems: self.0,
            })
        }
    }
}
