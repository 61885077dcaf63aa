//! The parts of a bill of materials that vulnerability scanners depend on.
//!
//! A scanner that does not find them skips the package and reports no error. Trivy's rules are in
//! `pkg/sbom/io/decode.go` of its source, Syft's and Grype's in Syft's `cyclonedxutil/helpers`.

use super::{Property, SbomComponent};
use crate::material::{encoded, golang};

/// The source package of a Debian package. Debian tracks vulnerabilities by it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SourcePackage {
    name: String,
    version: String,
}

impl SourcePackage {
    /// Parses a package's `Source` field, `NAME` or `NAME (VERSION)`. Missing parts are the same as the
    /// package's own (Debian Policy 5.6.1).
    pub fn new(field: Option<&str>, package: &str, version: &str) -> Self {
        let field = field.unwrap_or(package);
        let (name, version) = field.split_once('(').unwrap_or((field, version));
        Self {
            name: name.trim().to_owned(),
            version: version.trim_end_matches(')').trim().to_owned(),
        }
    }

    /// Grype reads the source from the qualifier `upstream`.
    fn upstream(&self, package: &SbomComponent) -> Option<String> {
        if self.version != package.version {
            Some(format!("{}@{}", self.name, self.version))
        } else {
            (self.name != package.name).then(|| self.name.clone())
        }
    }

    fn trivy_properties(&self) -> impl Iterator<Item = Property> {
        let (epoch, rest) = self.version.split_once(':').unwrap_or(("", &self.version));
        let (version, release) = rest.rsplit_once('-').unwrap_or((rest, ""));
        [
            ("SrcName", self.name.as_str()),
            ("SrcVersion", version),
            ("SrcRelease", release),
            ("SrcEpoch", epoch),
        ]
        .into_iter()
        .filter(|(_, value)| !value.is_empty())
        .map(|(name, value)| Property {
            name: format!("aquasecurity:trivy:{name}"),
            value: value.to_owned(),
        })
    }
}

/// Tells scanners which of Debian's advisories apply. A bill must have only one operating system.
pub(super) fn debian(version: &str) -> SbomComponent {
    SbomComponent {
        kind: "operating-system".to_owned(),
        reference: format!("debian-{version}"),
        name: "debian".to_owned(),
        version: version.to_owned(),
        ..SbomComponent::default()
    }
}

/// Adds the distribution and the source to a package from Debian. Packages of others stay generic,
/// because Debian's advisories do not apply to their versions.
pub(super) fn add_source(package: &mut SbomComponent, source: &SourcePackage, debian: &str) {
    if !package.purl.starts_with("pkg:deb/") {
        return;
    }
    let mut purl = format!("{}&distro=debian-{debian}", identity(&package.purl));
    if let Some(upstream) = source.upstream(package) {
        purl = format!("{purl}&upstream={}", encoded(&upstream));
    }
    package.purl = purl;
    package.properties.extend(source.trivy_properties());
}

/// Go's standard library, for a version such as `1.26.10`. Trivy takes the version from the package
/// URL, Syft from the component, and Grype matches by CPE.
pub(super) fn standard_library(go: &str) -> SbomComponent {
    SbomComponent {
        version: format!("go{go}"),
        cpe: format!("cpe:2.3:a:golang:go:{go}:-:*:*:*:*:*:*"),
        ..go_module("stdlib", &format!("v{go}"))
    }
}

pub(super) fn go_module(path: &str, version: &str) -> SbomComponent {
    SbomComponent {
        kind: "library".to_owned(),
        reference: golang(path, version),
        name: path.to_owned(),
        version: version.to_owned(),
        purl: golang(path, version),
        ..SbomComponent::default()
    }
}

/// A package URL without the details that exist only for scanners. It is the same for a lock's entry, for
/// today's bills, and for those of older releases.
pub fn identity(purl: &str) -> String {
    let purl = purl.split_once("&distro=").map_or(purl, |(plain, _)| plain);
    purl.replace("pkg:golang/stdlib@v", "pkg:golang/std@")
}
