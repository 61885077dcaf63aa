//! Snapshots taken before risky operations.

use crate::api::EtcdClient;
use crate::diagnosis::Diagnosis;
use crate::snapshot;
use crate::stage::{OperationStage, StageCallback};
use imgbuild_base::AnyError;
use imgbuild_engine::output::gitignore::{PrivateFile, keep_out_of_git};
use imgbuild_engine::output::make_private_dir;
use imgbuild_engine::project::release_dirs;
use imgbuild_engine::project::request::BuildRequest;
use std::path::{Path, PathBuf};

/// Saves a snapshot in the output directory, which is private already. Returns its path and the
/// member it came from.
pub(crate) fn save(
    request: &BuildRequest,
    client: &EtcdClient,
    diagnosis: &Diagnosis,
    name: &str,
    report: StageCallback<'_>,
) -> Result<(PathBuf, String), AnyError> {
    let file = unused_path(output_dir(request)?, name);
    let saved = snapshot::save(client, diagnosis, &file, None, &request.events)?;
    report(OperationStage::Saved(&file, &saved));
    Ok((file, saved.member))
}

/// Returns the output directory, after creating it if necessary.
pub(crate) fn output_dir(request: &BuildRequest) -> Result<&Path, AnyError> {
    let dir = &request.out;
    release_dirs::warn(&request.project, dir, &request.events);
    if !dir.exists() {
        make_private_dir(dir)?;
        keep_out_of_git(PrivateFile::Directory(dir), &request.events);
    }
    Ok(dir)
}

/// Returns `NAME.db`, or `NAME-2.db` and so on if that exists, so that an older snapshot is never
/// reused or overwritten.
pub(crate) fn unused_path(dir: &Path, name: &str) -> PathBuf {
    let numbered = (2..).map(|number: u32| dir.join(format!("{name}-{number}.db")));
    let first = dir.join(format!("{name}.db"));
    std::iter::once(first.clone())
        .chain(numbered)
        .find(|file| !file.exists())
        .unwrap_or(first)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn earlier_backups_are_not_reused() {
        let dir = tempfile::tempdir().unwrap();
        for name in ["before.db", "before-2.db", "before-3.db"] {
            let file = unused_path(dir.path(), "before");
            assert_eq!(file, dir.path().join(name));
            fs_err::write(file, "").unwrap();
        }
    }
}
