//! Reads `[access]` and `[node.access]`.

use crate::checker::{Located, Reported, Table, error_at};
use crate::keys::access as keys;
use crate::keys::words::ConsoleKind;
use crate::resolved::{Access, ConsoleAccess, Ssh};
use crate::values::{PasswordHash, SshKey};

pub(super) fn read(table: &Table<'_>) -> Result<Access, Reported> {
    read_node(table, Ok(&Access::default()))
}

/// Reads a node's access settings, falling back to the cluster's.
pub(super) fn read_node(
    table: &Table<'_>,
    cluster: Result<&Access, Reported>,
) -> Result<Access, Reported> {
    let keys = table.get_optional(&keys::SSH_KEYS);
    let word = table.get_optional(&keys::CONSOLE);
    let hash = table.get_optional(&keys::ROOT_PASSWORD_HASH);
    let deploy = table.get_optional(&keys::DEPLOY);
    let cluster = cluster?;
    let deploy = deploy?.map_or(cluster.deploy, |found| found.value);
    let (word, hash) = (word?, hash?);
    let keys: Vec<SshKey> = match keys? {
        None => cluster
            .ssh
            .iter()
            .flat_map(|ssh| ssh.keys.clone())
            .collect(),
        Some(found) => found.value.into_iter().map(|key| key.value).collect(),
    };
    Ok(Access {
        ssh: (deploy || !keys.is_empty()).then_some(Ssh { keys }),
        deploy,
        console: resolve_console_access(table, word, hash, &cluster.console)?,
    })
}

fn resolve_console_access(
    table: &Table<'_>,
    word: Option<Located<ConsoleKind>>,
    hash: Option<Located<PasswordHash>>,
    cluster: &ConsoleAccess,
) -> Result<ConsoleAccess, Reported> {
    let wanted = match (&word, cluster) {
        (Some(word), _) => word.value,
        (None, ConsoleAccess::Log) => ConsoleKind::Log,
        (None, ConsoleAccess::Shell) => ConsoleKind::Shell,
        (None, ConsoleAccess::Login { .. }) => ConsoleKind::Login,
    };
    match (wanted, hash, cluster) {
        (ConsoleKind::Login, Some(hash), _) => Ok(ConsoleAccess::Login {
            root_password: hash.value,
        }),
        (ConsoleKind::Login, None, ConsoleAccess::Login { root_password }) => {
            Ok(ConsoleAccess::Login {
                root_password: root_password.clone(),
            })
        }
        (ConsoleKind::Login, None, _) => {
            let span = word.map_or(table.span(), |word| word.span);
            let message = format!(
                "`{}` is missing: no one would be able to log in",
                table.key_path(&keys::ROOT_PASSWORD_HASH)
            );
            Err(table
                .checker()
                .report(error_at(span, message).label("needs a password").help(
                    "add `root_password_hash = \"...\"` with the output of `mkpasswd` or `openssl \
                     passwd -6`",
                )))
        }
        (_, Some(hash), _) => {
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
        (ConsoleKind::Log, None, _) => Ok(ConsoleAccess::Log),
        (ConsoleKind::Shell, None, _) => Ok(ConsoleAccess::Shell),
    }
}
