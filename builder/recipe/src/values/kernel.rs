//! Kernel parameters, modules and settings.

use super::{ValueError, serialize_as_text, value_error};
use std::str::FromStr;

serialize_as_text!(KernelArg, ModuleName, SysctlName, SysctlValue);

/// A kernel command-line parameter: at most 256 bytes of printable ASCII, without spaces or quotes.
/// The whole line is limited to 2048 bytes, or 1024 on 32-bit ARM (COMMAND_LINE_SIZE).
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, derive_more::Display)]
pub struct KernelArg(String);

impl KernelArg {
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// Returns the part before the first `=`.
    pub fn key(&self) -> &str {
        self.0.split('=').next().unwrap_or_default()
    }
}

impl FromStr for KernelArg {
    type Err = ValueError;

    fn from_str(text: &str) -> Result<Self, ValueError> {
        let plain = |byte: u8| byte.is_ascii_graphic() && !matches!(byte, b'"' | b'\'');
        if (1..=256).contains(&text.len()) && text.bytes().all(plain) {
            Ok(Self(text.to_owned()))
        } else {
            Err(value_error(
                text,
                "a single kernel parameter: expected printable ASCII without spaces or quotes, such as \
                 \"mitigations=auto\"",
            ))
        }
    }
}

/// A kernel module name. The kernel treats hyphens and underscores as equal, so hyphens are
/// normalized to underscores.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, derive_more::Display)]
pub struct ModuleName(String);

impl ModuleName {
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl FromStr for ModuleName {
    type Err = ValueError;

    fn from_str(text: &str) -> Result<Self, ValueError> {
        let plain = |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'_' | b'-');
        if (1..=56).contains(&text.len()) && text.bytes().all(plain) {
            Ok(Self(text.replace('-', "_")))
        } else {
            Err(value_error(
                text,
                "a kernel module name: expected letters, digits, '_' and '-', without .ko",
            ))
        }
    }
}

/// A sysctl name, which is a path below /proc/sys (sysctl.d(5)). Dots separate the components, and
/// a slash stands for a dot within a component, as in `net.ipv4.conf.eth0/100.forwarding`.
/// Slash-separated names are converted to this form.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, derive_more::Display)]
pub struct SysctlName(String);

impl SysctlName {
    /// The top-level directories of /proc/sys on Debian's kernels.
    pub const ROOTS: [&str; 10] = [
        "abi", "crypto", "debug", "dev", "fs", "kernel", "net", "sunrpc", "user", "vm",
    ];

    /// Returns the name in sysctl.d(5) syntax.
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl FromStr for SysctlName {
    type Err = ValueError;

    fn from_str(text: &str) -> Result<Self, ValueError> {
        let slashes = text
            .find(['.', '/'])
            .is_some_and(|at| text[at..].starts_with('/'));
        let swapped: String = if slashes {
            text.chars()
                .map(|c| match c {
                    '/' => '.',
                    '.' => '/',
                    c => c,
                })
                .collect()
        } else {
            text.to_owned()
        };
        let plain = |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'_' | b'-' | b'/');
        let mut parts = swapped.split('.');
        let known = parts.next().is_some_and(|root| Self::ROOTS.contains(&root));
        let rest: Vec<&str> = parts.collect();
        let whole = rest
            .iter()
            .all(|part| !part.is_empty() && part.bytes().all(plain));
        if known && whole && !rest.is_empty() && text.len() <= 256 {
            Ok(Self(swapped))
        } else {
            Err(value_error(
                text,
                "a kernel setting: expected a name below /proc/sys that begins with one of abi, \
                 crypto, debug, dev, fs, kernel, net, sunrpc, user and vm, such as vm.swappiness",
            ))
        }
    }
}

/// A sysctl value: one line of 1 to 1024 printable characters, including spaces.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, derive_more::Display)]
pub struct SysctlValue(String);

impl SysctlValue {
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl FromStr for SysctlValue {
    type Err = ValueError;

    fn from_str(text: &str) -> Result<Self, ValueError> {
        let plain = |c: char| c == ' ' || c == '\t' || c.is_ascii_graphic();
        let value = text.trim();
        if (1..=1024).contains(&value.len()) && text.chars().all(plain) {
            Ok(Self(value.to_owned()))
        } else {
            Err(value_error(
                text,
                "a sysctl value: expected one line of printable ASCII",
            ))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::values::testing::{bad, good};

    #[test]
    fn validates_kernel_parameters() {
        assert!(good::<KernelArg>(&[
            "nosmt",
            "mitigations=auto,nosmt",
            "a.b=c=d"
        ]));
        assert!(bad::<KernelArg>(&[
            "",
            "a b",
            "a=\"b\"",
            "ä",
            &"x".repeat(257)
        ]));
        assert_eq!("a=b=c".parse::<KernelArg>().unwrap().key(), "a");
    }

    #[test]
    fn normalizes_hyphens_in_module_names() {
        let name: ModuleName = "hid-generic".parse().unwrap();
        assert_eq!(name.as_str(), "hid_generic");
        assert!(bad::<ModuleName>(&["", "a.ko", "a b", "drivers/a"]));
    }

    #[test]
    fn parses_sysctl_names_and_values() {
        let name = |text: &str| text.parse::<SysctlName>().map(|name| name.to_string());
        assert_eq!(name("vm.swappiness").unwrap(), "vm.swappiness");
        assert_eq!(
            name("net/ipv4/conf/eth0.100/forwarding").unwrap(),
            "net.ipv4.conf.eth0/100.forwarding"
        );
        assert!(bad::<SysctlName>(&[
            "",
            "vm",
            "vm.",
            "virtual.x",
            "vm..x",
            "vm.a b",
            ".vm.x"
        ]));
        assert_eq!(
            " 1 2\t3 ".parse::<SysctlValue>().unwrap().as_str(),
            "1 2\t3"
        );
        assert!(bad::<SysctlValue>(&["", " ", "a\nb"]));
    }
}
