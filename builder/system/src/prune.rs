//! Filters package files out of images according to `overlays/base/prune.txt` and
//! `overlays/base/documentation.txt`.

use crate::{OverlayError, Overlays};
use globset::{Glob, GlobBuilder, GlobSet, GlobSetBuilder};
use imgbuild_base::{Digest, Hasher, TreePath};
use std::sync::OnceLock;

/// Pruning rules for the base packages.
const BASE: &str = "base/prune.txt";
/// Rules that remove documentation from all packages.
const DOCUMENTATION: &str = "base/documentation.txt";

/// Recipe settings that affect pruning.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct PruneOptions {
    /// Whether to keep package documentation.
    pub docs: bool,
    /// Whether to keep all kernel modules, because the recipe may request ones that are normally
    /// pruned. Unused modules are dropped when the image is composed.
    pub modules: bool,
    /// Whether to keep all Raspberry Pi firmware, because the recipe's config.txt lines may load
    /// any of it.
    pub firmware: bool,
}

/// The rules that determine which package files are kept.
#[derive(Clone, Debug)]
pub struct KeepRules {
    lines: Vec<(FilterAction, Glob)>,
    digest: Digest,
    /// Compiled on first use, since a build whose packages are already unpacked does not need it.
    judge: OnceLock<Result<FileFilter, OverlayError>>,
}

/// A compiled filter for package files. The last matching rule wins, and unmatched paths are kept.
#[derive(Clone, Debug)]
pub struct FileFilter {
    patterns: GlobSet,
    verdicts: Vec<FilterAction>,
}

/// The action that a rule applies to matching paths.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum FilterAction {
    Keep,
    /// Skipped when the package is unpacked.
    Drop,
    /// Removed after the package scripts have run.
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

impl KeepRules {
    /// Loads the rules for packages that only the base needs.
    ///
    /// # Errors
    /// Returns an [`OverlayError`] if a list is missing or a line is not `keep PATTERN`,
    /// `drop PATTERN` or `after PATTERN`.
    pub fn for_base(overlays: &Overlays, options: PruneOptions) -> Result<Self, OverlayError> {
        Self::read(overlays, &[BASE], options)
    }

    /// Loads the rules for requested packages and their dependencies, which lose only their
    /// documentation.
    pub fn for_requested(overlays: &Overlays, options: PruneOptions) -> Result<Self, OverlayError> {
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
            let list = overlays.list_lines(file)?.into_iter();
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
            let (verdict, pattern) = FilterAction::parse(text)
                .ok_or_else(|| wrong(format!("{text:?} is not `keep …`, `drop …` or `after …`")))?;
            let pattern = compile_glob(pattern).map_err(|error| wrong(error.to_string()))?;
            parsed.push((verdict, pattern));
        }
        Ok(Self {
            lines: parsed,
            digest: hasher.finish(),
            judge: OnceLock::new(),
        })
    }

    /// Returns the compiled filter.
    ///
    /// # Errors
    /// Returns an [`OverlayError`] if the patterns exceed the limits of the glob library.
    pub fn filter(&self) -> Result<&FileFilter, OverlayError> {
        let judge = self.judge.get_or_init(|| FileFilter::new(&self.lines));
        judge.as_ref().map_err(Clone::clone)
    }

    /// Returns a digest of the rules, for use in step keys.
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

    fn action_for(&self, path: &TreePath) -> FilterAction {
        let last = self.patterns.matches(path.as_str()).into_iter().max();
        last.map_or(FilterAction::Keep, |index| self.verdicts[index])
    }

    /// Whether the file, at its merged-`/usr` path, is unpacked.
    pub fn is_unpacked(&self, path: &TreePath) -> bool {
        self.action_for(path) != FilterAction::Drop
    }

    /// Whether the file ends up in the image.
    pub fn keeps(&self, path: &TreePath) -> bool {
        self.action_for(path) == FilterAction::Keep
    }
}

fn compile_glob(pattern: &str) -> Result<Glob, globset::Error> {
    GlobBuilder::new(pattern)
        .literal_separator(true)
        .empty_alternates(true)
        .build()
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::assert_matches;

    #[test]
    fn last_matching_rule_wins() {
        let keep = KeepRules::for_base(&Overlays::builtin(), PruneOptions::default()).unwrap();
        let kept = |path: &str| keep.filter().unwrap().keeps(&TreePath::new(path).unwrap());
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
    fn modules_option_keeps_all_modules() {
        let overlays = Overlays::builtin();
        let plain = KeepRules::for_base(&overlays, PruneOptions::default()).unwrap();
        let options = PruneOptions {
            modules: true,
            ..PruneOptions::default()
        };
        let all = KeepRules::for_base(&overlays, options).unwrap();
        let module = TreePath::new("usr/lib/modules/6.12/kernel/sound/core/snd.ko.xz").unwrap();
        let manual = TreePath::new("usr/share/man/man8/mount.8.gz").unwrap();
        assert!(
            !plain.filter().unwrap().keeps(&module)
                && all.filter().unwrap().keeps(&module)
                && !all.filter().unwrap().keeps(&manual)
        );
        assert_ne!(plain.digest(), all.digest());
    }

    #[test]
    fn invalid_rule_is_reported_with_its_line() {
        let mut overlays = Overlays::builtin();
        let mut own = imgbuild_base::Tree::new();
        own.put_file(
            TreePath::new(BASE).unwrap(),
            imgbuild_base::Meta::root(0o644, imgbuild_base::Epoch::ZERO),
            "# one\nremove usr\n",
        );
        overlays.replace(own);
        let error = KeepRules::for_base(&overlays, PruneOptions::default()).unwrap_err();
        assert_matches!(error, OverlayError::Line { line: 2, .. });
    }

    #[test]
    fn pruned_files_can_remain_visible_to_scripts() {
        let overlays = Overlays::builtin();
        let base = KeepRules::for_base(&overlays, PruneOptions::default()).unwrap();
        let base = base.filter().unwrap();
        let script = TreePath::new("etc/init.d/cron").unwrap();
        assert!(base.is_unpacked(&script) && !base.keeps(&script));
        let named = KeepRules::for_requested(&overlays, PruneOptions::default()).unwrap();
        let named = named.filter().unwrap();
        let manual = TreePath::new("usr/share/man/man8/cron.8.gz").unwrap();
        assert!(named.keeps(&script) && !named.is_unpacked(&manual));
        let options = PruneOptions {
            docs: true,
            ..PruneOptions::default()
        };
        let documented = KeepRules::for_requested(&overlays, options).unwrap();
        assert!(documented.filter().unwrap().keeps(&manual));
    }
}
