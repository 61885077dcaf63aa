//! What of a package never reaches an image: `overlays/base/prune.txt` and
//! `overlays/base/documentation.txt`.

use crate::{OverlayError, Overlays};
use globset::{Glob, GlobBuilder, GlobSet, GlobSetBuilder};
use imgbuild_base::{Digest, Hasher, TreePath};
use std::sync::OnceLock;

/// What the base does without in its own packages.
const BASE: &str = "base/prune.txt";
/// What all packages go without.
const DOCUMENTATION: &str = "base/documentation.txt";

/// What a recipe says about the files of packages.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct PruneOptions {
    /// Packages have their documentation.
    pub docs: bool,
    /// Every kernel module is kept, because the recipe names some, which may be of kinds that no
    /// image has otherwise. Unused ones are dropped when the image is composed.
    pub modules: bool,
    /// All of the Raspberry Pi's firmware is kept, because the recipe's lines of config.txt may load any of it.
    pub firmware: bool,
}

/// The lists that say which files of packages are kept.
#[derive(Clone, Debug)]
pub struct Keep {
    lines: Vec<(FilterAction, Glob)>,
    digest: Digest,
    /// Made when the first path is judged: a build that finds everything unpacked needs none.
    judge: OnceLock<Result<FileFilter, OverlayError>>,
}

/// Tells which files of packages are kept. The last line that matches a path decides; a path that
/// none matches is kept.
#[derive(Clone, Debug)]
pub struct FileFilter {
    patterns: GlobSet,
    verdicts: Vec<FilterAction>,
}

/// What a line says of the paths that it matches.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum FilterAction {
    Keep,
    /// Left out when the package is unpacked.
    Drop,
    /// Left out when scripts have run.
    After,
}

impl FilterAction {
    fn parse(text: &str) -> Option<(Self, &str)> {
        let (verdict, pattern) = text.split_once(' ')?;
        let verdict = match verdict {
            "keep" => Self::Keep,
            "drop" => Self::Drop,
            "after" => Self::After,
            _ => return None,
        };
        Some((verdict, pattern.trim()))
    }
}

impl Keep {
    /// For the packages that a base takes for its own sake.
    ///
    /// # Errors
    /// [`OverlayError`] when a list is missing, or a line is none of `keep PATTERN`, `drop
    /// PATTERN` and `after PATTERN`.
    pub fn of_base(overlays: &Overlays, options: PruneOptions) -> Result<Self, OverlayError> {
        Self::read(overlays, &[BASE], options)
    }

    /// For packages that a recipe may name, or need for what it names: they are whole.
    pub fn of_named(overlays: &Overlays, options: PruneOptions) -> Result<Self, OverlayError> {
        Self::read(overlays, &[], options)
    }

    fn read(
        overlays: &Overlays,
        lists: &[&str],
        options: PruneOptions,
    ) -> Result<Self, OverlayError> {
        let mut lines = Vec::new();
        let documentation = (!options.docs).then_some(DOCUMENTATION);
        for file in lists.iter().copied().chain(documentation) {
            let list = overlays.list(file)?.into_iter();
            lines.extend(list.map(|(line, text)| (file, line, text)));
        }
        if options.modules {
            lines.push((BASE, 0, "keep usr/lib/modules/**"));
        }
        if options.firmware {
            lines.push((BASE, 0, "keep usr/lib/raspi-firmware/**"));
        }
        let mut parsed = Vec::new();
        let mut hasher = Hasher::new();
        for (file, line, text) in lines {
            let wrong = |problem: String| OverlayError::Line {
                file: file.to_owned(),
                line,
                problem,
            };
            hasher.field(text);
            let (verdict, pattern) = FilterAction::parse(text).ok_or_else(|| {
                wrong(format!(
                    "{text:?} is none of `keep …`, `drop …` and `after …`"
                ))
            })?;
            let pattern = glob(pattern).map_err(|error| wrong(error.to_string()))?;
            parsed.push((verdict, pattern));
        }
        Ok(Self {
            lines: parsed,
            digest: hasher.finish(),
            judge: OnceLock::new(),
        })
    }

    /// What judges paths by the lists.
    ///
    /// # Errors
    /// [`OverlayError`] when the patterns are too much for the library that matches them.
    pub fn judge(&self) -> Result<&FileFilter, OverlayError> {
        let judge = self.judge.get_or_init(|| FileFilter::new(&self.lines));
        judge.as_ref().map_err(Clone::clone)
    }

    /// Digest of the lists, for the keys of steps that use them.
    #[must_use]
    pub const fn digest(&self) -> Digest {
        self.digest
    }
}

impl FileFilter {
    fn new(lines: &[(FilterAction, Glob)]) -> Result<Self, OverlayError> {
        let mut patterns = GlobSetBuilder::new();
        for (_, pattern) in lines {
            patterns.add(pattern.clone());
        }
        let patterns = patterns.build().map_err(|error| OverlayError::Line {
            file: BASE.to_owned(),
            line: 0,
            problem: error.to_string(),
        })?;
        let verdicts = lines.iter().map(|(verdict, _)| *verdict).collect();
        Ok(Self { patterns, verdicts })
    }

    fn verdict(&self, path: &TreePath) -> FilterAction {
        let last = self.patterns.matches(path.as_str()).into_iter().max();
        last.map_or(FilterAction::Keep, |index| self.verdicts[index])
    }

    /// Whether the file, at its merged-`/usr` path, is unpacked.
    #[must_use]
    pub fn is_unpacked(&self, path: &TreePath) -> bool {
        self.verdict(path) != FilterAction::Drop
    }

    /// Whether the file reaches the image.
    #[must_use]
    pub fn stays(&self, path: &TreePath) -> bool {
        self.verdict(path) == FilterAction::Keep
    }
}

fn glob(pattern: &str) -> Result<Glob, globset::Error> {
    GlobBuilder::new(pattern)
        .literal_separator(true)
        .empty_alternates(true)
        .build()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_last_match_decides() {
        let keep = Keep::of_base(&Overlays::builtin(), PruneOptions::default()).unwrap();
        let kept = |path: &str| keep.judge().unwrap().stays(&TreePath::new(path).unwrap());
        for path in [
            "usr/bin/mount",
            "usr/share/doc/mount/copyright",
            "usr/share/common-licenses/GPL-2",
            "usr/lib/modules/6.12/kernel/fs/fat/vfat.ko.xz",
            "usr/lib/modules/6.12/kernel/drivers/net/wireless/broadcom/brcm80211/brcmfmac/x.ko.xz",
            "usr/lib/linux-image-6.12/broadcom/bcm2711-rpi-4-b.dtb",
            "usr/lib/linux-image-6.12/bcm2836-rpi-2-b.dtb",
            "usr/lib/raspi-firmware/start.elf",
            "usr/lib/systemd/system-generators/systemd-fstab-generator",
            "boot/vmlinuz-6.12",
        ] {
            assert!(kept(path), "{path}");
        }
        for path in [
            "usr/share/doc/mount/changelog.gz",
            "usr/share/man/man8/mount.8.gz",
            "usr/lib/x86_64-linux-gnu/gconv/IBM037.so",
            "usr/lib/modules/6.12/kernel/drivers/gpu/drm/amd/amdgpu/amdgpu.ko.xz",
            "usr/lib/linux-image-6.12/broadcom/bcm2712-rpi-5-b.dtb",
            "usr/lib/linux-image-6.12/allwinner/sun50i.dtb",
            "usr/lib/raspi-firmware/start_x.elf",
            "usr/lib/systemd/system-generators/systemd-getty-generator",
            "boot/System.map-6.12",
        ] {
            assert!(!kept(path), "{path}");
        }
    }

    #[test]
    fn for_a_recipe_with_modules_all_of_them_are_kept() {
        let overlays = Overlays::builtin();
        let plain = Keep::of_base(&overlays, PruneOptions::default()).unwrap();
        let options = PruneOptions {
            modules: true,
            ..PruneOptions::default()
        };
        let all = Keep::of_base(&overlays, options).unwrap();
        let module = TreePath::new("usr/lib/modules/6.12/kernel/sound/core/snd.ko.xz").unwrap();
        let manual = TreePath::new("usr/share/man/man8/mount.8.gz").unwrap();
        assert!(
            !plain.judge().unwrap().stays(&module)
                && all.judge().unwrap().stays(&module)
                && !all.judge().unwrap().stays(&manual)
        );
        assert_ne!(plain.digest(), all.digest());
    }

    #[test]
    fn a_wrong_line_is_named() {
        let mut overlays = Overlays::builtin();
        let mut own = imgbuild_base::Tree::new();
        own.put_file(
            TreePath::new(BASE).unwrap(),
            imgbuild_base::Meta::root(0o644, imgbuild_base::Epoch::ZERO),
            "# one\nremove usr\n",
        );
        overlays.replace(own);
        let error = Keep::of_base(&overlays, PruneOptions::default()).unwrap_err();
        assert!(
            matches!(error, OverlayError::Line { line: 2, .. }),
            "{error}"
        );
    }

    #[test]
    fn scripts_find_what_the_image_goes_without() {
        let overlays = Overlays::builtin();
        let base = Keep::of_base(&overlays, PruneOptions::default()).unwrap();
        let base = base.judge().unwrap();
        let script = TreePath::new("etc/init.d/cron").unwrap();
        assert!(base.is_unpacked(&script) && !base.stays(&script));
        let named = Keep::of_named(&overlays, PruneOptions::default()).unwrap();
        let named = named.judge().unwrap();
        let manual = TreePath::new("usr/share/man/man8/cron.8.gz").unwrap();
        assert!(named.stays(&script) && !named.is_unpacked(&manual));
        let options = PruneOptions {
            docs: true,
            ..PruneOptions::default()
        };
        let documented = Keep::of_named(&overlays, options).unwrap();
        assert!(documented.judge().unwrap().stays(&manual));
    }
}
