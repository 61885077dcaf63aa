//! The admin bundle in the output directory.

use crate::output::ADMIN;
use crate::output::gitignore::{PrivateFile, keep_out_of_git};
use crate::output::{OutDir, make_private_dir};
use crate::project::epoch::BuildTimes;
use crate::project::release_dirs;
use crate::project::request::BuildRequest;
use imgbuild_base::{AnyError, Epoch, Kind, Tree, input};
use imgbuild_pki::{BACKDATED_SECONDS, Certificate, ClusterSecret};
use std::path::Path;

/// Writes the admin bundle to the output directory. Returns the paths of new or changed files,
/// since other machines may hold copies of them.
pub fn renew_admin(
    request: &BuildRequest,
    secret: &ClusterSecret,
) -> Result<Vec<String>, AnyError> {
    let admin = request
        .composer(secret)?
        .with_secret_files(request.secret_files()?)
        .admin_bundle()?;
    release_dirs::warn(&request.project, &request.out, &request.events);
    if !request.out.exists() {
        make_private_dir(&request.out)?;
        keep_out_of_git(PrivateFile::Directory(&request.out), &request.events);
    }
    let out = OutDir::open(&request.out, &request.events)?;
    let (_, new) = compare_files(&admin, &out.path().join(ADMIN));
    out.put_tree(ADMIN, &admin)?;
    Ok(new)
}

/// Returns the paths in the output directory's admin bundle that [`renew_admin`] would change only
/// by giving certificates new dates, if at all.
pub fn find_reissued_files(
    request: &BuildRequest,
    secret: &ClusterSecret,
) -> Result<Vec<String>, AnyError> {
    let dir = request.out.join(ADMIN);
    let Some(certificates) = read_issue_time(&dir.join("client.crt")) else {
        return Ok(Vec::new());
    };
    let times = BuildTimes {
        certificates,
        ..request.times
    };
    // A new external CA cannot sign for that time.
    let Ok(composer) = request.composer_at(secret, times) else {
        return Ok(Vec::new());
    };
    let admin = composer
        .with_secret_files(request.secret_files()?)
        .admin_bundle();
    Ok(admin.map_or_else(|_| Vec::new(), |admin| compare_files(&admin, &dir).0))
}

fn read_issue_time(certificate: &Path) -> Option<Epoch> {
    let chain = Certificate::parse_all(&input::read_to_string(certificate).ok()?).ok()?;
    let start = chain.first()?.validity().not_before();
    Epoch::try_from(start.seconds() + BACKDATED_SECONDS).ok()
}

/// Returns the paths of the tree's files that `dir` has with the same content, and of the others.
fn compare_files(tree: &Tree, dir: &Path) -> (Vec<String>, Vec<String>) {
    let (mut same, mut different) = (Vec::new(), Vec::new());
    for (path, entry) in tree.iter() {
        let Kind::File(body) = &entry.kind else {
            continue;
        };
        if input::read(dir.join(path.as_str())).is_ok_and(|it| it == body.bytes().as_ref()) {
            same.push(path.to_string());
        } else {
            different.push(path.to_string());
        }
    }
    (same, different)
}
