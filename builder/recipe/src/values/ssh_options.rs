//! Validates the options (sshd(8), AUTHORIZED_KEYS FILE FORMAT) and key data in an
//! `authorized_keys` line.

/// Options without a value. sshd matches them case-insensitively.
const FLAGS: [&str; 14] = [
    "agent-forwarding",
    "cert-authority",
    "no-agent-forwarding",
    "no-port-forwarding",
    "no-pty",
    "no-touch-required",
    "no-user-rc",
    "no-x11-forwarding",
    "port-forwarding",
    "pty",
    "restrict",
    "user-rc",
    "verify-required",
    "x11-forwarding",
];

/// Options with a double-quoted value.
const VALUES: [&str; 8] = [
    "command",
    "environment",
    "expiry-time",
    "from",
    "permitlisten",
    "permitopen",
    "principals",
    "tunnel",
];

/// Splits a line into its options and the rest, which starts with the key type. Quoted spaces are
/// part of an option, and a backslash escapes a quote inside quotes. Returns `None` if a quote is
/// not closed.
pub(super) fn split_options(line: &str) -> Option<(&str, &str)> {
    let (mut quoted, mut escaped) = (false, false);
    for (at, letter) in line.char_indices() {
        match letter {
            ' ' | '\t' if !quoted => {
                let (options, rest) = line.split_at(at);
                return Some((options, rest.trim_start()));
            }
            '"' if !escaped => quoted = !quoted,
            _ => {}
        }
        escaped = letter == '\\' && !escaped;
    }
    (!quoted).then_some((line, ""))
}

/// Whether sshd supports all of the options. It ignores a key that has an unknown one.
pub(super) fn are_known(options: &str) -> bool {
    let (mut quoted, mut escaped) = (false, false);
    let mut parts = vec![String::new()];
    for letter in options.chars() {
        match letter {
            ',' if !quoted => parts.push(String::new()),
            letter => {
                quoted ^= letter == '"' && !escaped;
                if let Some(part) = parts.last_mut() {
                    part.push(letter);
                }
            }
        }
        escaped = letter == '\\' && !escaped;
    }
    parts.iter().all(|part| {
        let (name, value) = match part.split_once('=') {
            Some((name, value)) => (name.to_ascii_lowercase(), Some(value)),
            None => (part.to_ascii_lowercase(), None),
        };
        match value {
            None => FLAGS.contains(&name.as_str()),
            Some(value) => {
                let inner = value.strip_circumfix('"', '"');
                VALUES.contains(&name.as_str())
                    && inner.is_some_and(|it| name != "expiry-time" || is_time(it))
            }
        }
    })
}

/// Whether sshd accepts `text` as a time: a date, an optional time of day, and an optional `Z` for
/// UTC. sshd rejects a key with any other format.
fn is_time(text: &str) -> bool {
    let digits = text.trim_suffix('Z');
    matches!(digits.len(), 8 | 12 | 14) && digits.bytes().all(|byte| byte.is_ascii_digit())
}

/// Whether the key data has exactly the expected fields. Each starts with a four-byte length (RFC
/// 4251, section 5).
pub(super) fn has_expected_fields(kind: &str, mut body: &[u8]) -> bool {
    // Counts include the type. RSA has two numbers, ECDSA a curve and a point, Ed25519 a point, and
    // security keys add an application.
    let parts = match kind {
        "ssh-ed25519" => 2,
        "sk-ecdsa-sha2-nistp256@openssh.com" => 4,
        _ => 3,
    };
    for _ in 0..parts {
        let Some((length, rest)) = body.split_first_chunk::<4>() else {
            return false;
        };
        let length = usize::try_from(u32::from_be_bytes(*length)).unwrap_or(usize::MAX);
        match rest.split_at_checked(length) {
            Some((part, rest)) if !part.is_empty() => body = rest,
            _ => return false,
        }
    }
    body.is_empty()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn time_formats_match_sshd() {
        for good in ["20300101", "203001010800", "20300101080000Z"] {
            assert!(is_time(good), "{good}");
        }
        for bad in ["", "2030", "2030-01-01", "20300101T08"] {
            assert!(!is_time(bad), "{bad}");
        }
    }
}
