//! Inspects an encrypted state partition with cryptsetup and e2fsprogs. Each write is decrypted
//! in-process, so the host doesn't need the device mapper.

use crate::support::fixtures::inputs::files_below;
use crate::support::{must, run, scratch};
use aes::Aes256;
use aes::cipher::{BlockCipherDecrypt as _, BlockCipherEncrypt as _, KeyInit as _};
use imgbuild_base::Digest;
use std::collections::BTreeMap;
use std::path::Path;
use std::process::Command;

/// Offset of the file system, in bytes.
pub(super) const HEADER: usize = 2 << 20;

/// Initialization stage of a LUKS header.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Header {
    Missing,
    /// Labelled `state-new`. The initramfs starts over.
    New,
    /// Unlocks with the state key and has a TPM key slot.
    Finished,
}

fn with_header(header: &[u8], key: &Path, script: &str) -> String {
    let dir = scratch();
    fs_err::write(dir.path().join("header"), header).unwrap();
    let script = format!("PATH=$PATH:/usr/sbin; truncate -s 32M header; {script}");
    must(
        Command::new("sh")
            .current_dir(&dir)
            .args(["-euc", &script])
            .arg(key),
    )
}

impl Header {
    #[track_caller]
    pub(super) fn of(header: &[u8], key: &Path) -> Self {
        let script = r#"label=$(blkid -p -s LABEL -o value header) || exit 0
            echo "$label"
            [ "$label" = state ] || exit 0
            cryptsetup open --test-passphrase --disable-external-tokens --key-file "$0" header
            cryptsetup luksDump --dump-json-metadata header | grep -A 2 systemd-tpm2 | grep -q '^ *"[0-9]*"$'"#;
        match with_header(header, key, script).trim() {
            "" => Self::Missing,
            "state-new" => Self::New,
            "state" => Self::Finished,
            other => panic!("the label {other}"),
        }
    }
}

/// An AES-XTS key, with the sector number as the tweak (IEEE 1619).
pub(super) struct VolumeKey {
    data: Aes256,
    tweak: Aes256,
}

impl VolumeKey {
    pub(super) fn of(header: &[u8], key: &Path) -> Self {
        let script = r#"cryptsetup luksDump -q --dump-volume-key --volume-key-file "$0.volume" --key-file "$0" header"#;
        with_header(header, key, script);
        let bytes = fs_err::read(format!("{}.volume", key.display())).unwrap();
        let [data, tweak] =
            [&bytes[..32], &bytes[32..]].map(|key| Aes256::new_from_slice(key).unwrap());
        Self { data, tweak }
    }

    /// Decrypts bytes written at offset `at` of the file system.
    pub(super) fn decrypt(&self, at: usize, bytes: &[u8]) -> Vec<u8> {
        let mut plain = Vec::with_capacity(bytes.len());
        for (number, sector) in (at as u128 / 512..).zip(bytes.chunks(512)) {
            let mut tweak = number.to_le_bytes().into();
            self.tweak.encrypt_block(&mut tweak);
            let mut tweak = u128::from_le_bytes(tweak.into());
            for block in sector.as_chunks().0 {
                let mut block = (u128::from_le_bytes(*block) ^ tweak).to_le_bytes().into();
                self.data.decrypt_block(&mut block);
                plain.extend_from_slice(&(u128::from_le_bytes(block.into()) ^ tweak).to_le_bytes());
                tweak = (tweak << 1) ^ ((tweak >> 127) * 0x87);
            }
        }
        plain
    }
}

/// Returns the files under /var/lib/imgbuild after an unattended repair, or `None` if the repair
/// fails.
pub(super) fn kept_files(file_system: &Path) -> Option<BTreeMap<String, Digest>> {
    let dir = scratch();
    let script = r#"PATH=$PATH:/usr/sbin; cp "$0" copy
        e2fsck -p copy || [ $? = 1 ]
        debugfs -R 'rdump lib/imgbuild .' copy; test -d imgbuild"#;
    let repair = run(Command::new("sh")
        .current_dir(&dir)
        .args(["-euc", script])
        .arg(file_system));
    repair.status.success().then(|| {
        let root = dir.path().join("imgbuild");
        files_below(&root)
            .into_iter()
            // Links that are staged for /var point outside of this directory.
            .filter(|file| !file.is_symlink())
            .map(|file| {
                let name = file.strip_prefix(&root).unwrap().display().to_string();
                (name, Digest::of(&fs_err::read(file).unwrap()))
            })
            .collect()
    })
}
