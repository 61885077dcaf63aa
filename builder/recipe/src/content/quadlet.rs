//! Checks the files in podman's Quadlet directories.

use super::ContentProblem;
use imgbuild_base::TreePath;
use imgbuild_systemd::Quadlet;

const DIRS: [&str; 2] = ["etc/containers/systemd", "usr/share/containers/systemd"];

/// Accepts other files, because manifests and environment files are often kept next to units.
pub(super) fn check(path: &TreePath, content: &[u8]) -> Result<(), ContentProblem> {
    let of_user = path.as_str().contains("/.config/containers/systemd/");
    if !of_user && !DIRS.iter().any(|dir| path.is_within(dir)) {
        return Ok(());
    }
    let kind = |name: &str| Quadlet::from_extension(name.rsplit('.').next()?);
    let text = String::from_utf8_lossy(content);
    let parent = path.parent().filter(|_| path.name().ends_with(".conf"));
    let extended = parent.and_then(|dir| kind(dir.name().strip_suffix(".d")?));
    match extended.or_else(|| Quadlet::from_file_name(path.name())) {
        Some(quadlet) => Ok(quadlet.check(&text)?),
        None => Ok(()),
    }
}
