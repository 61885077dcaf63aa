//! Checks certificate validity periods.

use crate::checker::{KeyDeclaration, Located, Table, mistake};

/// Reports a validity period longer than the CA's.
pub(super) fn check_days(
    table: &Table<'_>,
    key: &'static dyn KeyDeclaration,
    days: &Located<u32>,
    most: Option<u32>,
) {
    let Some(most) = most.filter(|most| days.value > *most) else {
        return;
    };
    let message = format!(
        "`{}`: a certificate cannot be valid longer than its CA: {} days, but the CA has {most}",
        table.path(key),
        days.value,
    );
    table.checker().report(
        mistake(days.span.clone(), message)
            .label(format!("{} > ca_days", key.spec().name))
            .help(format!(
                "lower {} or raise ca_days in [pki]",
                key.spec().name
            )),
    );
}
