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

/// The defaults of OpenSSH 10.0's client, from ssh_config(5).
const CLIENT_ALGORITHMS: [(&str, &str); 3] = [
    (
        "Ciphers",
        "aes256-gcm@openssh.com aes128-gcm@openssh.com chacha20-poly1305@openssh.com aes128-ctr aes192-ctr \
         aes256-ctr",
    ),
    (
        "KexAlgorithms",
        "curve25519-sha256 curve25519-sha256@libssh.org mlkem768x25519-sha256 sntrup761x25519-sha512 \
         sntrup761x25519-sha512@openssh.com ecdh-sha2-nistp256 ecdh-sha2-nistp384 ecdh-sha2-nistp521 \
         diffie-hellman-group-exchange-sha256 diffie-hellman-group14-sha256 diffie-hellman-group16-sha512 \
         diffie-hellman-group18-sha512",
    ),
    (
        "MACs",
        "hmac-sha2-256-etm@openssh.com hmac-sha2-512-etm@openssh.com hmac-sha1-etm@openssh.com \
         umac-64-etm@openssh.com umac-128-etm@openssh.com hmac-sha2-256 hmac-sha2-512 hmac-sha1 \
         umac-64@openssh.com umac-128@openssh.com",
    ),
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
    check_algorithms(settings)?;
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

/// Checks that ssh can connect with its default algorithms. They are chosen before sshd knows the user.
fn check_algorithms(settings: &[SshdSetting]) -> Result<(), ComposeNodeError> {
    let find_without = |keyword: &str, wanted: &str| {
        let setting = settings
            .iter()
            .find(|setting| setting.has_keyword(keyword))?;
        let mut wanted = wanted.split_whitespace();
        (!wanted.any(|name| offers(setting.value(), name))).then_some(setting)
    };
    if let Some(setting) = find_without("HostKeyAlgorithms", "ssh-ed25519") {
        return Err(setting.error(
            "hides the host key that `imgbuild deploy` uses to identify the node",
            "allow ssh-ed25519",
        ));
    }
    // ssh prefers this cipher, which needs no MAC.
    let needs_mac = find_without("Ciphers", "chacha20-poly1305@openssh.com").is_some();
    for (keyword, defaults) in CLIENT_ALGORITHMS {
        if let Some(setting) = find_without(keyword, defaults)
            && (needs_mac || keyword != "MACs")
        {
            let first = defaults.split(' ').next().unwrap_or_default();
            return Err(setting.error(
                "leaves no algorithm that ssh uses by default, which would lock `imgbuild deploy` out",
                &format!("allow {first}"),
            ));
        }
    }
    Ok(())
}

/// Whether a list of algorithms leaves `name`. A list that only adds or removes some is taken to start with it.
fn offers(list: &str, name: &str) -> bool {
    match list.strip_prefix('-') {
        Some(removed) => !matches_list(removed, name),
        None => list.starts_with(['+', '^']) || matches_list(list, name),
    }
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
