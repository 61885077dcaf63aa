//! The directories that a scenario can change: saving, restoring and comparing them.

use crate::support::nodes::sandbox::{BOOT, Sandbox};
use imgbuild_base::Digest;
use std::fs::Metadata;
use std::os::unix::fs::MetadataExt as _;

/// Hashing larger files after each case costs more than it saves.
const MAX_FINGERPRINTED_BYTES: u64 = 1 << 20;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Medium {
    Disk,
    Remote,
    Memory,
}

/// Each directory is a tmpfs, with a copy in /sweep/saved. Until this is dropped, the rest of the
/// root is read-only, so that no case can affect the next.
pub(super) struct Storage<'a> {
    node: &'a Sandbox,
    dirs: &'a [(String, Medium)],
    /// In bytes, by directory.
    sizes: Vec<String>,
}

impl<'a> Storage<'a> {
    pub(super) fn save(node: &'a Sandbox, dirs: &'a [(String, Medium)]) -> Self {
        let mut script = "set -e; mkdir -p /sweep; mount -t tmpfs sweep /sweep
            mkdir /sweep/saved; mounts=$(cat /proc/mounts)\n"
            .to_owned();
        for (dir, medium) in dirs {
            script += &format!(
                r#"case $mounts in *" {dir} "*) ;; *)
                    mkdir -p {dir}; cp -a {dir} /sweep/old; mount -t tmpfs sweep {dir}
                    cp -a /sweep/old/. {dir}; rm -r /sweep/old
                esac
                echo $(($(stat -f -c '%b * %S' {dir})))
                "#
            );
            // A tmpfs cannot shrink to nothing.
            if *medium == Medium::Disk {
                script += &format!(
                    "[ $(($(stat -f -c '%b - %f' {dir}))) != 0 ] || (
                        mount -o remount,rw {dir}; mkdir -p {dir}/lost+found; echo >{dir}/lost+found/block
                        mount -o remount,ro {BOOT}
                    )\n"
                );
            }
        }
        for (number, (dir, _)) in dirs.iter().enumerate() {
            script += &format!("cp -ax {dir} /sweep/saved/{number}\n");
            for (inner, _) in dirs {
                if let Some(below) = inner.strip_prefix(&format!("{dir}/")) {
                    script += &format!("rm -rf /sweep/saved/{number}/{below}\n");
                }
            }
        }
        script += "mount -o remount,bind,ro /";
        let sizes = node.sh(&script).lines().map(str::to_owned).collect();
        Self { node, dirs, sizes }
    }

    pub(super) fn disks(&self) -> impl Iterator<Item = &str> {
        let disks = self.dirs.iter().filter(|dir| dir.1 == Medium::Disk);
        disks.map(|(dir, _)| dir.as_str())
    }

    /// Returns a script that puts back the directories on these media.
    fn restore_script(&self, media: &[Medium]) -> String {
        let (mut patterns, mut copies) = (String::new(), String::new());
        for (number, (dir, medium)) in self.dirs.iter().enumerate() {
            if !media.contains(medium) {
                continue;
            }
            patterns += &format!(" {dir}/* {dir}/.[!.]*");
            let saved = format!("/sweep/saved/{number}");
            let mut entries = fs_err::read_dir(self.node.path(&saved)).unwrap();
            if entries.next().is_some() {
                copies += &format!("cp -a {saved}/. {dir}\n");
            }
        }
        // rm complains about the mount points that it skips.
        let rm = "rm -rf --one-file-system --preserve-root=all";
        // A deleted file keeps the mount busy while a loop device is being detached from it, or
        // while a child of another thread still has this process's descriptors.
        format!(
            "{rm}{patterns} 2>/dev/null || true\n{copies}tries=0
            until mount -o remount,ro {BOOT}; do [ $((tries += 1)) -lt 600 ]; sleep 0.1; done\n"
        )
    }

    /// Puts everything back, and then runs `script`.
    pub(super) fn restore(&self, script: &str) {
        let restore = self.restore_script(&[Medium::Disk, Medium::Remote, Medium::Memory]);
        self.node.sh(&format!(
            "set -e; mount -o remount,rw {BOOT}\n{restore}set +e\n{script}"
        ));
    }

    /// Puts the memory back, as a power cut does.
    pub(super) fn lose_memory(&self) {
        let restore = self.restore_script(&[Medium::Memory]);
        self.node.sh(&format!("set -e\n{restore}"));
    }

    /// Gives full disks their sizes back.
    pub(super) fn free_space(&self) {
        let mut script = "set -e\n".to_owned();
        for ((dir, medium), size) in self.dirs.iter().zip(&self.sizes) {
            if *medium == Medium::Disk {
                script += &format!("mount -o remount,size={size} {dir}\n");
            }
        }
        self.node.sh(&script);
    }

    /// Lists everything in the directories, with or without those in memory.
    fn entries(&self, with_memory: bool) -> Vec<(String, Metadata)> {
        let dirs = self.dirs.iter();
        let dirs = dirs.filter(|dir| with_memory || dir.1 != Medium::Memory);
        let mut pending: Vec<String> = dirs.map(|dir| dir.0.clone()).collect();
        let mut entries = Vec::new();
        while let Some(dir) = pending.pop() {
            for entry in fs_err::read_dir(self.node.path(&dir)).unwrap() {
                let entry = entry.unwrap();
                let path = format!("{dir}/{}", entry.file_name().display());
                let metadata = entry.metadata().unwrap();
                if metadata.is_dir() && self.dirs.iter().all(|dir| dir.0 != path) {
                    pending.push(path.clone());
                }
                entries.push((path, metadata));
            }
        }
        entries.sort_by(|a, b| a.0.cmp(&b.0));
        entries
    }

    fn describe(&self, entries: &[(String, Metadata)]) -> String {
        let line = |(path, metadata): &(String, Metadata)| {
            let file = self.node.path(path);
            let content = if metadata.is_symlink() {
                fs_err::read_link(file).unwrap().display().to_string()
            } else if !metadata.is_file() {
                String::new()
            } else if metadata.len() < 64 {
                fs_err::read(file).unwrap().escape_ascii().to_string()
            } else {
                Digest::of(&fs_err::read(file).unwrap()).to_string()
            };
            let (mode, user, group) = (metadata.mode(), metadata.uid(), metadata.gid());
            format!("{path} {mode:o} {user}:{group} {content}\n")
        };
        entries.iter().map(line).collect()
    }

    /// Returns a line for each file outside the memory.
    pub(super) fn listing(&self) -> String {
        self.describe(&self.entries(false))
    }

    /// Returns a digest of all files and mounts, unless some files are large.
    pub(super) fn fingerprint(&self) -> Option<Digest> {
        let entries = self.entries(true);
        let mut sizes = entries.iter().map(|entry| entry.1.len());
        sizes
            .all(|size| size <= MAX_FINGERPRINTED_BYTES)
            .then(|| Digest::of((self.describe(&entries) + &self.node.mounts()).as_bytes()))
    }

    /// Whether any file outside the memory contains `marker`.
    pub(super) fn contains(&self, marker: &str) -> bool {
        let finder = aho_corasick::AhoCorasick::new([marker]).unwrap();
        self.entries(false).iter().any(|(path, metadata)| {
            metadata.is_file() && finder.is_match(&fs_err::read(self.node.path(path)).unwrap())
        })
    }
}

impl Drop for Storage<'_> {
    fn drop(&mut self) {
        let script = "mount -o remount,bind,rw /; umount --lazy /sweep";
        let _ = self.node.script(script).status();
    }
}
