//! Reads `[admin]`.

use super::files::{read_content, report_missing_content};
use crate::checker::{Located, Reported, Table};
use crate::keys::admin as keys;
use crate::keys::texts::BundlePath;
use crate::resolved::AdminFile;

pub(super) fn read(table: &Table<'_>) -> Result<Vec<AdminFile>, Reported> {
    let mut seen: Vec<Located<BundlePath>> = Vec::new();
    let mut read_one = |table: &Table<'_>| {
        let (path, content) = (table.get(&keys::PATH), read_content(table));
        let content =
            content.and_then(|content| content.ok_or_else(|| report_missing_content(table)));
        let path = path?;
        if let Some(first) = seen.iter().find(|first| first.value.0 == path.value.0) {
            let message = format!("`admin.file.path`: {} is defined twice", path.value.0);
            let help = "remove one of them";
            return Err(table.report_duplicate(message, path.span, first.span.clone(), help));
        }
        seen.push(path.clone());
        Ok(AdminFile {
            path: path.value.0,
            content: content?.value,
        })
    };
    let files: Vec<_> = (table.sections(&keys::FILE)?.iter())
        .map(&mut read_one)
        .collect();
    files.into_iter().collect()
}
