//! Reads the local inputs of content layers.

use crate::plan::LocalContent;
use crate::project::Project;
use imgbuild_base::AnyError;

pub(crate) fn read(_project: &Project) -> Result<LocalContent, AnyError> {
    Ok(LocalContent { released: None })
}
