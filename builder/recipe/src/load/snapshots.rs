//! Reads `[snapshots]`.

use super::disabled_section::DisabledSection;
use super::paths::check_below_var;
use crate::checker::{KeyDeclaration, Reported, Table, error_at};
use crate::keys::snapshots as keys;
use crate::resolved::{Node, Period, SnapshotUpload, Snapshots, UnitAction};
use crate::values::KeyGlob;

/// Returns the snapshot settings, or `None` if snapshots are disabled.
pub(super) fn read(table: &Table<'_>) -> Result<Option<Snapshots>, Reported> {
    let every = table.get(&keys::EVERY);
    let keep = table.get(&keys::KEEP);
    let dir = table.get(&keys::DIR);
    let dir = dir.and_then(|dir| check_below_var(table, &keys::DIR, &dir));
    let upload = read_upload(table);
    let recipients = table.get_optional(&keys::RECIPIENTS);
    let (every, keep, dir) = (every?.value, keep?.value, dir?.value);
    if every == Period::Never {
        return OFF.check(table).map(|()| None);
    }
    Ok(Some(Snapshots {
        every,
        keep,
        dir,
        upload: upload?,
        recipients: recipients?.map(|file| file.value),
    }))
}

/// Whether the recipe has its own unit with a name that automatic snapshots need, and does not ask for them.
pub(super) fn has_custom_job(table: &Table<'_>, nodes: &[Node]) -> bool {
    let members = nodes.iter().filter(|node| node.member().is_some());
    let mut units = members.flat_map(|node| &node.system.units);
    let is_requested = table
        .present_keys()
        .any(|(key, _)| key.name != keys::RESTORE_WITHOUT.spec.name);
    !is_requested
        && units.any(|unit| {
            matches!(unit.action, UnitAction::Write { replace: false, .. })
                && matches!(
                    unit.name.as_str(),
                    "etcd-snapshot.service" | "etcd-snapshot.timer"
                )
        })
}

pub(super) fn read_restore_without(table: &Table<'_>) -> Result<Option<Vec<KeyGlob>>, Reported> {
    let globs = table.get_optional(&keys::RESTORE_WITHOUT)?;
    Ok(globs.map(|globs| globs.value.into_iter().map(|glob| glob.value).collect()))
}

/// Reads the settings for uploading snapshots to object storage.
fn read_upload(table: &Table<'_>) -> Result<Option<SnapshotUpload>, Reported> {
    let url = table.get_optional(&keys::URL);
    let region = table.get(&keys::REGION);
    let credentials = table.get_optional(&keys::CREDENTIALS);
    let path = |key: &'static dyn KeyDeclaration| table.key_path(key);
    match (url?, credentials?) {
        (None, None) => Ok(None),
        (Some(url), Some(credentials)) => Ok(Some(SnapshotUpload {
            url: url.value,
            region: region?.value,
            credentials: credentials.value,
        })),
        (Some(url), None) => {
            let message = format!("`{}` is missing", path(&keys::CREDENTIALS));
            let help = "add `credentials = \"s3.credentials\"`, a file with KEY:SECRET next to the \
                 recipe";
            Err(table.checker().report(
                error_at(url.span, message)
                    .label("needs credentials")
                    .help(help),
            ))
        }
        (None, Some(credentials)) => {
            let message = format!("`{}` has no effect", path(&keys::CREDENTIALS));
            let help = format!("set the bucket with `{}`, or remove this", path(&keys::URL));
            Err(table.checker().report(
                error_at(credentials.span, message)
                    .label("needs a bucket")
                    .help(help),
            ))
        }
    }
}

const OFF: DisabledSection = DisabledSection {
    by: &keys::EVERY,
    why: "snapshots are off",
    only: "needs snapshots",
    except: &[&keys::RESTORE_WITHOUT],
    on: "\"daily\"",
};
