//! Unit names.

use std::str::FromStr;

/// An invalid unit name.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0:?} is not a unit name with a type suffix, such as backup.service or backup.timer")]
pub struct UnitNameError(pub String);

/// A unit name, including its type suffix (systemd.unit(5)). A name with `@` directly before the
/// suffix is a template.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, derive_more::Display)]
pub struct UnitName(String);

/// The components of a unit name.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct NameParts<'a> {
    /// The part before the `@`, or before the type suffix if there is no `@`.
    pub prefix: &'a str,
    /// The part between the `@` and the type suffix. Empty for a template, and `None` if there is
    /// no `@`.
    pub instance: Option<&'a str>,
    /// The unit type, such as `service`.
    pub kind: &'a str,
}

impl<'a> NameParts<'a> {
    /// Splits a name without validating it. Returns `None` if it has no type suffix.
    pub fn of(name: &'a str) -> Option<Self> {
        let (stem, kind) = name.rsplit_once('.')?;
        let (prefix, instance) = match stem.split_once('@') {
            Some((prefix, instance)) => (prefix, Some(instance)),
            None => (stem, None),
        };
        Some(Self {
            prefix,
            instance,
            kind,
        })
    }

    pub fn is_template(&self) -> bool {
        self.instance == Some("")
    }

    /// Whether this is an instance of a template.
    pub fn is_instance(&self) -> bool {
        self.instance.is_some_and(|instance| !instance.is_empty())
    }

    /// Returns the template name of an instance or a template.
    pub fn template(&self) -> Option<String> {
        self.instance?;
        Some(format!("{}@.{}", self.prefix, self.kind))
    }

    /// Returns the name with `instance` substituted.
    pub fn with_instance(&self, instance: &str) -> String {
        format!("{}@{instance}.{}", self.prefix, self.kind)
    }
}

impl UnitName {
    /// The unit types that can be defined in a file.
    pub const TYPES: [&str; 10] = [
        "service",
        "socket",
        "timer",
        "path",
        "mount",
        "automount",
        "swap",
        "target",
        "slice",
        "device",
    ];

    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// Returns the unit type, such as `service`.
    pub fn kind(&self) -> &str {
        self.0.rsplit('.').next().unwrap_or_default()
    }

    pub fn is_template(&self) -> bool {
        NameParts::of(&self.0).is_some_and(|parts| parts.is_template())
    }
}

/// Returns the default name of the service that podman generates from a Quadlet file.
pub(crate) fn quadlet_service(file_name: &str) -> Option<String> {
    match file_name.rsplit_once('.')? {
        (stem, "container" | "kube") => Some(format!("{stem}.service")),
        (stem, kind @ ("image" | "build" | "pod" | "network" | "volume")) => {
            Some(format!("{stem}-{kind}.service"))
        }
        _ => None,
    }
}

impl serde::Serialize for UnitName {
    fn serialize<S: serde::Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        to.collect_str(self)
    }
}

impl FromStr for UnitName {
    type Err = UnitNameError;

    fn from_str(text: &str) -> Result<Self, UnitNameError> {
        let plain = |byte: u8| {
            byte.is_ascii_alphanumeric() || matches!(byte, b':' | b'-' | b'_' | b'.' | b'\\' | b'@')
        };
        let whole = text.rsplit_once('.').is_some_and(|(stem, kind)| {
            !stem.is_empty()
                && !stem.starts_with('@')
                && stem.matches('@').count() <= 1
                && Self::TYPES.contains(&kind)
        });
        if whole && text.len() <= 255 && text.bytes().all(plain) {
            Ok(Self(text.to_owned()))
        } else {
            Err(UnitNameError(text.to_owned()))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn validates_unit_names() {
        for good in [
            "a.service",
            "getty@tty1.service",
            "b@.timer",
            "dev-disk-by\\x2dlabel-x.mount",
        ] {
            assert!(good.parse::<UnitName>().is_ok(), "{good}");
        }
        for bad in [
            "",
            "a",
            ".service",
            "a.scope",
            "@.service",
            "a@b@c.service",
            "x/a.service",
            "a b.service",
        ] {
            assert!(bad.parse::<UnitName>().is_err(), "{bad}");
        }
        let name: UnitName = "b@.timer".parse().unwrap();
        assert_eq!((name.kind(), name.is_template()), ("timer", true));
        assert!(!"b@c.timer".parse::<UnitName>().unwrap().is_template());
    }

    #[test]
    fn splits_a_name_into_parts() {
        let parts = NameParts::of("a.b@c.d.service").unwrap();
        assert_eq!(
            (parts.prefix, parts.instance, parts.kind),
            ("a.b", Some("c.d"), "service")
        );
        assert_eq!(parts.template().unwrap(), "a.b@.service");
        assert_eq!(NameParts::of("a.b.service").unwrap().prefix, "a.b");
        assert!(NameParts::of("service").is_none());
    }
}
