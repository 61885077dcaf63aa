//! Reads `[access]` and `[node.access]`.

use crate::checker::{Located, Reported, Table, error_at};
use crate::keys::access as keys;
use crate::keys::words::ConsoleKind;
use crate::resolved::{Access, ConsoleAccess, Ssh};
use crate::values::{PasswordHash, SshKey};

pub(super) fn read(table: &Table<'_>) -> Result<Access, Reported> {
    let keys = table.get_list(&keys::SSH_KEYS);
    let word = table.get(&keys::CONSOLE);
    let hash = table.get_optional(&keys::ROOT_PASSWORD_HASH);
    let deploy = table.get(&keys::DEPLOY);
    table.require_valid_parent()?;
    let (deploy, word, hash) = (deploy?.value, word?, hash?);
    let keys: Vec<SshKey> = keys?.into_iter().map(|key| key.value).collect();
    Ok(Access {
        ssh: (deploy || !keys.is_empty()).then_some(Ssh { keys }),
        deploy,
        console: resolve_console_access(table, word, hash)?,
    })
}

fn resolve_console_access(
    table: &Table<'_>,
    word: Located<ConsoleKind>,
    hash: Option<Located<PasswordHash>>,
) -> Result<ConsoleAccess, Reported> {
    match (word.value, hash) {
        (ConsoleKind::Login, Some(hash)) => Ok(ConsoleAccess::Login {
            root_password: hash.value,
        }),
        (ConsoleKind::Login, None) => {
            let message = format!(
                "`{}` is missing: no one would be able to log in",
                table.key_path(&keys::ROOT_PASSWORD_HASH)
            );
            Err(table.checker().report(
                error_at(word.span, message).label("needs a password").help(
                    "add `root_password_hash = \"...\"` with the output of `mkpasswd` or `openssl \
                     passwd -6`",
                ),
            ))
        }
        (_, Some(hash)) if table.span_of(&keys::ROOT_PASSWORD_HASH).is_some() => {
            let message = format!(
                "`{}` has no effect: nothing prompts for a password",
                table.key_path(&keys::ROOT_PASSWORD_HASH)
            );
            Err(table.checker().report(
                error_at(hash.span, message).label("password not used").help(
                    "add `console = \"login\"` for a login prompt on the console; the ssh server \
                         accepts only keys",
                ),
            ))
        }
        (ConsoleKind::Log, _) => Ok(ConsoleAccess::Log),
        (ConsoleKind::Shell, _) => Ok(ConsoleAccess::Shell),
    }
}
