//! Versions of the linked compression libraries.
//!
//! Different versions of a library may compress the same input differently. Any key that identifies
//! compressed output by its inputs, such as a step key or the key of an image in the output
//! directory, must therefore include the library version.

/// A compression library.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Library {
    /// libzstd, used for squashfs layers, `.zst` images and the initramfs.
    Zstd,
    /// liblzma from XZ Utils, used for `.xz` images.
    Liblzma,
    /// zlib-rs via flate2, used for gzip archives and for compressed qcow2 and VMDK clusters.
    ZlibRs,
}

/// The version of the `liblzma-sys` crate, which vendors liblzma.
const LIBLZMA_SYS: &str = "0.4.11";
/// The version of the `zlib-rs` crate.
const ZLIB_RS: &str = "0.6.10";

impl Library {
    /// Returns the name and version, such as `zstd 1.6.0`.
    pub fn version(self) -> String {
        match self {
            Self::Zstd => format!("zstd {}", zstd::zstd_safe::version_string()),
            Self::Liblzma => format!("liblzma-sys {LIBLZMA_SYS}"),
            Self::ZlibRs => format!("zlib-rs {ZLIB_RS}"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the versions of a crate in the workspace's `Cargo.lock`.
    fn locked(name: &str) -> Vec<String> {
        let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../../Cargo.lock");
        let text = fs_err::read_to_string(path).unwrap();
        let name = format!("name = \"{name}\"");
        text.split("[[package]]")
            .filter(|package| package.lines().any(|line| line == name))
            .filter_map(|package| {
                let line = package
                    .lines()
                    .find_map(|line| line.strip_prefix("version = "));
                Some(line?.trim_matches('"').to_owned())
            })
            .collect()
    }

    /// If this fails, a library was updated. Set its constant above to the new version so that its
    /// output gets new cache keys.
    #[test]
    fn library_versions_match_cargo_lock() {
        assert_eq!(locked("liblzma-sys"), [LIBLZMA_SYS]);
        assert_eq!(locked("zlib-rs"), [ZLIB_RS]);
        let zstd = locked("zstd-sys");
        let [zstd] = &zstd[..] else {
            panic!("one zstd-sys is expected, found {zstd:?}");
        };
        let (_, source) = zstd.split_once("+zstd.").unwrap();
        assert_eq!(Library::Zstd.version(), format!("zstd {source}"));
    }
}
