//! Generates the seeds that are not hand-written, using imgbuild's own writers.

use crate::disks::{self, TIME, mixed_tree, tree};
use crate::programs;
use imgbuild_attest::manifest::{
    BootFile, BootRecord, Builder, DiskRecord, ImageRecord, Packing, PartitionRecord,
};
use imgbuild_attest::provenance::{ReleaseOrigin, Statement};
use imgbuild_attest::sbom::{Bom, ImageContent, SbomItem};
use imgbuild_attest::{Envelope, FileRecord, Manifest, Material, SigningKey, json};
use imgbuild_base::{Arch, ByteSize, Digest};
use imgbuild_debian::deb;
use imgbuild_formats::cpio;
use imgbuild_formats::pe::EfiProgram;
use imgbuild_fuzz_targets::archives::ar_member;
use imgbuild_fuzz_targets::keys::{PUBLIC_KEY, SECRET_KEY};
use imgbuild_pki::{
    AltName, Authority, AuthoritySpec, BootKeys, CertificateUsage, ClusterSecret, KeyKind,
    KeyLabel, LeafSpec, Validity,
};
use imgbuild_system::boot::signed;
use imgbuild_system::kmod::index;
use std::collections::{BTreeMap, BTreeSet};
use std::io::Write as _;
use std::path::Path;

/// Writes all generated seeds, leaving hand-written ones untouched.
pub(crate) fn write() {
    let dir = Path::new(env!("CARGO_MANIFEST_DIR")).join("../seeds");
    for (name, bytes) in all() {
        let path = dir.join(name);
        fs_err::create_dir_all(path.parent().unwrap()).unwrap();
        fs_err::write(path, bytes).unwrap();
    }
}

fn all() -> Vec<(&'static str, Vec<u8>)> {
    let mut seeds = disks_and_archives();
    seeds.extend(programs());
    seeds.extend(keys());
    seeds.extend(signed());
    seeds.extend(documents());
    seeds
}

fn disks_and_archives() -> Vec<(&'static str, Vec<u8>)> {
    let layer = disks::layer(&mixed_tree());
    let mut initramfs = Vec::new();
    cpio::write_newc(&mixed_tree(), &mut initramfs).unwrap();
    let package = package();
    let unpacked = deb::unpack(&package, &|_| true).unwrap();
    let stored = [&unpacked.encode_manifest(), &unpacked.pack()[..]].concat();
    let text = b"compressed twice, twice, twice, twice\n".repeat(3);
    vec![
        ("partitions/mbr", disks::mbr_disk()),
        ("partitions/gpt", disks::gpt_disk()),
        ("fat/boot", disks::boot_volume()),
        ("disk/raspberry-pi", disks::disk()),
        ("bmap/two-ranges", disks::block_map()),
        ("delta/layer", disks::with_index(layer.clone())),
        ("squashfs/mixed", layer),
        ("squashfs/empty", disks::layer(&tree(&[]))),
        ("cpio/mixed", initramfs),
        ("compressed/zst", [&[7], &zst(&text)[..]].concat()),
        ("compressed/xz", [&[7], &xz(&text)[..]].concat()),
        ("deb/small", package),
        ("deb_data/mixed", data_tar()),
        ("package/small", stored),
        ("archive/tar", data_tar()),
        ("archive/zip", zip_of("m@v1/go.mod", b"module m\n")),
        ("etcd_archive/small", etcd_tar()),
        ("go_zip/small", zip_of("m@v1/go.mod", b"module m\n")),
    ]
}

fn signed() -> Vec<(&'static str, Vec<u8>)> {
    let secret = ClusterSecret::from_bytes([7; 32]);
    let keys = BootKeys::derive(&secret, &"home".parse().unwrap(), 0).unwrap();
    // Only the headers: magic numbers, sizes, alignments and sixteen data directories.
    let mut stub = vec![0; 512];
    let fields = [
        (0, 0x5a4d),
        (60, 64),
        (64, 0x4550),
        (84, 240),
        (88, 0x20b),
        (120, 64),
        (124, 64),
        (144, 512),
        (148, 512),
        (196, 16),
    ];
    for (at, value) in fields {
        stub[at..at + 4].copy_from_slice(&u32::to_le_bytes(value));
    }
    let program = EfiProgram::parse(&stub)
        .unwrap()
        .with_sections(&[(".cmdline", b"quiet")])
        .unwrap();
    let program = EfiProgram::parse(&program).unwrap();
    let signature = keys.sign_program(program.digest()).unwrap();
    let (_, auth) = signed::enrolment_files(&keys).unwrap().remove(0);
    let list = auth.len() - keys.platform_certificate().der().len() - 44;
    vec![
        (
            "signed/program",
            program.with_signature(&signature).unwrap(),
        ),
        (
            "signed/layer",
            signed::sign_layer(b"hsqs".to_vec(), &keys).unwrap(),
        ),
        ("signed/list", auth[list..].to_vec()),
    ]
}

fn zst(bytes: &[u8]) -> Vec<u8> {
    zstd::encode_all(bytes, 19).unwrap()
}

fn xz(bytes: &[u8]) -> Vec<u8> {
    let mut encoder = liblzma::write::XzEncoder::new(Vec::new(), 6);
    encoder.write_all(bytes).unwrap();
    encoder.finish().unwrap()
}

/// Returns a tar header for a root-owned entry.
fn tar_header(mode: u32, size: usize) -> tar::Header {
    let mut header = tar::Header::new_gnu();
    header.set_mode(mode);
    header.set_uid(0);
    header.set_gid(0);
    header.set_mtime(TIME.seconds_u32().into());
    header.set_size(size as u64);
    header
}

fn tar_of(files: &[(&str, &[u8])]) -> tar::Builder<Vec<u8>> {
    let mut tar = tar::Builder::new(Vec::new());
    for (name, bytes) in files {
        let mut header = tar_header(0o755, bytes.len());
        tar.append_data(&mut header, name, *bytes).unwrap();
    }
    tar
}

fn data_tar() -> Vec<u8> {
    let mut tar = tar_of(&[
        ("./usr/bin/a", b"#!/bin/sh\n"),
        ("./etc/a.conf", b"a = 1\n"),
    ]);
    for (kind, name, target) in [
        (tar::EntryType::Symlink, "./bin/b", "../usr/bin/a"),
        (tar::EntryType::Link, "./usr/bin/c", "./usr/bin/a"),
    ] {
        let mut header = tar_header(0o777, 0);
        header.set_entry_type(kind);
        tar.append_link(&mut header, name, target).unwrap();
    }
    tar.into_inner().unwrap()
}

fn package() -> Vec<u8> {
    let control = "Package: small\nVersion: 1.0-1\nArchitecture: amd64\nDescription: x\n";
    let files: [(&str, &[u8]); 2] = [
        ("./control", control.as_bytes()),
        ("./conffiles", b"/etc/a.conf\n"),
    ];
    let control = tar_of(&files).into_inner().unwrap();
    let members = [
        ("debian-binary", b"2.0\n".to_vec()),
        ("control.tar.xz", xz(&control)),
        ("data.tar.zst", zst(&data_tar())),
    ];
    let members = members.iter().map(|(name, bytes)| ar_member(name, bytes));
    [b"!<arch>\n".to_vec()]
        .into_iter()
        .chain(members)
        .flatten()
        .collect()
}

fn etcd_tar() -> Vec<u8> {
    let top = "etcd-v3.6.16-linux-amd64";
    let program = programs::elf(&[(".text", programs::CONTENT, &[0xC3])]);
    let names = ["etcd", "etcdctl", "etcdutl", "README.md"].map(|name| format!("{top}/{name}"));
    let files: Vec<(&str, &[u8])> = names.iter().map(|name| (&**name, &program[..])).collect();
    tar_of(&files).into_inner().unwrap()
}

/// Builds a zip archive with one stored file (APPNOTE.TXT, section 4.3).
fn zip_of(name: &str, content: &[u8]) -> Vec<u8> {
    let size = u32::try_from(content.len()).unwrap().to_le_bytes();
    let length = u16::try_from(name.len()).unwrap().to_le_bytes();
    let crc = crc32fast::hash(content).to_le_bytes();
    let common = [&[20, 0][..], &[0; 8], &crc, &size, &size, &length, &[0; 2]].concat();
    let local = [b"PK\x03\x04", &common[..], name.as_bytes(), content].concat();
    let central = [b"PK\x01\x02\x14\0", &common[..], &[0; 14], name.as_bytes()].concat();
    let start = u32::try_from(local.len()).unwrap().to_le_bytes();
    let length = u32::try_from(central.len()).unwrap().to_le_bytes();
    let end = [
        &b"PK\x05\x06"[..],
        &[0, 0, 0, 0, 1, 0, 1, 0],
        &length,
        &start,
        &[0; 2],
    ]
    .concat();
    [local, central, end].concat()
}

fn programs() -> Vec<(&'static str, Vec<u8>)> {
    let module = programs::kernel_module();
    let value = |text: &str| vec![(7, text.to_owned())];
    let entries = [("ab", "x"), ("ac", "y"), ("pci:v1*", "z")]
        .map(|(key, text)| (key.to_owned(), value(text)));
    vec![
        ("elf/go-program", programs::go_program()),
        ("build_info/go-program", programs::go_program()),
        ("kernel_module/xz", xz(&module)),
        ("kernel_module/zst", zst(&module)),
        ("kernel_module/plain", module),
        ("module_index/small", index::write(&entries.into()).unwrap()),
        ("module_index/nodes-in-a-circle", circular_index()),
        ("grub/zeros", vec![0; 600]),
    ]
}

/// Builds a module index whose only node has a long prefix and points to itself as both children.
fn circular_index() -> Vec<u8> {
    let node = 0xE000_000C_u32.to_be_bytes();
    let mut index = vec![0xB0, 0x07, 0xF4, 0x57, 0, 2, 0, 1];
    index.extend(node);
    index.extend([b'p'; 4000]);
    index.extend([0, b'a', b'b']);
    index.extend([node, node].concat());
    index.extend([0, 0, 0, 1, 0, 0, 0, 0, b'v', 0]);
    index
}

fn keys() -> Vec<(&'static str, Vec<u8>)> {
    let secret = ClusterSecret::from_bytes([7; 32]);
    let authority = |kind| {
        let spec = AuthoritySpec {
            label: KeyLabel::new(["ca", "etcd"]),
            common_name: "etcd-ca".into(),
            kind,
            generation: 1,
            validity: Validity::starting(TIME, 3650).unwrap(),
        };
        Authority::derive(&secret, &spec).unwrap()
    };
    let leaf = LeafSpec {
        label: KeyLabel::new(["etcd", "server", "n1"]),
        common_name: Some("n1".into()),
        organisation: Some("etcd".into()),
        names: vec![
            AltName::Dns("n1".into()),
            AltName::Ip("10.0.0.1".parse().unwrap()),
        ],
        usage: CertificateUsage::ServerAndClient,
        kind: KeyKind::P256,
        generation: 1,
        validity: Validity::starting(TIME, 365).unwrap(),
    };
    let both = |kind| {
        let authority = authority(kind);
        let key = authority.expose_key().unwrap();
        let certificate = authority.certificate().pem();
        format!("{certificate}\0{}", key.expose()).into_bytes()
    };
    let ca = authority(KeyKind::P256);
    let issued = ca.issue(&secret, &leaf).unwrap();
    let chain = [issued.certificate.pem(), ca.certificate().pem()].concat();
    let key = SigningKey::read(SECRET_KEY, None).unwrap();
    let signature = key.sign(b"content", "comment");
    vec![
        ("certificates/server-and-ca", chain.into_bytes()),
        ("authority/p256", both(KeyKind::P256)),
        ("authority/ed25519", both(KeyKind::Ed25519)),
        (
            "secret/plain",
            secret.to_text().expose().as_bytes().to_vec(),
        ),
        (
            "minisign/public",
            format!("{signature}\0{PUBLIC_KEY}\n").into_bytes(),
        ),
        (
            "minisign/secret",
            format!("{signature}\0{SECRET_KEY}").into_bytes(),
        ),
    ]
}

fn documents() -> Vec<(&'static str, Vec<u8>)> {
    let digest = Digest::of(b"");
    let file = |path: &str| FileRecord {
        path: path.parse().unwrap(),
        size: 7,
        sha256: digest,
    };
    let (recipe, lock) = (file("home.toml"), file("home.lock"));
    let manifest = Manifest {
        version: imgbuild_attest::manifest::VERSION,
        name: "home".into(),
        builder: Builder::this(),
        epoch: TIME,
        board: "vm".into(),
        arch: Arch::Amd64,
        recipe: recipe.clone(),
        lock: lock.clone(),
        sboms: BTreeMap::from([(Arch::Amd64, file("sbom-amd64.cdx.json"))]),
        notes: file("RELEASE.md"),
        page: file("index.html"),
        secret_fingerprint: None,
        layers: vec![file("layers/00-base-0123456789.squashfs")],
        updates: Vec::new(),
        secure_boot: Vec::new(),
        results: vec![file("results/steps.json")],
        images: vec![ImageRecord {
            board: None,
            arch: None,
            file: file("etcd-0.img.zst"),
            packing: Packing::Zstd,
            block_map: file("etcd-0.img.bmap"),
            templates: BTreeMap::from([("qcow2".into(), file("home.qcow2"))]),
            nodes: vec!["etcd-0".into()],
            secret: true,
            disk: DiskRecord {
                size: ByteSize::mib(40).get(),
                sha256: digest,
                table: "GPT".into(),
                partitions: vec![PartitionRecord {
                    start: 1 << 20,
                    size: 33 << 20,
                }],
                boot: BootRecord {
                    label: "BOOT".into(),
                    volume_id: 1,
                    files: BTreeMap::from([(
                        "a".into(),
                        BootFile {
                            size: 1,
                            sha256: digest,
                        },
                    )]),
                },
            },
        }],
    };
    let material = Material::package("libc6", "2.41-12", "amd64", "trixie", digest);
    let statement = Statement::new(&ReleaseOrigin {
        name: "home",
        builder: &Builder::this(),
        epoch: TIME,
        recipe: &recipe,
        lock: &lock,
        secrets: true,
        packing: Packing::Zstd,
        materials: std::slice::from_ref(&material),
        outputs: &[("etcd-0.img.zst".parse().unwrap(), digest)],
    });
    let bom = Bom::new(&ImageContent {
        files: Default::default(),
        name: "home",
        arch: Arch::Amd64,
        epoch: TIME,
        debian: "13",
        embedded: BTreeSet::new(),
        parts: vec![SbomItem {
            material,
            source: None,
            licences: BTreeSet::new(),
            copyright: None,
            files: BTreeMap::new(),
        }],
    });
    let statement = json(&statement).unwrap();
    let key = SigningKey::read(SECRET_KEY, None).unwrap();
    let envelope = Envelope::seal(b"{}", Some(&key)).to_line().unwrap();
    vec![
        ("manifest/one-image", json(&manifest).unwrap().into_bytes()),
        ("provenance/one-image", statement.into_bytes()),
        (
            "sbom/one-package",
            json(&bom.unwrap()).unwrap().into_bytes(),
        ),
        ("dsse/signed", envelope.into_bytes()),
        (
            "sums/two-files",
            format!("{digest}  a\n{digest}  b/c.img\n").into_bytes(),
        ),
    ]
}
