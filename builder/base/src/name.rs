use crate::Digest;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use std::fmt;
use std::str::FromStr;

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum NameError {
    #[error("a name cannot be empty")]
    Empty,
    #[error("{0:?} is {1} characters long: a host name label can have at most 63")]
    TooLong(String, usize),
    #[error("{0:?} contains {1:?}: a host name label consists of a-z, 0-9 and '-'")]
    Character(String, char),
    #[error("{0:?} starts or ends with '-', which is not allowed in a host name label")]
    Hyphen(String),
}

/// A host name label: 1 to 63 characters from `a-z`, `0-9` and interior hyphens (RFC 1123 2.1). It
/// must be lowercase because etcd, systemd and X.509 all compare it verbatim.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct HostName(String);

impl HostName {
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl FromStr for HostName {
    type Err = NameError;

    fn from_str(text: &str) -> Result<Self, NameError> {
        if text.is_empty() {
            return Err(NameError::Empty);
        }
        let allowed = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '-';
        if let Some(found) = text.chars().find(|&c| !allowed(c)) {
            return Err(NameError::Character(text.to_owned(), found));
        }
        if text.len() > 63 {
            return Err(NameError::TooLong(text.to_owned(), text.len()));
        }
        if text.starts_with('-') || text.ends_with('-') {
            return Err(NameError::Hyphen(text.to_owned()));
        }
        Ok(Self(text.to_owned()))
    }
}

macro_rules! host_like {
    ($($(#[$doc:meta])* $name:ident),*) => {$(
        $(#[$doc])*
        #[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub struct $name(HostName);

        impl $name {
            pub fn as_str(&self) -> &str {
                self.0.as_str()
            }

            pub fn host(&self) -> &HostName {
                &self.0
            }
        }

        impl FromStr for $name {
            type Err = NameError;

            fn from_str(text: &str) -> Result<Self, NameError> {
                text.parse().map(Self)
            }
        }
    )*};
}

host_like!(
    /// A node's name, used as both its host name and its etcd member name.
    NodeName,
    /// A cluster's name, which is an input to every derived identity.
    ClusterName
);

macro_rules! text_like {
    ($($name:ident),*) => {$(
        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.pad(self.as_str())
            }
        }

        impl Serialize for $name {
            fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
                to.serialize_str(self.as_str())
            }
        }

        impl<'de> Deserialize<'de> for $name {
            fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
                let text = String::deserialize(from)?;
                text.parse().map_err(serde::de::Error::custom)
            }
        }
    )*};
}

impl NodeName {
    /// Returns the MAC address of the node's emulated NIC: QEMU's prefix followed by three bytes of
    /// the name's digest. QEMU's USB NIC overrides the first byte, so only the others can
    /// distinguish nodes.
    pub fn mac(&self) -> [u8; 6] {
        let digest = Digest::of(self.as_str().as_bytes());
        let [a, b, c, ..] = *digest.as_bytes();
        [0x52, 0x54, 0x00, a, b, c]
    }
}

text_like!(HostName, NodeName, ClusterName);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn accepts_valid_labels() {
        for name in ["a", "controller-0", "0", "k8s-tutorial", &"x".repeat(63)] {
            assert_eq!(name.parse::<NodeName>().unwrap().as_str(), name);
        }
    }

    #[test]
    fn invalid_names_get_specific_errors() {
        let parse = |text: &str| text.parse::<HostName>().unwrap_err();
        assert_eq!(parse(""), NameError::Empty);
        assert_eq!(parse("a_b"), NameError::Character("a_b".into(), '_'));
        assert_eq!(parse("Node"), NameError::Character("Node".into(), 'N'));
        assert_eq!(parse("-a"), NameError::Hyphen("-a".into()));
        assert_eq!(parse("a-"), NameError::Hyphen("a-".into()));
        assert_eq!(
            parse(&"x".repeat(64)),
            NameError::TooLong("x".repeat(64), 64)
        );
    }
}
