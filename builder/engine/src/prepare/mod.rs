//! Everything that comes before the stages of a build: its warnings, its secret, and git.

mod keys;
mod warnings;

pub(crate) use keys::{BuildKeys, PrivateInputs};
pub(crate) use warnings::{plan_checked, warn_about_access};

use crate::output::gitignore::{PrivateFile, keep_out_of_git};
use crate::project::private::keep_inputs_out_of_git;
use crate::project::request::BuildRequest;

/// Keeps the images, which contain keys, and the recipe's private files out of git.
pub(crate) fn protect_from_git(request: &BuildRequest) {
    keep_out_of_git(PrivateFile::Directory(&request.out), &request.events);
    keep_inputs_out_of_git(&request.project, &request.events);
}
