//! Login credentials: ssh keys and password hashes.

use super::{ValueError, serialize_as_text, ssh_options, value_error};
use base64::Engine as _;
use std::fmt;
use std::str::FromStr;

serialize_as_text!(SshKey);

/// A public key in `authorized_keys` format: options, type, base64 data and comment.
#[derive(Clone, Debug, PartialEq, Eq, Hash, derive_more::Display)]
#[display("{line}")]
pub struct SshKey {
    line: String,
    data: String,
}

impl SshKey {
    /// Returns the line, without a trailing newline.
    pub fn line(&self) -> &str {
        &self.line
    }

    /// Returns the key itself, in base64, without options and comment.
    pub fn data(&self) -> &str {
        &self.data
    }
}

impl FromStr for SshKey {
    type Err = ValueError;

    /// Options may precede the type, but only those that sshd supports, since it ignores keys with
    /// unknown options. The base64 data must repeat the key type (RFC 4253, section 6.6) and
    /// contain all of its fields, which catches truncated keys.
    fn from_str(text: &str) -> Result<Self, ValueError> {
        const TYPES: [&str; 7] = [
            "ssh-ed25519",
            "ssh-rsa",
            "ecdsa-sha2-nistp256",
            "ecdsa-sha2-nistp384",
            "ecdsa-sha2-nistp521",
            "sk-ssh-ed25519@openssh.com",
            "sk-ecdsa-sha2-nistp256@openssh.com",
        ];
        let bad = || {
            value_error(
                text,
                "an ssh public key: expected the content of a .pub file, such as \
                 \"ssh-ed25519 AAAA... you@laptop\"",
            )
        };
        let text = text.trim();
        let key = match ssh_options::split_options(text).ok_or_else(bad)? {
            (first, _) if TYPES.contains(&first) => text,
            (options, key) if ssh_options::are_known(options) => key,
            _ => return Err(bad()),
        };
        let mut parts = key.split(' ').filter(|part| !part.is_empty());
        let (kind, body) = (parts.next().ok_or_else(bad)?, parts.next().ok_or_else(bad)?);
        let blob = base64::engine::general_purpose::STANDARD
            .decode(body)
            .map_err(|_| bad())?;
        let mut prefix = u32::try_from(kind.len())
            .map_err(|_| bad())?
            .to_be_bytes()
            .to_vec();
        prefix.extend_from_slice(kind.as_bytes());
        let whole = blob.starts_with(&prefix) && ssh_options::has_expected_fields(kind, &blob);
        if TYPES.contains(&kind) && whole && !text.contains(char::is_control) {
            Ok(Self {
                line: text.to_owned(),
                data: body.to_owned(),
            })
        } else {
            Err(bad())
        }
    }
}

/// A password hash in crypt(5) format, using one of the methods of Debian 13's passwd and openssl:
/// yescrypt (`$y$`) or SHA-512 (`$6$`). It is never displayed or serialized, because it allows
/// offline password guessing.
#[derive(Clone, PartialEq, Eq, Hash)]
pub struct PasswordHash(String);

impl PasswordHash {
    /// Returns the hash, for shadow(5).
    pub fn expose(&self) -> &str {
        &self.0
    }
}

impl fmt::Debug for PasswordHash {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("PasswordHash(hidden)")
    }
}

impl serde::Serialize for PasswordHash {
    fn serialize<S: serde::Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        to.serialize_str("hidden")
    }
}

impl FromStr for PasswordHash {
    type Err = ValueError;

    fn from_str(text: &str) -> Result<Self, ValueError> {
        // The alphabet of crypt(5)'s salts and hashes.
        let plain = |part: &str| {
            let letters = |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'.' | b'/');
            !part.is_empty() && part.bytes().all(letters)
        };
        let parts: Vec<&str> = text.split('$').collect();
        let right = match parts[..] {
            ["", "6", salt, hash] => {
                plain(salt) && salt.len() <= 16 && hash.len() == 86 && plain(hash)
            }
            ["", "6", rounds, salt, hash] => {
                rounds
                    .strip_prefix("rounds=")
                    .and_then(|n| n.parse().ok())
                    .is_some_and(|n: u32| (1000..=999_999_999).contains(&n))
                    && plain(salt)
                    && salt.len() <= 16
                    && hash.len() == 86
                    && plain(hash)
            }
            ["", "y", cost, salt, hash] => {
                plain(cost) && plain(salt) && salt.len() <= 86 && hash.len() == 43 && plain(hash)
            }
            _ => false,
        };
        if right {
            Ok(Self(text.to_owned()))
        } else {
            // The input may be a plaintext password, so do not echo it.
            Err(value_error(
                "...",
                "a password hash: expected the output of `mkpasswd` or `openssl passwd -6`, which \
                 begins with $y$ or $6$",
            ))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::values::testing::bad;

    #[test]
    fn rejects_truncated_and_malformed_ssh_keys() {
        let key =
            "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIIA8K1UiXnAmkNNWx1Yy0d2sBp0aFSsYyQz3M8o2CW9p me";
        assert_eq!(key.parse::<SshKey>().unwrap().line(), key);
        assert!(bad::<SshKey>(&[
            "",
            "ssh-ed25519",
            "ssh-rsa AAAAC3NzaC1lZDI1NTE5AAAAIIA8K1UiXnAmkNNWx1Yy0d2sBp0aFSsYyQz3M8o2CW9p",
            "ssh-ed25519 AC3NzaC1lZDI1NTE5AAAAIIA8K1UiXnAmkNNWx1Yy0d2sBp0aFSsYyQz3M8o2CW9p",
            // Truncated, but still valid base64.
            "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIIA8K1UiXnAmkNNWx1Yy0d2sBp0aFSsYyQz3M8o2",
            "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5",
            &format!("expiry-time=\"2030-01-01\" {key}"),
            &format!("{key}\nssh-ed25519 x"),
            &format!("command=\"x {key}"),
            &format!("command=x {key}"),
            &format!("nonsense {key}"),
            &format!("from=\"10.0.0.0/8\",nonsense {key}"),
            "restrict",
        ]));
    }

    #[test]
    fn accepts_ssh_key_options() {
        let key =
            "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIIA8K1UiXnAmkNNWx1Yy0d2sBp0aFSsYyQz3M8o2CW9p";
        for options in [
            "restrict",
            "no-pty,no-X11-forwarding",
            "expiry-time=\"20300101\"",
            "from=\"10.0.0.0/8,!10.0.0.1\"",
            "from=\"10.0.0.0/8\",command=\"/bin/echo \\\"a, b\\\" c\",restrict",
        ] {
            let line = format!("{options} {key} me");
            assert_eq!(line.parse::<SshKey>().unwrap().line(), line);
        }
    }

    #[test]
    fn accepts_hashes_and_never_echoes_passwords() {
        let sha512 = format!("$6$saltsalt${}", "a".repeat(86));
        let rounds = format!("$6$rounds=5000$saltsalt${}", "a".repeat(86));
        let yescrypt = format!("$y$j9T$F5Jx5fExrKuPp53xLKQ..1${}", "b".repeat(43));
        for hash in [&sha512, &rounds, &yescrypt] {
            let parsed: PasswordHash = hash.parse().unwrap();
            assert_eq!(parsed.expose(), hash);
            assert!(!format!("{parsed:?}").contains(hash.as_str()));
        }
        assert!(bad::<PasswordHash>(&[
            "",
            "hunter2",
            "*",
            "!",
            &sha512[1..],
            &sha512[..40],
            &format!("{sha512}:0:0"),
            "$1$salt$abcdefghijklmnopqrstuv",
            &format!("$6$rounds=1$saltsalt${}", "a".repeat(86)),
        ]));
        let error = "hunter2".parse::<PasswordHash>().unwrap_err();
        assert!(!error.to_string().contains("hunter2"), "{error}");
    }
}
