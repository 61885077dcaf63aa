//! Reads `[snapshots]`.

use super::disabled_section::DisabledSection;
use super::paths::below_var;
use crate::checker::{KeyDeclaration, Reported, Table, mistake};
use crate::keys::snapshots as keys;
use crate::resolved::{Period, Snapshots, Upload};
use crate::values::KeyGlob;

/// Returns the snapshot settings, or `None` if snapshots are disabled.
pub(super) fn read(table: &Table<'_>) -> Result<Option<Snapshots>, Reported> {
    let every = table.get(&keys::EVERY);
    let keep = table.get(&keys::KEEP);
    let dir = table.get(&keys::DIR);
    let dir = dir.and_then(|dir| below_var(table, &keys::DIR, &dir));
    let upload = upload(table);
    let (every, keep, dir) = (every?.value, keep?.value, dir?.value);
    if every == Period::Never {
        return OFF.check(table).map(|()| None);
    }
    Ok(Some(Snapshots {
        every,
        keep,
        dir,
        upload: upload?,
    }))
}

pub(super) fn restore_without(table: &Table<'_>) -> Result<Option<Vec<KeyGlob>>, Reported> {
    let globs = table.given(&keys::RESTORE_WITHOUT)?;
    Ok(globs.map(|globs| globs.value.into_iter().map(|glob| glob.value).collect()))
}

/// Reads the settings for uploading snapshots to object storage.
fn upload(table: &Table<'_>) -> Result<Option<Upload>, Reported> {
    let url = table.given(&keys::URL);
    let region = table.get(&keys::REGION);
    let credentials = table.given(&keys::CREDENTIALS);
    let path = |key: &'static dyn KeyDeclaration| table.path(key);
    match (url?, credentials?) {
        (None, None) => Ok(None),
        (Some(url), Some(credentials)) => Ok(Some(Upload {
            url: url.value,
            region: region?.value,
            credentials: credentials.value,
        })),
        (Some(url), None) => {
            let message = format!("`{}` is missing", path(&keys::CREDENTIALS));
            let help = "add `credentials = \"s3.credentials\"`, a file with KEY:SECRET next to the \
                 recipe";
            Err(table.checker().report(
                mistake(url.span, message)
                    .label("needs credentials")
                    .help(help),
            ))
        }
        (None, Some(credentials)) => {
            let message = format!("`{}` has no effect", path(&keys::CREDENTIALS));
            let help = format!("set the bucket with `{}`, or remove this", path(&keys::URL));
            Err(table.checker().report(
                mistake(credentials.span, message)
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
