//! A CycloneDX component, as it is serialised.

use crate::licence::Licence;
use imgbuild_base::Digest;
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct SbomComponent {
    #[serde(rename = "type")]
    pub(super) kind: String,
    #[serde(rename = "bom-ref", default, skip_serializing_if = "String::is_empty")]
    pub(super) reference: String,
    pub(super) name: String,
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub(super) version: String,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(super) hashes: Vec<Hash>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(super) licenses: Vec<LicenceChoice>,
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub(super) purl: String,
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub(super) cpe: String,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(super) components: Vec<SbomComponent>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(super) properties: Vec<Property>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Hash {
    pub(super) alg: String,
    pub(super) content: Digest,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct LicenceChoice {
    pub(super) license: Licence,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Property {
    pub(super) name: String,
    pub(super) value: String,
}
