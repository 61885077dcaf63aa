//! Validates SBOMs and provenance against their published schemas and their inputs.
#![allow(
    clippy::unwrap_used,
    reason = "a test ends where something is not as it must be"
)]

use imgbuild_attest::licence::Licence;
use imgbuild_attest::manifest::{Builder, Packing};
use imgbuild_attest::provenance::{ReleaseOrigin, Statement, StatementError};
use imgbuild_attest::sbom::{Bom, BomError, ImageContent, SbomItem, SourcePackage, identity};
use imgbuild_attest::{FileRecord, Material, ReleasePath, json};
use imgbuild_base::{Arch, Digest, Epoch};
use prost_reflect::{DescriptorPool, DynamicMessage};
use serde_json::{Value, json};
use std::assert_matches;
use std::process::Command;

const EPOCH: Epoch = Epoch::from_u32(1_795_188_554);

fn materials() -> Vec<Material> {
    let digest = |text: &str| Digest::of(text.as_bytes());
    vec![
        Material::package("libc6", "2.41-12", "amd64", "trixie", digest("libc6")),
        Material::package(
            "raspi-firmware",
            "1:1.20250430+ds-2",
            "all",
            "trixie",
            digest("firmware"),
        ),
        Material::go_module("go.etcd.io/etcd/server/v3", "v3.6.16", digest("server")),
        Material::archive("v3.6.16", Arch::Amd64, digest("archive")),
        Material::toolchain("v0.0.1-go1.26.10.linux-amd64", digest("go")),
        Material::standard_library("1.26.10", digest("go")),
    ]
}

fn bom() -> Bom {
    let licences = [Licence::of_debian("GPL-2+"), Licence::of_debian("own")];
    let parts = materials()
        .into_iter()
        .filter(|material| material.kind.is_contained())
        .map(|material| SbomItem {
            copyright: Some(format!("/usr/share/doc/{}/copyright", material.name)),
            licences: match material.name.as_str() {
                "libc6" => licences.iter().cloned().collect(),
                _ => Default::default(),
            },
            files: match material.name.as_str() {
                "raspi-firmware" => [("start.elf".to_owned(), Digest::of(b"elf"))].into(),
                _ => Default::default(),
            },
            source: (material.name == "libc6")
                .then(|| SourcePackage::new(Some("glibc (1:2.41-1)"), "libc6", "2.41-12")),
            material,
        })
        .collect();
    let content = ImageContent {
        files: Default::default(),
        name: "vm-3node",
        arch: Arch::Amd64,
        epoch: EPOCH,
        parts,
        debian: "13",
        embedded: Default::default(),
    };
    Bom::new(&content).unwrap()
}

fn schema(text: &str) -> jsonschema::Resource {
    jsonschema::Resource::from_contents(serde_json::from_str(text).unwrap())
}

/// Builds a validator from the published CycloneDX 1.6 schema and the schemas that it references.
fn validator() -> jsonschema::Validator {
    let at = |name: &str| format!("http://cyclonedx.org/schema/{name}.SNAPSHOT.schema.json");
    let whole = include_str!("schemas/bom-1.6.schema.json");
    let licences = schema(include_str!("schemas/spdx.schema.json"));
    let signatures = schema(include_str!("schemas/jsf-0.82.schema.json"));
    let referenced = jsonschema::Registry::new()
        .extend([(at("spdx"), licences), (at("jsf-0.82"), signatures)])
        .and_then(|registry| registry.prepare())
        .unwrap();
    jsonschema::options()
        .should_validate_formats(true)
        .with_registry(&referenced)
        .build(&serde_json::from_str(whole).unwrap())
        .unwrap()
}

#[track_caller]
fn assert_valid(bom: &Value) {
    let validator = validator();
    let errors: Vec<String> = validator
        .iter_errors(bom)
        .map(|error| format!("{}: {error}", error.instance_path()))
        .collect();
    assert!(errors.is_empty(), "{errors:#?}");
}

#[test]
fn sbom_is_valid_and_complete() {
    let text = json(&bom()).unwrap();
    assert_eq!(text, json(&bom()).unwrap(), "the same every time");
    let value: Value = serde_json::from_str(&text).unwrap();
    assert_valid(&value);
    assert_eq!(value["metadata"]["timestamp"], "2026-11-20T15:29:14Z");
    let components = value["components"].as_array().unwrap();
    assert_eq!(components.len(), 6, "Debian, and all but the toolchain");
    let kinds: Vec<&str> = components
        .iter()
        .map(|one| one["type"].as_str().unwrap())
        .collect();
    assert_eq!(
        kinds,
        [
            "library",
            "library",
            "library",
            "application",
            "library",
            "operating-system"
        ]
    );
    assert_eq!(
        components[0]["purl"],
        "pkg:deb/debian/libc6@2.41-12?arch=amd64&distro=debian-13&upstream=glibc%401:2.41-1"
    );
    let licences = &components[0]["licenses"];
    assert_eq!(
        *licences,
        json!([{"license": {"id": "GPL-2.0-or-later"}}, {"license": {"name": "own"}}])
    );
    assert_eq!(
        components[2]["licenses"],
        json!([{"license": {"name": "NOASSERTION"}}])
    );
    assert_eq!(components[1]["components"][0]["name"], "start.elf");

    let read = Bom::read(text.as_bytes()).unwrap();
    assert_eq!(read, bom());
    for material in materials() {
        let listed = read.contents().get(&identity(&material.purl)).copied();
        let expected = material.kind.is_contained().then_some(material.digest);
        assert_eq!(listed, expected, "{}", material.purl);
    }
}

/// Up to commit 2e30602, SBOMs used the same package URLs as the provenance.
#[test]
fn sbom_from_older_release_has_the_same_contents() {
    let mut old = serde_json::to_value(bom()).unwrap();
    let components = old["components"].as_array_mut().unwrap();
    components.pop();
    components[0]["purl"] = json!("pkg:deb/debian/libc6@2.41-12?arch=amd64&distro=trixie");
    components[4]["purl"] = json!("pkg:golang/std@1.26.10");
    let old = Bom::read(old.to_string().as_bytes()).unwrap();
    assert_eq!(old.contents(), bom().contents());
}

/// Checks the validator itself: invalid CycloneDX must fail.
#[test]
fn schema_rejects_an_invalid_sbom() {
    let good = serde_json::to_value(bom()).unwrap();
    let spoil: [(&str, Value); 4] = [
        ("/components/0/type", json!("thing")),
        ("/components/0/licenses/0/license/id", json!("GPL-2+")),
        ("/components/0/hashes/0/content", json!("00")),
        ("/serialNumber", json!("7")),
    ];
    for (at, with) in spoil {
        let mut bad = good.clone();
        *bad.pointer_mut(at).unwrap() = with;
        assert!(!validator().is_valid(&bad), "{at}");
    }
}

#[test]
fn rejects_other_sbom_formats() {
    let text = json(&bom()).unwrap().replace("\"1.6\"", "\"1.4\"");
    assert_matches!(Bom::read(text.as_bytes()), Err(BomError::Format(_)));
    assert_matches!(Bom::read(b"{}"), Err(BomError::Json(_)));
}

fn statement() -> Statement {
    let file = |path: &str| FileRecord {
        path: path.parse().unwrap(),
        size: 1,
        sha256: Digest::of(path.as_bytes()),
    };
    let outputs: Vec<(ReleasePath, Digest)> = ["manifest.json", "a.img.zst"]
        .map(|path| (path.parse().unwrap(), Digest::of(path.as_bytes())))
        .into();
    Statement::new(&ReleaseOrigin {
        name: "vm-3node",
        builder: &Builder::this(),
        epoch: EPOCH,
        recipe: &file("recipe/vm-3node.toml"),
        lock: &file("recipe/vm-3node.lock"),
        secrets: false,
        packing: Packing::Zstd,
        materials: &materials(),
        outputs: &outputs,
    })
}

/// Compiles the protobuf definitions that in-toto and SLSA publish instead of JSON schemas.
fn protocol() -> DescriptorPool {
    let schemas = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/schemas");
    let compiled = Command::new("protoc")
        .args(["--include_imports", "--descriptor_set_out=/dev/stdout"])
        .args(["--proto_path", schemas, "--proto_path=/usr/include"])
        .arg("in_toto_attestation/v1/statement.proto")
        .arg("in_toto_attestation/predicates/provenance/v1/provenance.proto")
        .output()
        .expect("protoc must be installed: apt-get install protobuf-compiler libprotobuf-dev");
    assert!(compiled.status.success(), "{compiled:?}");
    DescriptorPool::decode(compiled.stdout.as_slice()).unwrap()
}

/// Checks a statement and its predicate against the published definitions, rejecting unknown fields
/// and wrong types.
fn is_as_published(statement: &Value) -> Result<(), serde_json::Error> {
    let pool = protocol();
    let read = |name: &str, value: &Value| {
        let message = pool.get_message_by_name(name).unwrap();
        DynamicMessage::deserialize(message, value).map(|_| ())
    };
    read("in_toto_attestation.v1.Statement", statement)?;
    let provenance = "in_toto_attestation.predicates.provenance.v1.Provenance";
    read(provenance, &statement["predicate"])
}

#[test]
fn provenance_matches_the_published_schema() {
    let good = serde_json::to_value(statement()).unwrap();
    is_as_published(&good).unwrap();
    type Change = fn(&mut Value);
    let changes: [Change; 5] = [
        |value| value["subjects"] = value["subject"].clone(),
        |value| value["subject"][0]["digest"]["sha256"] = json!(7),
        |value| value["predicate"]["buildDefinition"]["buildTypes"] = json!("other"),
        |value| value["predicate"]["runDetails"]["builder"]["id"] = json!([]),
        |value| value["predicate"]["runDetails"]["metadata"] = json!({ "startedOn": "today" }),
    ];
    for change in changes {
        let mut bad = good.clone();
        change(&mut bad);
        assert!(is_as_published(&bad).is_err(), "{bad}");
    }
}

/// Covers the requirements that the schemas do not express, from version 1 of in-toto's attestation
/// framework (Statement, ResourceDescriptor, DigestSet) and of SLSA provenance.
#[test]
fn provenance_has_every_required_field() {
    let value = serde_json::to_value(statement()).unwrap();
    assert_eq!(value["_type"], "https://in-toto.io/Statement/v1");
    assert_eq!(value["predicateType"], "https://slsa.dev/provenance/v1");
    let hex = |text: &Value| {
        let text = text.as_str().unwrap();
        assert_eq!(text.len(), 64, "{text}");
        assert!(text.bytes().all(|b| b"0123456789abcdef".contains(&b)));
    };
    let subjects = value["subject"].as_array().unwrap();
    assert_eq!(subjects.len(), 2);
    for subject in subjects {
        assert!(!subject["name"].as_str().unwrap().is_empty());
        hex(&subject["digest"]["sha256"]);
    }
    let predicate = &value["predicate"];
    let definition = &predicate["buildDefinition"];
    assert!(definition["buildType"].as_str().unwrap().contains("://"));
    assert!(definition["externalParameters"].is_object());
    assert!(definition["internalParameters"].is_object());
    let dependencies = definition["resolvedDependencies"].as_array().unwrap();
    assert_eq!(dependencies.len(), 2 + 5, "all but the standard library");
    for dependency in dependencies {
        assert!(!dependency["uri"].as_str().unwrap().is_empty());
        let digests = dependency["digest"].as_object().unwrap();
        assert_eq!(digests.len(), 1);
        for (algorithm, digest) in digests {
            assert!(["sha256", "goModuleH1"].contains(&algorithm.as_str()));
            hex(digest);
        }
    }
    let builder = &predicate["runDetails"]["builder"];
    assert!(builder["id"].as_str().unwrap().contains("://"));
    assert!(builder["version"]["imgbuild"].is_string());
    // No run metadata, such as times or host details.
    assert_eq!(predicate["runDetails"].as_object().unwrap().len(), 1);
}

#[test]
fn provenance_round_trips() {
    let text = serde_json::to_string(&statement()).unwrap();
    let read = Statement::read(text.as_bytes()).unwrap();
    assert_eq!(read, statement());
    assert!(read.is_by(&Builder::this()));
    let subject: ReleasePath = "manifest.json".parse().unwrap();
    assert_eq!(
        read.subjects()[&subject],
        Some(Digest::of(b"manifest.json"))
    );
    let other = text.replace("slsa.dev/provenance/v1", "slsa.dev/provenance/v2");
    assert_matches!(
        Statement::read(other.as_bytes()),
        Err(StatementError::Type { .. })
    );
}
