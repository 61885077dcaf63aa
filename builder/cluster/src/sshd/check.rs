//! Rejects settings with which sshd would not start, or `imgbuild deploy` could not log in.

use super::parse::{SshdSetting, matches_list, matches_pattern};
use crate::ComposeNodeError;

/// Common settings that sshd rejects in a `Match` block.
const ONLY_GLOBAL: [&str; 16] = [
    "AddressFamily",
    "Ciphers",
    "Compression",
    "DebianBanner",
    "HostKey",
    "HostKeyAlgorithms",
    "KexAlgorithms",
    "ListenAddress",
    "MACs",
    "MaxStartups",
    "PermitUserEnvironment",
    "Port",
    "PrintMotd",
    "StrictModes",
    "UseDNS",
    "UsePAM",
];

const ROOT_LOGINS: [&str; 5] = [
    "yes",
    "no",
    "prohibit-password",
    "without-password",
    "forced-commands-only",
];

/// Authentication methods, with the settings that enable them and whether sshd does by default.
const METHODS: [(&str, &[&str], bool); 5] = [
    ("publickey", &["PubkeyAuthentication"], true),
    ("password", &["PasswordAuthentication"], true),
    (
        "keyboard-interactive",
        &[
            "KbdInteractiveAuthentication",
            "ChallengeResponseAuthentication",
        ],
        true,
    ),
    ("hostbased", &["HostbasedAuthentication"], false),
    ("gssapi-with-mic", &["GSSAPIAuthentication"], false),
];

pub(super) fn check_starts(settings: &[SshdSetting]) -> Result<(), ComposeNodeError> {
    for setting in settings {
        if !setting.is_global()
            && ONLY_GLOBAL
                .iter()
                .any(|keyword| setting.has_keyword(keyword))
        {
            return Err(setting.error(
                "is in a Match block, where sshd does not accept it",
                "move it above the first Match line",
            ));
        }
        let value = setting.value().to_ascii_lowercase();
        if setting.has_keyword("PermitRootLogin") && !ROOT_LOGINS.contains(&value.as_str()) {
            return Err(setting.error(
                "is invalid, so sshd would fail to start",
                "use yes, no, prohibit-password or forced-commands-only",
            ));
        }
        if setting.has_keyword("AuthenticationMethods") {
            check_methods(settings, setting)?;
        }
    }
    Ok(())
}

/// Checks that at least one list of an `AuthenticationMethods` has only enabled methods.
fn check_methods(settings: &[SshdSetting], methods: &SshdSetting) -> Result<(), ComposeNodeError> {
    let disabled = |method: &str| {
        let name = method.split(':').next()?;
        let (_, keywords, by_default) = METHODS.iter().find(|known| known.0 == name)?;
        let switches = || {
            let is_switch =
                |setting: &&SshdSetting| keywords.iter().any(|one| setting.has_keyword(one));
            settings.iter().filter(is_switch)
        };
        let is_on = |setting: &SshdSetting| setting.value().eq_ignore_ascii_case("yes");
        let global = switches().find(|one| one.is_global());
        let in_block = !methods.is_global() && switches().any(is_on);
        (!in_block && !global.map_or(*by_default, is_on)).then_some(keywords[0])
    };
    let lists = methods.arguments.iter();
    let missing: Option<Vec<&str>> = lists
        .map(|list| list.split(',').find_map(disabled))
        .collect();
    match missing.as_deref() {
        Some([keyword, ..]) => Err(methods.error(
            "needs a method that is turned off",
            &format!("set `{keyword} yes` in the same file"),
        )),
        _ => Ok(()),
    }
}

/// Checks for the few settings that the `Match` block of `user` cannot override.
pub(super) fn check_admits_user(
    settings: &[SshdSetting],
    user: &str,
) -> Result<(), ComposeNodeError> {
    const HOST_KEY: &str = "ssh-ed25519";
    if let Some(setting) = settings
        .iter()
        .find(|one| one.has_keyword("HostKeyAlgorithms"))
    {
        let list = setting.value();
        let is_offered = match list.strip_prefix('-') {
            Some(removed) => !matches_list(removed, HOST_KEY),
            None => list.starts_with(['+', '^']) || matches_list(list, HOST_KEY),
        };
        if !is_offered {
            return Err(setting.error(
                "hides the host key that `imgbuild deploy` uses to identify the node",
                "allow ssh-ed25519",
            ));
        }
    }
    // sshd adds up the lists of all blocks that match.
    let in_blocks = settings.iter().filter(|one| !one.criteria.is_empty());
    for setting in in_blocks.filter(|one| can_match(&one.criteria, user)) {
        let denies = |name| {
            let patterns = setting.arguments.iter();
            let mut names = patterns.filter_map(|pattern| pattern.split('@').next());
            names.any(|pattern| matches_pattern(pattern, name))
        };
        if setting.has_keyword("DenyUsers") && denies(user)
            || setting.has_keyword("DenyGroups") && denies("root")
        {
            return Err(setting.error(
                "in this Match block would lock `imgbuild deploy` out",
                &format!(
                    "add `User *,!{user}` to the Match line; to limit deploys by address, set \
                     `firewall.ssh`"
                ),
            ));
        }
    }
    Ok(())
}

/// Whether a `Match` block can apply to `user`, whose only group is root.
fn can_match(criteria: &[String], user: &str) -> bool {
    let words: Vec<&str> = criteria.iter().flat_map(|word| word.split('=')).collect();
    words
        .windows(2)
        .all(|pair| match pair[0].to_ascii_lowercase().as_str() {
            "user" => matches_list(pair[1], user),
            "group" => matches_list(pair[1], "root"),
            _ => true,
        })
}
