//! A user's additions to the account, as on Debian: sudo, subordinate IDs and a session.
//!
//! These are defaults. A file of the recipe at the same path takes precedence.

use crate::layer::{LayerTree, Owner};
use crate::lower_layers::LowerLayers;
use crate::{ComposeNodeError, state};
use imgbuild_base::TreePath;
use imgbuild_recipe::resolved::{Account, Node};
use std::fmt::Write as _;

/// `SUB_UID_MIN`, `SUB_UID_COUNT` and `UID_MIN` in login.defs(5).
const FIRST_SUBORDINATE_ID: u64 = 100_000;
const SUBORDINATE_IDS: u64 = 65_536;
const FIRST_UID: u32 = 1000;

const LOCALE: &str = "etc/locale.conf";

const SSHD: &str = include_str!("../../../overlays/node/sshd-pam.conf");
const SSHD_DEPLOY: &str = include_str!("../../../overlays/node/sshd-pam-deploy.conf");
const PAM_DEPLOY: &str = include_str!("../../../overlays/node/pam-deploy");
const PAM_PASSWD: &str = include_str!("../../../overlays/node/pam-passwd");

/// Must run after the recipe's files have been added.
pub(crate) fn add(
    layer: &mut LayerTree,
    node: &Node,
    below: &LowerLayers,
) -> Result<(), ComposeNodeError> {
    let accounts = &node.system.accounts;
    let exists = |path: &str| TreePath::new(path).is_ok_and(|path| below.kind(&path).is_some());
    let mut files: Vec<(&str, u16, String)> = Vec::new();
    if !accounts.is_empty() {
        for path in ["etc/subuid", "etc/subgid"] {
            let existing = below.read_text(path).unwrap_or_default();
            files.push((path, 0o644, with_subordinate_ids(existing, accounts)));
        }
    }
    // pam_env reads this through /etc/default/locale, and logs an error if it is missing.
    let has_locale = exists(LOCALE) || layer.contains(&TreePath::new("etc/default/locale")?);
    if exists("etc/security/pam_env.conf") && !has_locale {
        files.push((LOCALE, 0o644, "LANG=C.UTF-8\n".to_owned()));
    }
    if let Some(rules) = sudo_rules(accounts).filter(|_| exists("etc/sudoers")) {
        // Sorts first, because the last matching rule wins.
        files.push(("etc/sudoers.d/00-imgbuild", 0o440, rules));
    }
    if accounts.iter().any(Account::can_log_in) && exists("etc/pam.d/passwd") {
        files.push(("etc/pam.d/passwd", 0o644, PAM_PASSWD.to_owned()));
    }
    if uses_pam(node, below) && exists("etc/pam.d/sshd") && exists("etc/pam.d/common-session") {
        let mut config = SSHD.to_owned();
        if node.access.deploy {
            config.push_str(SSHD_DEPLOY);
            files.push(("etc/pam.d/sshd-root", 0o644, PAM_DEPLOY.to_owned()));
        }
        // Sorts last, because the first value for a keyword wins.
        files.push(("etc/ssh/sshd_config.d/zz-imgbuild-pam.conf", 0o644, config));
    }
    for (path, mode, text) in files {
        let tree_path = TreePath::new(path)?;
        let is_replaced = node.system.files.iter().any(|file| file.path == tree_path);
        if !is_replaced && !layer.contains(&tree_path) {
            if let Some(dir) = tree_path.parent() {
                state::create_all(layer, &dir, below)?;
            }
            layer.add_file(path, mode, Owner::ROOT, text)?;
        }
    }
    Ok(())
}

/// Whether ssh logins go through PAM: for the recipe's users, and in images with logind's module.
fn uses_pam(node: &Node, below: &LowerLayers) -> bool {
    let has_module = |name: &str| below.entries().any(|(path, _)| path.name() == name);
    let has_keys = |account: &Account| !account.ssh_keys.is_empty();
    node.access.ssh.is_some()
        && (has_module("pam_systemd.so")
            || node.system.accounts.iter().any(has_keys) && has_module("pam_unix.so"))
}

/// Appends a range for each user to subuid(5) or subgid(5). It depends only on the UID, so that
/// containers keep their files when other users come and go.
fn with_subordinate_ids(mut text: String, accounts: &[Account]) -> String {
    for Account { name, uid, .. } in accounts {
        let is_listed = |line: &str| line.split(':').next() == Some(name.as_str());
        if !text.lines().any(is_listed) {
            let index = u64::from(uid.saturating_sub(FIRST_UID));
            let first = FIRST_SUBORDINATE_ID + index * SUBORDINATE_IDS;
            let _ = writeln!(text, "{name}:{first}:{SUBORDINATE_IDS}");
        }
    }
    text
}

/// Returns sudoers(5) rules for the members of `sudo` that have a key but no password to ask for.
fn sudo_rules(accounts: &[Account]) -> Option<String> {
    let rules: String = accounts
        .iter()
        .filter(|account| account.is_sudoer() && account.password.is_none())
        .filter(|account| !account.ssh_keys.is_empty())
        .map(|Account { name, .. }| {
            // Quoted, because a name in capitals would be an alias.
            format!("Defaults:\"{name}\" verifypw=any\n\"{name}\" ALL=(ALL:ALL) NOPASSWD: ALL\n")
        })
        .collect();
    (!rules.is_empty()).then(|| format!("# Members of sudo without a password.\n{rules}"))
}
