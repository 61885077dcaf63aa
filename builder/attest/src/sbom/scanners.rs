//! The parts of a bill of materials that vulnerability scanners depend on.
//!
//! If they are missing, a scanner silently skips the package. For Trivy's rules, see
//! `pkg/sbom/io/decode.go` in its source; for Syft's and Grype's, see Syft's
//! `cyclonedxutil/helpers`.

use super::component::{Property, SbomComponent};
use crate::material::{go_module_purl, percent_encode};

/// The source package of a Debian package. Debian tracks vulnerabilities per source package.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SourcePackage {
    name: String,
    version: String,
}

impl SourcePackage {
    /// Parses a package's `Source` field, `NAME` or `NAME (VERSION)`. Missing parts default to the
    /// binary package's name and version (Debian Policy 5.6.1).
    pub fn new(field: Option<&str>, package: &str, version: &str) -> Self {
        let field = field.unwrap_or(package);
        let (name, version) = field.split_once('(').unwrap_or((field, version));
        Self {
            name: name.trim().to_owned(),
            version: version.trim_end_matches(')').trim().to_owned(),
        }
    }

    /// Returns the value of the `upstream` qualifier, from which Grype reads the source package.
    fn upstream_qualifier(&self, package: &SbomComponent) -> Option<String> {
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

/// Creates the component that scanners use to select Debian's advisories. An SBOM must list only
/// one operating system.
pub(super) fn debian_component(version: &str) -> SbomComponent {
    SbomComponent {
        kind: "operating-system".to_owned(),
        reference: format!("debian-{version}"),
        name: "debian".to_owned(),
        version: version.to_owned(),
        ..SbomComponent::default()
    }
}

/// Adds the distribution and source package to a Debian package. Third-party packages stay generic,
/// because Debian's advisories do not apply to their versions.
pub(super) fn add_source(package: &mut SbomComponent, source: &SourcePackage, debian: &str) {
    if !package.purl.starts_with("pkg:deb/") {
        return;
    }
    let mut purl = format!("{}&distro=debian-{debian}", identity(&package.purl));
    if let Some(upstream) = source.upstream_qualifier(package) {
        purl = format!("{purl}&upstream={}", percent_encode(&upstream));
    }
    package.purl = purl;
    package.properties.extend(source.trivy_properties());
}

/// Creates the component for Go's standard library, given a version such as `1.26.10`. Trivy reads
/// the version from the package URL, Syft reads it from the component, and Grype matches by CPE.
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
        reference: go_module_purl(path, version),
        name: path.to_owned(),
        version: version.to_owned(),
        purl: go_module_purl(path, version),
        ..SbomComponent::default()
    }
}

/// Strips the scanner-specific details from a package URL. The result is the same for a lock entry,
/// a current SBOM and an SBOM from an older release.
pub fn identity(purl: &str) -> String {
    let purl = purl.split_once("&distro=").map_or(purl, |(plain, _)| plain);
    purl.replace("pkg:golang/stdlib@v", "pkg:golang/std@")
}
