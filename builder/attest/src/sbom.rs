//! What images contain, as a CycloneDX 1.6 bill of materials (ECMA-424).
//!
//! Hashes of Go modules are those of go.sum under the name of SHA-256, as CycloneDX's own tools
//! for Go write them; the property `imgbuild:hash` says so. What a package's copyright file says
//! in a machine's words is under `licenses`; for the rest there is NOASSERTION. The property
//! `imgbuild:copyright` names the file of the package that has the text.

mod scanners;

pub use scanners::{SourcePackage, identity};

use crate::licence::Licence;
use crate::manifest::Builder;
use crate::material::{Material, MaterialKind};
use imgbuild_base::{Arch, Digest, Epoch};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use time::OffsetDateTime;
use time::format_description::well_known::Rfc3339;

/// What is in the images of an architecture.
#[derive(Clone, Debug)]
pub struct ImageContent<'a> {
    pub name: &'a str,
    pub arch: Arch,
    /// The time that stands for "now".
    pub epoch: Epoch,
    /// All that is contained, in any order.
    pub parts: Vec<SbomItem>,
    /// Debian's major version.
    pub debian: &'a str,
    pub embedded: BTreeSet<EmbeddedModule>,
}

/// Go code inside a downloaded program. It has no hash in the bill, because the lock pins only the download.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum EmbeddedModule {
    Module { path: String, version: String },
    StandardLibrary { go: String },
}

/// Something that images contain.
#[derive(Clone, Debug)]
pub struct SbomItem {
    pub material: Material,
    /// Set for Debian packages.
    pub source: Option<SourcePackage>,
    /// Its licences, if they are known.
    pub licences: BTreeSet<Licence>,
    /// The file that has the licences' texts.
    pub copyright: Option<String>,
    /// Files of it that boot partitions hold as they are, with their SHA-256.
    pub files: BTreeMap<String, Digest>,
}

/// What a person looks for in a bill.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct ListedPackage<'a> {
    pub name: &'a str,
    pub version: &'a str,
    pub licences: Vec<&'a str>,
}

/// A bill of materials.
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

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
struct SbomComponent {
    #[serde(rename = "type")]
    kind: String,
    #[serde(rename = "bom-ref", default, skip_serializing_if = "String::is_empty")]
    reference: String,
    name: String,
    #[serde(default, skip_serializing_if = "String::is_empty")]
    version: String,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    hashes: Vec<Hash>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    licenses: Vec<LicenceChoice>,
    #[serde(default, skip_serializing_if = "String::is_empty")]
    purl: String,
    #[serde(default, skip_serializing_if = "String::is_empty")]
    cpe: String,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    components: Vec<SbomComponent>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    properties: Vec<Property>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Hash {
    alg: String,
    content: Digest,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct LicenceChoice {
    license: Licence,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Property {
    name: String,
    value: String,
}

impl Bom {
    /// The bill of these contents.
    ///
    /// # Errors
    /// When the time is one that no calendar has, or the bill cannot be encoded.
    pub fn new(content: &ImageContent<'_>) -> Result<Self, BomError> {
        let mut parts: Vec<&SbomItem> = content.parts.iter().collect();
        parts.sort_by(|a, b| a.material.cmp(&b.material));
        let mut components: Vec<SbomComponent> = parts
            .into_iter()
            .map(|part| component(part, content.debian))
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
        components.push(scanners::debian(content.debian));
        let builder = Builder::this();
        let mut bom = Self {
            bom_format: "CycloneDX".to_owned(),
            spec_version: "1.6".to_owned(),
            serial_number: String::new(),
            version: 1,
            metadata: SbomMetadata {
                timestamp: timestamp(content.epoch)?,
                tools: SbomTools {
                    components: vec![SbomComponent {
                        kind: "application".to_owned(),
                        name: builder.name,
                        version: builder.version,
                        ..SbomComponent::default()
                    }],
                },
                component: SbomComponent {
                    // Trivy would take an "operating-system" for the distribution.
                    kind: "container".to_owned(),
                    reference: format!("{}-{}", content.name, content.arch),
                    name: content.name.to_owned(),
                    ..SbomComponent::default()
                },
            },
            components,
        };
        bom.serial_number = serial(&serde_json::to_vec(&bom)?);
        Ok(bom)
    }

    /// Reads the text.
    ///
    /// # Errors
    /// [`BomError`] when it is no CycloneDX 1.6 of this form.
    pub fn read(text: &[u8]) -> Result<Self, BomError> {
        let bom: Self = serde_json::from_slice(text)?;
        match (&*bom.bom_format, &*bom.spec_version) {
            ("CycloneDX", "1.6") => Ok(bom),
            (format, version) => Err(BomError::Format(format!("{format} {version}"))),
        }
    }

    /// All that is contained, by the [`identity`] of its package URL, with its hash.
    #[must_use]
    pub fn contents(&self) -> BTreeMap<String, Digest> {
        let parts = self.components.iter();
        parts
            .filter_map(|part| Some((identity(&part.purl), part.hashes.first()?.content)))
            .collect()
    }

    /// All that is contained, in the order of the bill, for people.
    pub fn listed(&self) -> impl Iterator<Item = ListedPackage<'_>> {
        let packages = self.components.iter().filter(|part| !part.purl.is_empty());
        packages.map(|part| ListedPackage {
            name: &part.name,
            version: &part.version,
            licences: part.licenses.iter().map(|one| one.license.name()).collect(),
        })
    }

    /// Whose bill it is, and which program made it.
    #[must_use]
    pub fn about(&self) -> (&str, Option<Builder>) {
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
    #[error("the time {0} has no date")]
    Time(Epoch),
}

fn component(part: &SbomItem, debian: &str) -> SbomComponent {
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
    let licences: Vec<&Licence> = match part.licences.is_empty() {
        true => unknown.iter().collect(),
        false => known.collect(),
    };
    let named = match material.kind {
        MaterialKind::StandardLibrary => scanners::standard_library(&material.version),
        kind => SbomComponent {
            kind: match kind {
                MaterialKind::Archive | MaterialKind::Toolchain => "application",
                // Also firmware: Trivy skips components of that type.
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
        hashes: vec![sha256(material.digest)],
        licenses: licences
            .into_iter()
            .map(|one| LicenceChoice {
                license: one.clone(),
            })
            .collect(),
        components: part.files.iter().map(file).collect(),
        properties,
        ..named
    };
    if let Some(source) = &part.source {
        scanners::add_source(&mut component, source, debian);
    }
    component
}

fn file((path, digest): (&String, &Digest)) -> SbomComponent {
    SbomComponent {
        kind: "file".to_owned(),
        name: path.clone(),
        hashes: vec![sha256(*digest)],
        ..SbomComponent::default()
    }
}

fn sha256(content: Digest) -> Hash {
    Hash {
        alg: "SHA-256".to_owned(),
        content,
    }
}

fn timestamp(epoch: Epoch) -> Result<String, BomError> {
    let seconds = i64::try_from(epoch.seconds()).ok();
    let time = seconds.and_then(|seconds| OffsetDateTime::from_unix_timestamp(seconds).ok());
    let text = time.and_then(|time| time.format(&Rfc3339).ok());
    text.ok_or(BomError::Time(epoch))
}

/// A UUID that follows from the bill (RFC 9562, version 8: a hash of one's own).
fn serial(bom: &[u8]) -> String {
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
