//! What a node starts that was changed while it ran: a later generation, as
//! `overlays/base/usr/lib/imgbuild/agent` leaves it on the boot partition.

use imgbuild_base::{Digest, TreePath};

/// The file that says what is started where no boot loader counts.
pub(crate) const CHOSEN: &str = "generations/chosen";
/// The file in which GRUB counts.
pub(crate) const ENVIRONMENT: &str = "loader/grubenv";

/// A generation's layers, from its list.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct GenerationLayers {
    /// Its number: 0 is what the image came with, and has no list.
    pub(crate) number: u32,
    pub(crate) kernel: Option<String>,
    /// Path and digest of each layer, lowest first.
    pub(crate) layers: Vec<(TreePath, Digest)>,
}

impl GenerationLayers {
    /// Reads the list, which ends with the digest of all that is before; nothing of a damaged one.
    pub(crate) fn of_list(number: u32, list: &str) -> Option<Self> {
        let (body, end) = list.split_at(list.rfind("end ")?);
        let end: Digest = end.strip_prefix("end ")?.trim_end().parse().ok()?;
        if Digest::of(body.as_bytes()) != end {
            return None;
        }
        let lines = body.lines().filter_map(|line| line.strip_prefix("layer "));
        let layers = lines.map(|line| {
            let (digest, path) = line.split_once(' ')?;
            Some((TreePath::new(path).ok()?, digest.parse().ok()?))
        });
        Some(Self {
            number,
            kernel: body
                .lines()
                .find_map(|line| Some(line.strip_prefix("kernel ")?.split_once(' ')?.1.to_owned())),
            layers: layers.collect::<Option<_>>()?,
        })
    }
}

/// Where the list of a generation is.
pub(crate) fn list(number: u32) -> String {
    format!("generations/{number}")
}

/// The number of the generation that was confirmed as healthy and starts next. The file [`CHOSEN`] begins with it,
/// and [`ENVIRONMENT`] has it as `good`; for systemd-boot it is that of the newest entry whose name does not
/// say how often it may be tried. On a disk that both a BIOS and UEFI start, an older agent has changed what one
/// of them starts: the other still has what the image came with.
pub(crate) fn started<'a>(
    chosen: Option<&str>,
    environment: Option<&str>,
    files: impl Iterator<Item = &'a TreePath>,
) -> Option<u32> {
    if let Some(chosen) = chosen {
        return chosen.split(' ').next()?.parse().ok();
    }
    let entries = files.filter_map(|path| {
        let name = path.as_str().strip_prefix("loader/entries/")?;
        name.strip_suffix(".conf")?.parse().ok()
    });
    let mut lines = environment.unwrap_or_default().lines();
    let good = lines.find_map(|line| line.strip_prefix("good=")?.parse().ok());
    entries.chain(good).max()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_list_counts_whole_or_not_at_all() {
        let (one, two) = (Digest::of(b"1"), Digest::of(b"2"));
        let body =
            format!("kernel {one} store/a.efi\nlayer {one} store/a.squashfs\nlayer {two} b\n");
        let list = format!("{body}end {}\n", Digest::of(body.as_bytes()));
        let found = GenerationLayers::of_list(3, &list).unwrap();
        let path = |text| TreePath::new(text).unwrap();
        assert_eq!(
            found.layers,
            [(path("store/a.squashfs"), one), (path("b"), two)]
        );
        for damaged in [&list.replace("a.sq", "b.sq"), &list[..list.len() - 9], ""] {
            assert_eq!(GenerationLayers::of_list(3, damaged), None, "{damaged}");
        }
    }

    #[test]
    fn what_is_on_trial_is_not_started_for_certain() {
        let entries = ["0.conf", "2.conf", "3+1.conf", "4+0-1.conf"]
            .map(|name| TreePath::new(&format!("loader/entries/{name}")).unwrap());
        assert_eq!(started(None, None, entries.iter()), Some(2));
        assert_eq!(
            started(Some("5 6 1 600   \n"), None, entries.iter()),
            Some(5)
        );
        assert_eq!(started(Some(""), None, entries.iter()), None);
        assert_eq!(started(None, None, [].iter()), None);
        let grub = "# GRUB Environment Block\ngood=7\nnext=8\ntries=1\n####";
        assert_eq!(started(None, Some(grub), entries.iter()), Some(7));
    }
}
