use bytes::Bytes;
use imgbuild_base::{Digest, Epoch, Hasher, Meta, Tree, TreePath};
use std::collections::BTreeMap;

/// The files from `overlays/` that this crate uses, keyed by relative path.
///
/// The files are compiled in and can be overridden with [`Overlays::replace`].
#[derive(Clone, Debug)]
pub struct Overlays {
    files: BTreeMap<String, Bytes>,
}

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum OverlayError {
    #[error("overlays/{0} is missing")]
    Missing(String),
    #[error("overlays/{0} is not UTF-8 text")]
    NotUtf8(String),
    #[error("overlays/{file} line {line}: {problem}")]
    Line {
        file: String,
        /// One-based line number.
        line: usize,
        /// Description of the error and of the expected input.
        problem: String,
    },
}

macro_rules! compiled_in {
    ($($path:literal),* $(,)?) => {
        &[$(($path, include_bytes!(concat!("../../../overlays/", $path)))),*]
    };
}

/// All files in the `base`, `initramfs`, `pi` and `vm` directories.
const COMPILED_IN: &[(&str, &[u8])] = compiled_in![
    "base/documentation.txt",
    "base/etc/fstab",
    "base/etc/hosts",
    "base/etc/pam.d/login",
    "base/etc/sysctl.d/10-imgbuild.conf",
    "base/etc/systemd/journald.conf.d/imgbuild.conf",
    "base/etc/systemd/network/70-usb.link",
    "base/etc/systemd/system.conf.d/imgbuild.conf",
    "base/etc/systemd/system/containerd.service.d/imgbuild.conf",
    "base/etc/systemd/system/docker.service.d/imgbuild.conf",
    "base/etc/systemd/system/emergency.service.d/imgbuild.conf",
    "base/etc/systemd/system/getty@tty1.service.d/imgbuild.conf",
    "base/etc/systemd/system/imgbuild-confirm.service",
    "base/etc/systemd/system/imgbuild-first-boot-done.service",
    "base/etc/systemd/system/imgbuild-first-boot.service",
    "base/etc/systemd/system/imgbuild-hwdb.service",
    "base/etc/systemd/system/imgbuild-locales.service",
    "base/etc/systemd/system/imgbuild-podman-images.service",
    "base/etc/systemd/system/imgbuild-power-button@.service",
    "base/etc/systemd/system/imgbuild-report.service",
    "base/etc/systemd/system/imgbuild-reserve.service",
    "base/etc/systemd/system/imgbuild-reserve.timer",
    "base/etc/systemd/system/imgbuild-rollout.service",
    "base/etc/systemd/system/imgbuild-shell@.service",
    "base/etc/systemd/system/imgbuild-shell@tty1.service.d/imgbuild.conf",
    "base/etc/systemd/system/imgbuild-space.service",
    "base/etc/systemd/system/imgbuild-var.service",
    "base/etc/systemd/system/var.mount",
    "base/etc/tmpfiles.d/imgbuild.conf",
    "base/etc/udev/rules.d/70-imgbuild-screen.rules",
    "base/etc/udev/rules.d/75-imgbuild-power-button.rules",
    "base/etc/udev/udev.conf.d/imgbuild.conf",
    "base/imgbuild_bytecode.py",
    "base/package-modules.txt",
    "base/packages.toml",
    "base/prune.txt",
    "base/units.txt",
    "base/usr/bin/kill",
    "base/usr/lib/imgbuild/agent",
    "base/usr/lib/imgbuild/agent.d/common",
    "base/usr/lib/imgbuild/agent.d/data-in-ram",
    "base/usr/lib/imgbuild/agent.d/delta",
    "base/usr/lib/imgbuild/agent.d/disks",
    "base/usr/lib/imgbuild/agent.d/entries",
    "base/usr/lib/imgbuild/agent.d/etcd-data",
    "base/usr/lib/imgbuild/agent.d/first-boot",
    "base/usr/lib/imgbuild/agent.d/generations",
    "base/usr/lib/imgbuild/agent.d/grub",
    "base/usr/lib/imgbuild/agent.d/health",
    "base/usr/lib/imgbuild/agent.d/loader",
    "base/usr/lib/imgbuild/agent.d/locks",
    "base/usr/lib/imgbuild/agent.d/logs",
    "base/usr/lib/imgbuild/agent.d/problems",
    "base/usr/lib/imgbuild/agent.d/raspberry-pi",
    "base/usr/lib/imgbuild/agent.d/rollout",
    "base/usr/lib/imgbuild/agent.d/secure-boot",
    "base/usr/lib/imgbuild/agent.d/snapshots",
    "base/usr/lib/imgbuild/agent.d/stage",
    "base/usr/lib/imgbuild/agent.d/states",
    "base/usr/lib/imgbuild/agent.d/store",
    "base/usr/lib/imgbuild/agent.d/switch",
    "base/usr/lib/imgbuild/agent.d/switch-units",
    "base/usr/lib/imgbuild/agent.d/systemd-boot",
    "base/usr/lib/imgbuild/agent.d/target",
    "base/usr/lib/imgbuild/agent.d/trial",
    "base/usr/lib/imgbuild/budget.conf",
    "base/usr/lib/imgbuild/disk",
    "base/usr/lib/imgbuild/emergency",
    "base/usr/lib/imgbuild/import-images",
    "base/usr/lib/imgbuild/network",
    "base/usr/lib/imgbuild/page",
    "base/usr/lib/imgbuild/power-button",
    "base/usr/lib/imgbuild/report",
    "base/usr/lib/imgbuild/screen",
    "base/usr/lib/imgbuild/set-up",
    "base/usr/lib/imgbuild/space",
    "base/usr/lib/imgbuild/sync-state",
    "base/usr/lib/imgbuild/sync-state.d/legacy",
    "base/usr/lib/imgbuild/sync-state.d/lists",
    "base/usr/lib/imgbuild/sync-state.d/mounts",
    "base/usr/lib/imgbuild/sync-state.d/plan",
    "base/usr/lib/sysctl.d/50-default.conf",
    "initramfs/board",
    "initramfs/boot-growth",
    "initramfs/boot-partition",
    "initramfs/console",
    "initramfs/encrypted",
    "initramfs/generations",
    "initramfs/init",
    "initramfs/layers",
    "initramfs/protected",
    "initramfs/raspberry-pi",
    "initramfs/state",
    "initramfs/state-content",
    "initramfs/state-device",
    "initramfs/unlock",
    "initramfs/verified",
    "pi/bcm2712d0.dtbo",
    "pi/bcm2712d0.dts",
    "pi/cmdline.txt",
    "pi/config.txt",
    "pi/etc/systemd/system.conf.d/imgbuild.pi.conf",
    "pi/modules.txt",
    "pi/unsupported-armhf.txt",
    "vm/cmdline.txt",
    "vm/grub.cfg",
    "vm/modules.txt",
];

impl Overlays {
    /// Returns the compiled-in files.
    pub fn builtin() -> Self {
        let files = COMPILED_IN
            .iter()
            .map(|(path, bytes)| ((*path).to_owned(), Bytes::from_static(bytes)))
            .collect();
        Self { files }
    }

    /// Adds or replaces files with the regular files in `tree`, whose root corresponds to
    /// `overlays/`.
    #[cfg(test)]
    pub(crate) fn replace(&mut self, tree: Tree) {
        for (path, entry) in tree {
            if let imgbuild_base::Kind::File(body) = entry.kind {
                self.files
                    .insert(path.as_str().to_owned(), body.bytes().clone());
            }
        }
    }

    /// Returns a digest of all files, for use in step keys. It covers each path and its content in
    /// path order, encoded with [`Hasher::field`].
    pub fn digest(&self) -> Digest {
        let mut hasher = Hasher::new();
        for (path, bytes) in &self.files {
            hasher.field(path).field(bytes);
        }
        hasher.finish()
    }

    /// Returns the content of a file.
    pub fn bytes(&self, path: &str) -> Result<&Bytes, OverlayError> {
        self.files
            .get(path)
            .ok_or_else(|| OverlayError::Missing(path.to_owned()))
    }

    /// Returns the content of a file as text.
    ///
    /// # Errors
    /// Returns [`OverlayError::Missing`] or [`OverlayError::NotUtf8`].
    pub fn text(&self, path: &str) -> Result<&str, OverlayError> {
        std::str::from_utf8(self.bytes(path)?).map_err(|_| OverlayError::NotUtf8(path.to_owned()))
    }

    /// Returns the trimmed lines of a list file with their line numbers, skipping comments and
    /// empty lines.
    pub(crate) fn list_lines(&self, path: &str) -> Result<Vec<(usize, &str)>, OverlayError> {
        Ok(self
            .text(path)?
            .lines()
            .zip(1..)
            .map(|(line, number)| (number, line.split('#').next().unwrap_or("").trim()))
            .filter(|(_, line)| !line.is_empty())
            .collect())
    }

    /// Returns the files under `base/etc` and `base/usr`, to be overlaid on the packages. They are
    /// owned by root, with mode 0755 if they start with `#!` and 0644 otherwise.
    pub fn base_tree(&self, epoch: Epoch) -> Tree {
        self.system_files("base/", epoch)
    }

    /// Returns the base layer files that are specific to the Raspberry Pi.
    pub(crate) fn raspberry_pi_files(&self, epoch: Epoch) -> Tree {
        self.system_files("pi/", epoch)
    }

    fn system_files(&self, folder: &str, epoch: Epoch) -> Tree {
        let mut tree = Tree::new();
        for (path, bytes) in &self.files {
            let Some(path) = path.strip_prefix(folder) else {
                continue;
            };
            if !path.contains('/') {
                continue;
            }
            if let Ok(path) = TreePath::new(path) {
                let mode = if bytes.starts_with(b"#!") {
                    0o755
                } else {
                    0o644
                };
                tree.put_file(path, Meta::root(mode, epoch), bytes.clone());
            }
        }
        tree
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn walk(dir: &std::path::Path, below: &str, found: &mut Vec<String>) {
        for entry in fs_err::read_dir(dir).unwrap() {
            let entry = entry.unwrap();
            let name = format!("{below}/{}", entry.file_name().to_str().unwrap());
            if entry.file_type().unwrap().is_dir() {
                walk(&entry.path(), &name, found);
            } else {
                found.push(name);
            }
        }
    }

    #[test]
    fn all_overlay_files_are_compiled_in() {
        let root = concat!(env!("CARGO_MANIFEST_DIR"), "/../../overlays");
        let mut found = Vec::new();
        for folder in ["base", "initramfs", "pi", "vm"] {
            walk(&std::path::Path::new(root).join(folder), folder, &mut found);
        }
        found.sort();
        let table: Vec<&str> = COMPILED_IN.iter().map(|(path, _)| *path).collect();
        assert_eq!(table, found);
    }

    #[test]
    fn replacement_overrides_builtin_file() {
        let mut overlays = Overlays::builtin();
        let before = overlays.digest();
        let mut own = Tree::new();
        let path = TreePath::new("base/etc/hosts").unwrap();
        own.put_file(path, Meta::root(0o644, Epoch::ZERO), "own");
        overlays.replace(own);
        assert_eq!(overlays.text("base/etc/hosts"), Ok("own"));
        assert_ne!(overlays.digest(), before);
    }

    #[test]
    fn scripts_are_executable() {
        let base = Overlays::builtin().base_tree(Epoch::ZERO);
        let mode = |path| base.at(path).unwrap().meta.mode;
        assert_eq!(mode("usr/lib/imgbuild/report"), 0o755);
        assert_eq!(mode("etc/fstab"), 0o644);
        assert!(base.at("units.txt").is_none());
    }
}
