//! Build provenance of a release: SLSA provenance v1 in an in-toto statement v1.
//!
//! The build type is imgbuild's release process. Its external parameters are `name` (the release
//! name), `recipe` and `lock` (the release files that define it), `secrets` (whether per-node
//! images are included) and `packing`. Its only internal parameter is `epoch`, the build timestamp.
//! The resolved dependencies are the recipe, the lock and everything that the lock pins. Every run
//! produces the same release, so no run metadata is recorded.

use crate::file::{FileRecord, ReleasePath};
use crate::manifest::{Builder, Packing};
use crate::material::{Material, MaterialKind};
use imgbuild_base::{Digest, Epoch};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The statement's type (in-toto attestation framework v1).
const STATEMENT: &str = "https://in-toto.io/Statement/v1";
/// The predicate's type (SLSA v1).
const PREDICATE: &str = "https://slsa.dev/provenance/v1";
const BUILD_TYPE: &str = "https://imgbuild.invalid/release/v1";
/// Builder ID of imgbuild, regardless of where it runs.
const BUILDER: &str = "https://imgbuild.invalid/builder";

/// An in-toto statement: a predicate about a set of files.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Statement {
    #[serde(rename = "_type")]
    kind: String,
    subject: Vec<StatementSubject>,
    predicate_type: String,
    predicate: Predicate,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct StatementSubject {
    name: ReleasePath,
    digest: BTreeMap<String, Digest>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
struct Predicate {
    build_definition: BuildDefinition,
    run_details: RunDetails,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
struct BuildDefinition {
    build_type: String,
    external_parameters: External,
    internal_parameters: Internal,
    resolved_dependencies: Vec<Resource>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct External {
    name: String,
    recipe: ReleasePath,
    lock: ReleasePath,
    secrets: bool,
    packing: Packing,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct Internal {
    epoch: Epoch,
}

/// A resource descriptor (in-toto attestation framework v1).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct Resource {
    uri: String,
    digest: BTreeMap<String, Digest>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct RunDetails {
    builder: BuilderId,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct BuilderId {
    id: String,
    version: BTreeMap<String, String>,
}

/// The inputs and outputs of a release.
#[derive(Clone, Debug)]
pub struct ReleaseOrigin<'a> {
    pub name: &'a str,
    pub builder: &'a Builder,
    /// The build timestamp.
    pub epoch: Epoch,
    /// The release's copy of the recipe.
    pub recipe: &'a FileRecord,
    /// The release's copy of the lock.
    pub lock: &'a FileRecord,
    /// Whether the release includes per-node images.
    pub secrets: bool,
    pub packing: Packing,
    pub materials: &'a [Material],
    pub outputs: &'a [(ReleasePath, Digest)],
}

#[derive(Debug, thiserror::Error)]
pub enum StatementError {
    #[error("the provenance cannot be read: {0}")]
    Format(#[from] serde_json::Error),
    #[error("the provenance has type {found}, expected {expected}")]
    Type {
        found: String,
        expected: &'static str,
    },
}

impl Statement {
    /// Creates the provenance statement for a release.
    pub fn new(origin: &ReleaseOrigin<'_>) -> Self {
        let mut outputs = origin.outputs.to_vec();
        outputs.sort();
        let own = [origin.recipe, origin.lock]
            .into_iter()
            .map(|file| Resource {
                uri: file.path.to_string(),
                digest: digest_set("sha256", file.sha256),
            });
        let mut materials: Vec<&Material> = origin
            .materials
            .iter()
            .filter(|one| one.kind.is_fetched())
            .collect();
        materials.sort();
        Self {
            kind: STATEMENT.to_owned(),
            subject: outputs
                .into_iter()
                .map(|(name, sha256)| StatementSubject {
                    name,
                    digest: digest_set("sha256", sha256),
                })
                .collect(),
            predicate_type: PREDICATE.to_owned(),
            predicate: Predicate {
                build_definition: BuildDefinition {
                    build_type: BUILD_TYPE.to_owned(),
                    external_parameters: External {
                        name: origin.name.to_owned(),
                        recipe: origin.recipe.path.clone(),
                        lock: origin.lock.path.clone(),
                        secrets: origin.secrets,
                        packing: origin.packing,
                    },
                    internal_parameters: Internal {
                        epoch: origin.epoch,
                    },
                    resolved_dependencies: own
                        .chain(materials.into_iter().map(describe_material))
                        .collect(),
                },
                run_details: RunDetails {
                    builder: BuilderId {
                        id: BUILDER.to_owned(),
                        version: [(origin.builder.name.clone(), origin.builder.version.clone())]
                            .into(),
                    },
                },
            },
        }
    }

    /// Parses a statement.
    pub fn read(text: &[u8]) -> Result<Self, StatementError> {
        let statement: Self = serde_json::from_slice(text)?;
        let types = [
            (&statement.kind, STATEMENT),
            (&statement.predicate_type, PREDICATE),
            (&statement.predicate.build_definition.build_type, BUILD_TYPE),
        ];
        for (found, expected) in types {
            if found != expected {
                let found = found.clone();
                return Err(StatementError::Type { found, expected });
            }
        }
        Ok(statement)
    }

    /// Returns the subject files and their SHA-256 digests.
    pub fn subjects(&self) -> BTreeMap<&ReleasePath, Option<Digest>> {
        self.subject
            .iter()
            .map(|one| (&one.name, one.digest.get("sha256").copied()))
            .collect()
    }

    /// Returns the digests of the resolved dependencies, by URI.
    pub fn dependencies(&self) -> BTreeMap<&str, Option<Digest>> {
        self.predicate
            .build_definition
            .resolved_dependencies
            .iter()
            .map(|one| (one.uri.as_str(), one.digest.values().next().copied()))
            .collect()
    }

    /// Returns the release name.
    pub fn name(&self) -> &str {
        &self.predicate.build_definition.external_parameters.name
    }

    /// Returns whether the release includes per-node images, and how its images are compressed.
    pub fn release_options(&self) -> (bool, Packing) {
        let wishes = &self.predicate.build_definition.external_parameters;
        (wishes.secrets, wishes.packing)
    }

    /// Returns the build timestamp.
    pub fn epoch(&self) -> Epoch {
        self.predicate.build_definition.internal_parameters.epoch
    }

    /// Whether `builder` produced the release.
    pub fn is_by(&self, builder: &Builder) -> bool {
        let found = &self.predicate.run_details.builder;
        found.id == BUILDER && found.version.get(&builder.name) == Some(&builder.version)
    }
}

fn describe_material(material: &Material) -> Resource {
    // in-toto's name for the Go module hash (see "DigestSet").
    let algorithm = match material.kind {
        MaterialKind::GoModule => "goModuleH1",
        _ => "sha256",
    };
    Resource {
        uri: material.purl.clone(),
        digest: digest_set(algorithm, material.digest),
    }
}

fn digest_set(algorithm: &str, digest: Digest) -> BTreeMap<String, Digest> {
    [(algorithm.to_owned(), digest)].into()
}
