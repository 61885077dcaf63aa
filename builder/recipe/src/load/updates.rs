//! Reads `[updates]`.

use super::disabled_section::DisabledSection;
use crate::checker::{Located, Reported, Table, error_at};
use crate::keys::updates as keys;
use crate::resolved::{RestartHook, UpdateSettings};
use crate::values::{CheckCommand, ReleaseKey};
use imgbuild_base::ClusterName;

/// Returns the automatic update settings (`None` if disabled) and the checks that must pass before
/// a node keeps a new system, however it was installed.
pub(super) fn read(
    table: &Table<'_>,
    cluster: Option<&ClusterName>,
) -> Result<(Option<UpdateSettings>, Vec<CheckCommand>), Reported> {
    let url = table.get_optional(&keys::URL);
    let key = table.get_optional(&keys::KEY);
    let window = table.get(&keys::WINDOW);
    let checks = table.get_list(&keys::CHECKS);
    let cosigners = table.get_list(&keys::COSIGNERS);
    let release = table.get_optional(&keys::FOLLOWED);
    let (url, key, window, checks) = (url?, key?, window?, checks?);
    let (cosigners, release) = (cosigners?, release?.map(|release| release.value));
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
        cosigners: check_cosigners(table, &key.value, cosigners)?,
        key: key.value,
        release: release.filter(|release| Some(release) != cluster),
        window: window.value,
        checks: checks.clone(),
    };
    Ok((Some(updates), checks))
}

/// A repeated key would look like a second builder, and be none.
fn check_cosigners(
    table: &Table<'_>,
    first: &ReleaseKey,
    cosigners: Vec<Located<ReleaseKey>>,
) -> Result<Vec<ReleaseKey>, Reported> {
    let mut keys = Vec::new();
    for key in cosigners {
        if std::iter::once(first)
            .chain(&keys)
            .any(|known| known.id() == key.value.id())
        {
            let error = error_at(key.span, "this key must sign releases already");
            let help = "each builder needs a key of its own, from `minisign -G`";
            return Err(table.checker().report(error.label("repeated").help(help)));
        }
        keys.push(key.value);
    }
    Ok(keys)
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
