//! Reads `[updates]`.

use super::disabled_section::DisabledSection;
use crate::checker::{Located, Reported, Table, error_at};
use crate::keys::updates as keys;
use crate::resolved::{RestartHook, UpdateSettings};
use crate::values::CheckCommand;

/// Returns the automatic update settings (`None` if disabled) and the checks that must pass before
/// a node keeps a new system, however it was installed.
pub(super) fn read(
    table: &Table<'_>,
) -> Result<(Option<UpdateSettings>, Vec<CheckCommand>), Reported> {
    let url = table.get_optional(&keys::URL);
    let key = table.get_optional(&keys::KEY);
    let window = table.get(&keys::WINDOW);
    let checks = table.get_list(&keys::CHECKS);
    let (url, key, window, checks) = (url?, key?, window?, checks?);
    let checks: Vec<CheckCommand> = checks.into_iter().map(|check| check.value).collect();
    let Some(url) = url else {
        return OFF.check(table).map(|()| (None, checks));
    };
    let Some(key) = key else {
        let path = table.key_path(&keys::KEY);
        let message = format!("`{path}` is missing: nodes would install anything from that server");
        let help = "add `key = \"RW...\"`, the second line of minisign.pub; `imgbuild release \
                    --sign-key minisign.key` signs with the matching secret key";
        return Err(table.checker().report(
            error_at(url.span, message)
                .label("needs a signing key")
                .help(help),
        ));
    };
    let updates = UpdateSettings {
        url: url.value,
        key: key.value,
        window: window.value,
        checks: checks.clone(),
    };
    Ok((Some(updates), checks))
}

/// Returns the commands that run before and after any node restarts.
pub(super) fn read_restart_hooks(
    table: &Table<'_>,
) -> Result<(RestartHook, RestartHook), Reported> {
    let before = table.get_list(&keys::BEFORE_RESTART);
    let after = table.get_list(&keys::AFTER_RESTART);
    let empty = RestartHook {
        commands: Vec::new(),
        timeout: table.get(&keys::BEFORE_RESTART_TIMEOUT)?.value,
    };
    Ok((extend_hook(&empty, before?), extend_hook(&empty, after?)))
}

pub(super) fn extend_hook(hook: &RestartHook, commands: Vec<Located<CheckCommand>>) -> RestartHook {
    let mut hook = hook.clone();
    let commands = commands.into_iter().map(|line| line.value);
    hook.commands.extend(commands);
    hook
}

const OFF: DisabledSection = DisabledSection {
    by: &keys::URL,
    why: "updates are off",
    only: "needs updates",
    except: &[
        &keys::CHECKS,
        &keys::BEFORE_RESTART,
        &keys::AFTER_RESTART,
        &keys::BEFORE_RESTART_TIMEOUT,
    ],
    on: "\"https://...\"",
};
