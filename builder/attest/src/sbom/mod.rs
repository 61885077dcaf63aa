//! The software bill of materials (SBOM) of the images, in CycloneDX 1.6 (ECMA-424).
//!
//! Go module hashes come from go.sum and are labelled SHA-256, as in CycloneDX's own Go tools; the
//! `imgbuild:hash` property notes this. `licenses` holds the machine-readable licences from a
//! package's copyright file, or else NOASSERTION. The `imgbuild:copyright` property names the file
//! in the package that has the full text.

mod component;
mod scanners;

pub use scanners::{SourcePackage, identity};

use crate::licence::Licence;
use crate::manifest::Builder;
use crate::material::{Material, MaterialKind};
use component::{Hash, LicenceChoice, Property, SbomComponent};
use imgbuild_base::{Arch, Digest, Epoch};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use time::OffsetDateTime;
use time::format_description::well_known::Rfc3339;

/// The content of the images for one architecture.
#[derive(Clone, Debug)]
pub struct ImageContent<'a> {
    pub name: &'a str,
    pub arch: Arch,
    /// The build timestamp.
    pub epoch: Epoch,
    /// All components, in any order.
    pub parts: Vec<SbomItem>,
    /// Debian's major version.
    pub debian: &'a str,
    pub embedded: BTreeSet<EmbeddedModule>,
    /// The recipe's public files, with their SHA-256.
    pub files: BTreeSet<(String, Digest)>,
}

/// Go code embedded in a downloaded binary. It has no hash in the SBOM, because the lock pins only
/// the download.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum EmbeddedModule {
    Module { path: String, version: String },
    StandardLibrary { go: String },
}

/// A component of the images.
#[derive(Clone, Debug)]
pub struct SbomItem {
    pub material: Material,
    /// Set for Debian packages.
    pub source: Option<SourcePackage>,
    /// Empty if unknown.
    pub licences: BTreeSet<Licence>,
    /// The file that contains the licence texts.
    pub copyright: Option<String>,
    /// The component's files that are copied unmodified to the boot partition, with their SHA-256.
    pub files: BTreeMap<String, Digest>,
}

/// A human-readable summary of an SBOM entry.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct ListedPackage<'a> {
    pub name: &'a str,
    pub version: &'a str,
    pub licences: Vec<&'a str>,
}

/// A software bill of materials.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Bom {
    bom_format: String,
    spec_version: String,
    serial_number: String,
    version: u32,
    metadata: SbomMetadata,
    components: Vec<SbomComponent>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct SbomMetadata {
    timestamp: String,
    tools: SbomTools,
    component: SbomComponent,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct SbomTools {
    components: Vec<SbomComponent>,
}

impl Bom {
    /// Creates the SBOM for `content`.
    ///
    /// # Errors
    /// Fails if the timestamp is out of range or the SBOM cannot be serialised.
    pub fn new(content: &ImageContent<'_>) -> Result<Self, BomError> {
        let mut parts: Vec<&SbomItem> = content.parts.iter().collect();
        parts.sort_by(|a, b| a.material.cmp(&b.material));
        let mut components: Vec<SbomComponent> = parts
            .into_iter()
            .map(|part| package_component(part, content.debian))
            .collect();
        for module in &content.embedded {
            let module = match module {
                EmbeddedModule::Module { path, version } => scanners::go_module(path, version),
                EmbeddedModule::StandardLibrary { go } => scanners::standard_library(go),
            };
            if components.iter().all(|known| known.purl != module.purl) {
                components.push(module);
            }
        }
        components.extend(
            content
                .files
                .iter()
                .map(|(path, digest)| file_component((path, digest))),
        );
        components.push(scanners::debian_component(content.debian));
        let builder = Builder::this();
        let mut bom = Self {
            bom_format: "CycloneDX".to_owned(),
            spec_version: "1.6".to_owned(),
            serial_number: String::new(),
            version: 1,
            metadata: SbomMetadata {
                timestamp: format_timestamp(content.epoch)?,
                tools: SbomTools {
                    components: vec![SbomComponent {
                        kind: "application".to_owned(),
                        name: builder.name,
                        version: builder.version,
                        ..SbomComponent::default()
                    }],
                },
                component: SbomComponent {
                    // Trivy would mistake an "operating-system" component for the distribution.
                    kind: "container".to_owned(),
                    reference: format!("{}-{}", content.name, content.arch),
                    name: content.name.to_owned(),
                    ..SbomComponent::default()
                },
            },
            components,
        };
        bom.serial_number = derive_serial_number(&serde_json::to_vec(&bom)?);
        Ok(bom)
    }

    /// Parses an SBOM.
    ///
    /// # Errors
    /// Returns [`BomError`] if the text is not CycloneDX 1.6 with the expected structure.
    pub fn read(text: &[u8]) -> Result<Self, BomError> {
        let bom: Self = serde_json::from_slice(text)?;
        match (&*bom.bom_format, &*bom.spec_version) {
            ("CycloneDX", "1.6") => Ok(bom),
            (format, version) => Err(BomError::Format(format!("{format} {version}"))),
        }
    }

    /// Returns the hash of every component, keyed by the [`identity`] of its package URL.
    pub fn contents(&self) -> BTreeMap<String, Digest> {
        self.components
            .iter()
            .filter(|part| part.kind != "file")
            .filter_map(|part| Some((identity(&part.purl), part.hashes.first()?.content)))
            .collect()
    }

    /// Iterates over the components in SBOM order, for display.
    pub fn listed(&self) -> impl Iterator<Item = ListedPackage<'_>> {
        self.components
            .iter()
            .filter(|part| !part.purl.is_empty())
            .map(|part| ListedPackage {
                name: &part.name,
                version: &part.version,
                licences: part.licenses.iter().map(|one| one.license.name()).collect(),
            })
    }

    /// Returns the name of the SBOM's subject and the tool that generated it.
    pub fn subject_and_builder(&self) -> (&str, Option<Builder>) {
        let tool = self.metadata.tools.components.first();
        let builder = tool.map(|tool| Builder {
            name: tool.name.clone(),
            version: tool.version.clone(),
        });
        (&self.metadata.component.name, builder)
    }
}

#[derive(Debug, thiserror::Error)]
pub enum BomError {
    #[error("the bill of materials cannot be read: {0}")]
    Json(#[from] serde_json::Error),
    #[error("the bill of materials is {0}, expected CycloneDX 1.6")]
    Format(String),
    #[error("the timestamp {0} is out of range")]
    Time(Epoch),
}

fn package_component(part: &SbomItem, debian: &str) -> SbomComponent {
    let material = &part.material;
    let property = |name: &str, value: &str| Property {
        name: format!("imgbuild:{name}"),
        value: value.to_owned(),
    };
    let mut properties: Vec<Property> = Vec::new();
    if let Some(file) = &part.copyright {
        properties.push(property("copyright", file));
    }
    match material.kind {
        MaterialKind::GoModule => properties.push(property("hash", "h1 in go.sum")),
        MaterialKind::StandardLibrary => properties.push(property("hash", "of the toolchain")),
        _ => {}
    }
    let unknown = [Licence::not_asserted()];
    let known = part.licences.iter();
    let licences: Vec<&Licence> = if part.licences.is_empty() {
        unknown.iter().collect()
    } else {
        known.collect()
    };
    let named = match material.kind {
        MaterialKind::StandardLibrary => scanners::standard_library(&material.version),
        kind => SbomComponent {
            kind: match kind {
                MaterialKind::Archive | MaterialKind::Download | MaterialKind::Toolchain => {
                    "application"
                }
                MaterialKind::ContainerImage => "container",
                // This includes firmware, because Trivy skips components of type "firmware".
                _ => "library",
            }
            .to_owned(),
            reference: material.purl.clone(),
            name: material.name.clone(),
            version: material.version.clone(),
            purl: material.purl.clone(),
            ..SbomComponent::default()
        },
    };
    let mut component = SbomComponent {
        hashes: vec![sha256_hash(material.digest)],
        licenses: licences
            .into_iter()
            .map(|one| LicenceChoice {
                license: one.clone(),
            })
            .collect(),
        components: part.files.iter().map(file_component).collect(),
        properties,
        ..named
    };
    if let Some(source) = &part.source {
        scanners::add_source(&mut component, source, debian);
    }
    component
}

fn file_component((path, digest): (&String, &Digest)) -> SbomComponent {
    SbomComponent {
        kind: "file".to_owned(),
        name: path.clone(),
        hashes: vec![sha256_hash(*digest)],
        ..SbomComponent::default()
    }
}

fn sha256_hash(content: Digest) -> Hash {
    Hash {
        alg: "SHA-256".to_owned(),
        content,
    }
}

fn format_timestamp(epoch: Epoch) -> Result<String, BomError> {
    let seconds = i64::try_from(epoch.seconds()).ok();
    let time = seconds.and_then(|seconds| OffsetDateTime::from_unix_timestamp(seconds).ok());
    time.and_then(|time| time.format(&Rfc3339).ok())
        .ok_or(BomError::Time(epoch))
}

/// Derives a UUID from the SBOM's hash (RFC 9562, version 8).
fn derive_serial_number(bom: &[u8]) -> String {
    let mut id = [0; 16];
    id.copy_from_slice(&Digest::of(bom).as_bytes()[..16]);
    id[6] = id[6] & 0x0f | 0x80;
    id[8] = id[8] & 0x3f | 0x80;
    let hex = hex::encode(id);
    let (a, b, c, d, e) = (
        &hex[..8],
        &hex[8..12],
        &hex[12..16],
        &hex[16..20],
        &hex[20..],
    );
    format!("urn:uuid:{a}-{b}-{c}-{d}-{e}")
}
