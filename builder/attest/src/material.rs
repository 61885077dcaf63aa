use imgbuild_base::{Arch, Digest};

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
/// An input to the images, as identified in SBOMs and provenance.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Material {
    pub kind: MaterialKind,
    pub name: String,
    pub version: String,
    /// Package URL (ECMA-427).
    pub purl: String,
    /// SHA-256 of the file. For a Go module, the "h1" hash from go.sum.
    pub digest: Digest,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum MaterialKind {
    Package,
    /// A Debian package with code for processors other than the main CPU.
    Firmware,
    /// A module that etcd was compiled from.
    GoModule,
    /// An upstream archive of prebuilt binaries.
    Archive,
    /// A file from a recipe's `[[download]]`.
    Download,
    ContainerImage,
    /// Go's standard library, which ships with the compiler.
    StandardLibrary,
    /// A compiler, which is not itself part of the images.
    Toolchain,
}

impl MaterialKind {
    /// Whether the material is included in the images.
    pub const fn is_contained(self) -> bool {
        !matches!(self, Self::Toolchain)
    }

    /// Whether the material is downloaded separately.
    pub const fn is_fetched(self) -> bool {
        !matches!(self, Self::StandardLibrary)
    }
}

impl Material {
    /// Describes a Debian package. `arch` is as in its file name, and `digest` is that of the .deb.
    pub fn package(name: &str, version: &str, arch: &str, suite: &str, digest: Digest) -> Self {
        let firmware = name.starts_with("firmware-") || name.ends_with("-firmware");
        let (plain, code) = (percent_encode(name), percent_encode(version));
        let suite = percent_encode(suite);
        Self {
            kind: if firmware {
                MaterialKind::Firmware
            } else {
                MaterialKind::Package
            },
            purl: format!("pkg:deb/debian/{plain}@{code}?arch={arch}&distro={suite}"),
            name: name.to_owned(),
            version: version.to_owned(),
            digest,
        }
    }

    /// Describes a .deb package that does not come from Debian.
    pub fn own_package(name: &str, version: &str, arch: &str, digest: Digest) -> Self {
        let (plain, code) = (percent_encode(name), percent_encode(version));
        Self {
            purl: format!("pkg:generic/{plain}@{code}?arch={arch}"),
            ..Self::package(name, version, arch, "", digest)
        }
    }

    /// Describes a Go module, given its hash from go.sum.
    pub fn go_module(path: &str, version: &str, h1: Digest) -> Self {
        Self {
            kind: MaterialKind::GoModule,
            purl: go_module_purl(path, version),
            name: path.to_owned(),
            version: version.to_owned(),
            digest: h1,
        }
    }

    /// Describes a host's Go toolchain. `version` is the toolchain module's version, and `digest`
    /// is that of its bundle.
    pub fn toolchain(version: &str, digest: Digest) -> Self {
        let module = "golang.org/toolchain";
        Self {
            kind: MaterialKind::Toolchain,
            purl: go_module_purl(module, version),
            name: module.to_owned(),
            version: version.to_owned(),
            digest,
        }
    }

    /// Describes the standard library of a Go version. `digest` is that of the toolchain that
    /// contains it.
    pub fn standard_library(go: &str, digest: Digest) -> Self {
        Self {
            kind: MaterialKind::StandardLibrary,
            purl: go_module_purl("std", go),
            name: "std".to_owned(),
            version: go.to_owned(),
            digest,
        }
    }

    /// Describes a downloaded file. Without a version, the start of its digest stands in for one.
    pub fn download(name: &str, version: Option<&str>, url: &str, digest: Digest) -> Self {
        let version = version.map_or_else(|| digest.short(), str::to_owned);
        Self {
            kind: MaterialKind::Download,
            purl: format!(
                "pkg:generic/{}@{}?download_url={}",
                percent_encode(name),
                percent_encode(&version),
                percent_encode(url)
            ),
            name: name.to_owned(),
            version,
            digest,
        }
    }

    /// Describes a container image named `REGISTRY/REPOSITORY:TAG`, optionally followed by a digest.
    pub fn container_image(reference: &str, digest: Digest) -> Self {
        let reference = reference.split('@').next().unwrap_or_default();
        let (name, tag) = reference.rsplit_once(':').unwrap_or((reference, ""));
        Self {
            kind: MaterialKind::ContainerImage,
            purl: format!(
                "pkg:oci/{}@sha256%3A{digest}?repository_url={}&tag={}",
                percent_encode(name.rsplit('/').next().unwrap_or_default()),
                percent_encode(name),
                percent_encode(tag)
            ),
            name: name.to_owned(),
            version: tag.to_owned(),
            digest,
        }
    }

    /// Describes an upstream etcd archive.
    pub fn archive(tag: &str, arch: Arch, digest: Digest) -> Self {
        let code = percent_encode(tag);
        Self {
            kind: MaterialKind::Archive,
            purl: format!("pkg:github/etcd-io/etcd@{code}?arch={}", arch.goarch()),
            name: "etcd".to_owned(),
            version: tag.to_owned(),
            digest,
        }
    }
}

/// Returns a Go module's package URL. The purl type definition requires lowercase.
pub(crate) fn go_module_purl(path: &str, version: &str) -> String {
    let parts: Vec<String> = path.split('/').map(percent_encode).collect();
    let path = parts.join("/").to_ascii_lowercase();
    format!("pkg:golang/{path}@{}", percent_encode(version))
}

/// Percent-encodes text for a package URL. Every byte except letters, digits, `.`, `-`, `_`, `~`
/// and `:` is escaped.
pub(crate) fn percent_encode(text: &str) -> String {
    const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC
        .remove(b'.')
        .remove(b'-')
        .remove(b'_')
        .remove(b'~')
        .remove(b':');
    utf8_percent_encode(text, ESCAPED).to_string()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn formats_package_urls() {
        let digest = Digest::of(b"");
        let package = Material::package("g++", "1:1.37.0-6+b9", "amd64", "trixie", digest);
        assert_eq!(
            package.purl,
            "pkg:deb/debian/g%2B%2B@1:1.37.0-6%2Bb9?arch=amd64&distro=trixie"
        );
        assert_eq!(package.kind, MaterialKind::Package);
        let own = Material::own_package("sensord", "1.4", "arm64", digest);
        assert_eq!(own.purl, "pkg:generic/sensord@1.4?arch=arm64");
        let module = Material::go_module("github.com/BurntSushi/toml", "v1.0.0+x", digest);
        assert_eq!(
            module.purl,
            "pkg:golang/github.com/burntsushi/toml@v1.0.0%2Bx"
        );
        let firmware = Material::package("raspi-firmware", "1", "all", "trixie", digest);
        assert_eq!(firmware.kind, MaterialKind::Firmware);
        assert!(
            !Material::toolchain("v0.0.1-go1.26.1.linux-amd64", digest)
                .kind
                .is_contained()
        );
    }
}
