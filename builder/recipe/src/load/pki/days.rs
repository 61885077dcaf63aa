//! Checks certificate validity periods.

use crate::checker::{KeyDeclaration, Located, Table, error_at};
use crate::resolved::{LeafPki, ServiceAuthority};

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
        "`{}`: a certificate cannot be valid longer than its CA: {} days, but the CA is valid for {most}",
        table.key_path(key),
        days.value,
    );
    table.checker().report(
        error_at(days.span.clone(), message)
            .label(format!("{} > ca_days", key.spec().name))
            .help(format!(
                "lower {} or raise ca_days in [pki]",
                key.spec().name
            )),
    );
}

/// Returns the validity of a client or server certificate. The default is limited to that of an
/// additional CA that signs it.
pub(super) fn leaf_days(
    table: &Table<'_>,
    key: &'static dyn KeyDeclaration,
    given: Option<Located<u32>>,
    leaf: LeafPki,
    authority: Option<&ServiceAuthority>,
) -> u32 {
    let most = authority.map_or(u32::MAX, |authority| authority.leaf.days);
    let Some(days) = given else {
        return leaf.days.min(most);
    };
    if days.value > most {
        let message = format!(
            "`{}`: a certificate cannot be valid longer than its CA: {} days, but the CA is valid for {most}",
            table.key_path(key),
            days.value,
        );
        table.checker().report(
            error_at(days.span, message)
                .label("too long")
                .help("lower it, or raise `days` in the [[pki.authority]]"),
        );
    }
    days.value
}
