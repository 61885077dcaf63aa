//! Determines which generation a boot partition would boot, by mimicking the boot loaders and the
//! initramfs.

use imgbuild_base::{ByteSize, Digest, TreePath};
use imgbuild_formats::boot_partition::FileRole;
use imgbuild_formats::fat::{self, Listed, ListedKind, Stretches};
use std::cell::RefCell;
use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};
use std::io::Read;
use std::sync::RwLock;

/// The boot loader that selects the generation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Loader {
    SystemdBoot,
    Grub,
    /// The Raspberry Pi firmware, together with the initramfs.
    Firmware,
}

/// Paths and digests of the original image's kernel, layers and boot configuration.
pub(super) type First = BTreeMap<String, Digest>;

/// The boot partition as a boot loader sees it.
pub(super) struct Boot<'a> {
    volume: &'a [u8],
    files: BTreeMap<TreePath, Listed>,
    /// By path, because generations share most files.
    digests: RefCell<BTreeMap<String, Digest>>,
}

/// Compares in pieces that fit into the processor's cache.
fn starts_with(mut reader: impl Read, bytes: &[u8]) -> bool {
    let mut buffer = vec![0; 64 << 10];
    bytes.chunks(buffer.len()).all(|expected| {
        let found = &mut buffer[..expected.len()];
        reader.read_exact(found).is_ok() && found == expected
    })
}

/// Returns the value of the `KEY=VALUE` line for `key`.
fn value<'t>(text: &'t str, key: &str) -> Result<&'t str, String> {
    text.lines()
        .find_map(|line| line.strip_prefix(key)?.strip_prefix('='))
        .ok_or_else(|| format!("{text:?} has no {key}"))
}

impl<'a> Boot<'a> {
    pub(super) fn read(volume: &'a [u8]) -> Result<Self, String> {
        let files = fat::list(volume).map_err(|error| error.to_string())?;
        Ok(Self {
            volume,
            files,
            digests: RefCell::default(),
        })
    }

    pub(super) fn file(&self, path: &str) -> Result<Vec<u8>, String> {
        let mut bytes = Vec::new();
        self.find(path)?
            .reader(self.volume)
            .read_to_end(&mut bytes)
            .map_err(|error| error.to_string())?;
        Ok(bytes)
    }

    fn digest(&self, path: &str) -> Result<Digest, String> {
        Ok(match self.digests.borrow_mut().entry(path.to_owned()) {
            Entry::Occupied(entry) => *entry.get(),
            Entry::Vacant(entry) => *entry.insert(self.recall_or_hash(path)?),
        })
    }

    /// Every state contains the same few large files, and comparing is much faster than hashing.
    fn recall_or_hash(&self, path: &str) -> Result<Digest, String> {
        static KNOWN: RwLock<Vec<(Vec<u8>, Digest)>> = RwLock::new(Vec::new());
        let content = self.find(path)?;
        for (known, digest) in KNOWN.read().unwrap().iter() {
            if content.size() == ByteSize::bytes(known.len() as u64)
                && starts_with(content.reader(self.volume), known)
            {
                return Ok(*digest);
            }
        }
        let bytes = self.file(path)?;
        let digest = Digest::of(&bytes);
        KNOWN.write().unwrap().push((bytes, digest));
        Ok(digest)
    }

    fn find(&self, path: &str) -> Result<&Stretches, String> {
        let found = TreePath::new(path)
            .ok()
            .and_then(|path| self.files.get(&path));
        let Some(Listed {
            kind: ListedKind::File(content),
            ..
        }) = found
        else {
            return Err(format!("there is no {path}"));
        };
        Ok(content)
    }

    fn text(&self, path: &str) -> Result<String, String> {
        Ok(String::from_utf8_lossy(&self.file(path)?).into_owned())
    }

    pub(super) fn first(&self) -> First {
        let is_started = |path: &&str| {
            let names = [
                "vmlinuz",
                "initrd.img",
                "loader/factory.cfg",
                "EFI/imgbuild/linux.efi",
            ];
            path.ends_with(".squashfs") || path.ends_with("cmdline.txt") || names.contains(path)
        };
        self.files
            .keys()
            .map(TreePath::as_str)
            .filter(is_started)
            .map(|path| (path.to_owned(), Digest::of(&self.file(path).unwrap())))
            .collect()
    }

    /// Returns the role, digest and path of each file in a generation's list. Fails if the list is
    /// incomplete or corrupt.
    pub(super) fn parts(&self, number: u32) -> Result<Vec<[String; 3]>, String> {
        let list = self.text(&format!("generations/{number}"))?;
        let (body, end) = list.split_at(list.rfind("end ").ok_or("the list has no end")?);
        if end.trim_end() != format!("end {}", Digest::of(body.as_bytes())) {
            return Err("the list is damaged".to_owned());
        }
        body.lines()
            .filter(|line| line.split(' ').next().and_then(FileRole::parse).is_some())
            .map(|line| {
                let words: Vec<String> = line.split(' ').map(str::to_owned).collect();
                words
                    .try_into()
                    .map_err(|words| format!("{words:?} is no line of a list"))
            })
            .collect()
    }

    /// Checks that a generation's files are intact, except for those in the encrypted state.
    fn check(&self, number: u32, first: &First) -> Result<(), String> {
        let is_right = |path: &str, digest: &str| match self.digest(path)?.to_string() {
            found if found == digest => Ok(()),
            _ => Err(format!("{path} is another one")),
        };
        if number == 0 {
            return first
                .iter()
                .try_for_each(|(path, digest)| is_right(path, &digest.to_string()));
        }
        let parts = self.parts(number)?;
        parts
            .iter()
            .filter(|[.., path]| !path.starts_with("private/"))
            .try_for_each(|[_, digest, path]| is_right(path, digest))
    }

    /// Returns the path of a generation's boot loader configuration.
    fn start_of(&self, number: u32) -> Result<String, String> {
        if number == 0 {
            return Ok("loader/factory.cfg".to_owned());
        }
        let parts = self.parts(number)?;
        parts
            .into_iter()
            .find(|[role, ..]| role == "start")
            .map(|[.., path]| path)
            .ok_or_else(|| format!("nothing starts {number}"))
    }

    /// Returns the generation that would boot. A confirmed generation must be intact as well.
    pub(super) fn started(&self, loader: Loader, first: &First) -> Result<u32, String> {
        let (next, good) = match loader {
            Loader::SystemdBoot => self.by_entries()?,
            Loader::Grub => self.by_environment()?,
            Loader::Firmware => self.by_firmware()?,
        };
        for number in BTreeSet::from([next, good]) {
            let whole = self.check(number, first);
            whole.map_err(|why| format!("generation {number} of {next} and {good}: {why}"))?;
        }
        Ok(next)
    }

    /// Returns the next and the confirmed generation, based on the entry names (systemd-boot(7),
    /// "Boot counting").
    pub(super) fn by_entries(&self) -> Result<(u32, u32), String> {
        let mut names: Vec<_> = self
            .files
            .keys()
            .filter_map(|path| {
                let name = path.as_str().strip_prefix("loader/entries/")?;
                let name = name.strip_suffix(".conf")?;
                let (number, tries) = match name.split_once('+') {
                    Some((number, tries)) => (number, Some(tries)),
                    None => (name, None),
                };
                let left =
                    tries.map(|tries| tries.split('-').next().unwrap().parse::<u32>().unwrap());
                Some((number.parse::<u32>().ok()?, left))
            })
            .collect();
        names.sort_by_key(|(number, left)| (*left == Some(0), std::cmp::Reverse(*number)));
        let (next, _) = names.first().ok_or("there is no entry")?;
        let good = names.iter().find(|(_, left)| left.is_none());
        Ok((*next, good.ok_or("all are on trial")?.0))
    }

    /// Mirrors the selection logic of `overlays/vm/grub.cfg`.
    fn by_environment(&self) -> Result<(u32, u32), String> {
        let text = self.text("loader/grubenv")?;
        if !text.starts_with("# GRUB Environment Block\n") {
            return Err("GRUB takes grubenv for none".to_owned());
        }
        let generation = |name: &str| {
            let number = value(&text, name)?.parse().map_err(|_| text.clone())?;
            if value(&text, &format!("{name}_start"))? == self.start_of(number)? {
                Ok(number)
            } else {
                Err(format!("{text:?} has another generation's start"))
            }
        };
        let good = generation("good")?;
        match value(&text, "tries")? {
            "1" => Ok((generation("next")?, good)),
            _ => Ok((good, good)),
        }
    }

    /// Mirrors the selection logic of `overlays/initramfs/init`, after checking that the boot files
    /// listed in config.txt exist.
    fn by_firmware(&self) -> Result<(u32, u32), String> {
        let config = self.file("config.txt")?;
        let starts = |number: u32| -> Result<bool, String> {
            Ok(config.starts_with(&self.file(&self.start_of(number)?)?))
        };
        let lines = String::from_utf8_lossy(&config).into_owned();
        for key in ["kernel", "cmdline"] {
            self.file(value(&lines, key)?)?;
        }
        let initramfs = lines
            .lines()
            .find_map(|line| line.strip_prefix("initramfs "))
            .and_then(|rest| rest.split(' ').next());
        self.file(initramfs.ok_or("no initramfs")?)?;

        let chosen = self.text("generations/chosen").unwrap_or_default();
        let numbers: Vec<u32> = chosen
            .split_whitespace()
            .take(3)
            .map(str::parse::<u32>)
            .collect::<Result<_, _>>()
            .unwrap_or_default();
        let [good, next, tries] = numbers[..] else {
            return Ok((0, 0));
        };
        // If config.txt doesn't select the new generation's kernel, that generation is discarded
        // and the old one boots.
        if tries > 0 && starts(next)? {
            Ok((next, good))
        } else {
            Ok((good, good))
        }
    }
}
