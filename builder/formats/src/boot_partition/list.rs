//! A generation's file list.

use super::paths::{
    FIRST_START, INITRAMFS, KERNEL, LAYERS, PI_COMMAND_LINE, PRIVATE, VM_COMMAND_LINE,
    is_node_layer,
};
use imgbuild_base::Digest;
use std::fmt;

/// The first word of the line that marks a generation as a rollback.
pub const ROLLBACK_LINE: &str = "back";
/// The first word of the line that names the release of an automatic update.
pub const RELEASE_LINE: &str = "release";
/// The first word of the line that identifies a deploy.
pub const DEPLOY_LINE: &str = "deploy";
/// The first word of the line that lists the credentials that deploys have taken away from the node.
pub const REVOKED_LINE: &str = "revoked";
/// The first word of the line with the period in which the CA certificates of the running etcd are valid.
pub const LOADED_CA_LINE: &str = "loaded-ca";

/// The purpose of a file in a generation. Lists are sorted in this order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum FileRole {
    /// The kernel. A unified kernel image includes the initramfs. On a Raspberry Pi, the device
    /// trees are listed after the kernel.
    Kernel,
    Initramfs,
    CommandLine,
    /// The start file, which configures GRUB or a Raspberry Pi's firmware to boot the other files.
    Start,
    /// A layer of the root file system. Layers are listed lowest first.
    Layer,
}

impl FileRole {
    const ALL: [Self; 5] = [
        Self::Kernel,
        Self::Initramfs,
        Self::CommandLine,
        Self::Start,
        Self::Layer,
    ];

    /// Returns the keyword that starts this role's lines in a file list.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Kernel => "kernel",
            Self::Initramfs => "initramfs",
            Self::CommandLine => "command-line",
            Self::Start => "start",
            Self::Layer => "layer",
        }
    }

    /// Returns `None` for lines that do not name a file.
    pub fn parse(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|role| role.name() == name)
    }

    /// Infers the role of a file in generation 0, which has no file list.
    pub fn of_first(path: &str) -> Option<Self> {
        match path {
            KERNEL => Some(Self::Kernel),
            INITRAMFS => Some(Self::Initramfs),
            PI_COMMAND_LINE | VM_COMMAND_LINE => Some(Self::CommandLine),
            FIRST_START => Some(Self::Start),
            _ => match path.split_once('/')? {
                (LAYERS, _) => Some(Self::Layer),
                (PRIVATE, name) if is_node_layer(name) => Some(Self::Layer),
                ("EFI", _) => Some(Self::Kernel),
                _ => None,
            },
        }
    }
}

/// The role, digest and path of a file.
pub type ListedFile = (FileRole, Digest, String);

/// The content of `generations/NUMBER`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct GenerationList {
    pub files: Vec<ListedFile>,
    /// Whether `imgbuild deploy` created this generation to roll back to an earlier one.
    pub is_rollback: bool,
    /// The rest of the `release` line, which identifies the release of an automatic update.
    pub release: Option<String>,
    /// The rest of the `deploy` line, which is the same on all nodes of one deploy.
    pub deploy: Option<String>,
    /// The rest of the `revoked` line.
    pub revoked: Option<String>,
    /// The rest of the `loaded-ca` line.
    pub loaded_ca: Option<String>,
}

impl GenerationList {
    /// Parses a file list, ignoring unknown line types. Returns `None` if the list is corrupt.
    pub fn parse(text: &str) -> Option<Self> {
        let (body, end) = text.split_at(text.rfind("end ")?);
        let expected: Digest = end.strip_prefix("end ")?.trim_end().parse().ok()?;
        if Digest::of(body.as_bytes()) != expected {
            return None;
        }
        let mut list = Self::default();
        for (kind, rest) in body.lines().filter_map(|line| line.split_once(' ')) {
            if let Some(role) = FileRole::parse(kind) {
                let (digest, path) = rest.split_once(' ')?;
                let digest = digest.parse().ok()?;
                list.files.push((role, digest, path.to_owned()));
            } else if kind == ROLLBACK_LINE {
                list.is_rollback = true;
            } else if kind == RELEASE_LINE {
                list.release = Some(rest.to_owned());
            } else if kind == DEPLOY_LINE {
                list.deploy = Some(rest.to_owned());
            } else if kind == REVOKED_LINE {
                list.revoked = Some(rest.to_owned());
            } else if kind == LOADED_CA_LINE {
                list.loaded_ca = Some(rest.to_owned());
            }
        }
        Some(list)
    }

    /// Returns the digests and paths of the files with this role.
    pub fn files_of(&self, role: FileRole) -> impl Iterator<Item = (Digest, &str)> {
        self.files
            .iter()
            .filter(move |(listed, ..)| *listed == role)
            .map(|(_, digest, path)| (*digest, path.as_str()))
    }

    /// Returns the path of the first file with this role.
    pub fn path_of(&self, role: FileRole) -> Option<&str> {
        self.files_of(role).next().map(|(_, path)| path)
    }
}

impl fmt::Display for GenerationList {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut lines: Vec<String> = self
            .files
            .iter()
            .map(|(role, digest, path)| format!("{} {digest} {path}\n", role.name()))
            .collect();
        if self.is_rollback {
            lines.push(format!("{ROLLBACK_LINE} - -\n"));
        }
        if let Some(release) = &self.release {
            lines.push(format!("{RELEASE_LINE} {release}\n"));
        }
        if let Some(deploy) = &self.deploy {
            lines.push(format!("{DEPLOY_LINE} {deploy}\n"));
        }
        if let Some(revoked) = &self.revoked {
            lines.push(format!("{REVOKED_LINE} {revoked}\n"));
        }
        if let Some(period) = &self.loaded_ca {
            lines.push(format!("{LOADED_CA_LINE} {period}\n"));
        }
        let body = lines.concat();
        writeln!(f, "{body}end {}", Digest::of(body.as_bytes()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn example() -> GenerationList {
        GenerationList {
            files: vec![
                (FileRole::Kernel, Digest::of(b"1"), "store/a.efi".to_owned()),
                (FileRole::Layer, Digest::of(b"2"), "layers/b".to_owned()),
            ],
            is_rollback: true,
            release: Some("3f2 -".to_owned()),
            deploy: Some("9c1".to_owned()),
            revoked: Some("1-ab,1-cd".to_owned()),
            loaded_ca: Some("5 9".to_owned()),
        }
    }

    #[test]
    fn list_ends_with_digest_of_preceding_lines() {
        let (one, two) = (Digest::of(b"1"), Digest::of(b"2"));
        let body = format!(
            "kernel {one} store/a.efi\nlayer {two} layers/b\nback - -\nrelease 3f2 -\ndeploy 9c1\n\
             revoked 1-ab,1-cd\nloaded-ca 5 9\n"
        );
        let text = format!("{body}end {}\n", Digest::of(body.as_bytes()));
        assert_eq!(example().to_string(), text);
        assert_eq!(GenerationList::parse(&text), Some(example()));
    }

    #[test]
    fn damaged_list_is_rejected() {
        let text = example().to_string();
        for damaged in [&text.replace("a.efi", "b.efi"), &text[..text.len() - 9], ""] {
            assert_eq!(GenerationList::parse(damaged), None, "{damaged}");
        }
    }
}
