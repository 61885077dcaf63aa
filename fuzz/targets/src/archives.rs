//! Fuzz targets for archive formats: squashfs, cpio, compressed streams, Debian packages, and Go
//! and etcd archives.

use crate::outcome;
use bytes::Bytes;
use flate2::Compression;
use flate2::write::GzEncoder;
use imgbuild_base::{Arch, ByteSize, Digest, Epoch, Kind};
use imgbuild_debian::deb::{self as package_format, UnpackedDeb};
use imgbuild_etcd::ReleaseLock;
use imgbuild_formats::archive as download;
use imgbuild_formats::compress::Codec;
use imgbuild_formats::cpio as initramfs;
use imgbuild_formats::delta::{BlockIndex, Delta};
use imgbuild_formats::oci::ContainerImage;
use imgbuild_formats::squashfs::{self as layer, BlockSize, Level};
use imgbuild_golang::H1;
use std::collections::BTreeMap;
use std::io::{Cursor, Read, Write as _};
use std::sync::LazyLock;

/// Reads a squashfs layer and checks that it round-trips.
pub fn squashfs(data: &[u8]) {
    let read = layer::read(data);
    outcome::note(&read);
    let Ok(tree) = read else { return };
    let options = layer::SquashOptions {
        block_size: BlockSize::new(4096).expect("a power of two"),
        level: Level::new(1).expect("a level"),
        ..layer::SquashOptions::new(Epoch::from_u32(1))
    };
    let mut written = Cursor::new(Vec::new());
    let summary = layer::write(&tree, &options, &mut written);
    outcome::note(&summary);
    if summary.is_ok() {
        let again = layer::read(written.get_ref()).expect("it was just written");
        assert_eq!(again, tree);
    }
}

/// Reads a block index, alone and in a layer, and the steps with which a node answers it.
pub fn delta(data: &[u8]) {
    let index = layer::read_index(data).or_else(|| BlockIndex::parse(data, u64::MAX));
    outcome::note(&index.as_ref().ok_or("no index"));
    if let Some(index) = index {
        let again = BlockIndex::parse(index.to_string().as_bytes(), u64::MAX);
        assert_eq!(again, Some(index));
    }
    let delta = Delta::new(
        &String::from_utf8_lossy(data),
        &Bytes::from_static(&[7; 100]),
    );
    outcome::note(&delta.as_ref().ok_or("no steps"));
    if let Some(mut delta) = delta {
        let size = delta.size();
        assert_eq!(
            std::io::copy(&mut delta, &mut std::io::sink()).ok(),
            Some(size)
        );
    }
}

/// Reads an initramfs and checks that it round-trips.
pub fn cpio(data: &[u8]) {
    let read = initramfs::read_newc(data);
    outcome::note(&read);
    let Ok(tree) = read else { return };
    let mut written = Vec::new();
    initramfs::write_newc(&tree, &mut written).expect("what was read can be written");
    assert_eq!(
        initramfs::read_newc(&written).expect("it was just written"),
        tree
    );
}

/// Unpacks a download, and checks that the result is a tree within the limits.
pub fn archive(data: &[u8]) {
    let limits = download::Limits {
        size: ByteSize::bytes(MAX_DECOMPRESSED),
        entries: 1000,
    };
    outcome::note(&download::decompress(data, &limits));
    let read = download::unpack(data, &limits);
    outcome::note(&read);
    let Ok(tree) = read else { return };
    outcome::note(&ContainerImage::from_archive(&tree, Arch::Amd64));
    for (path, entry) in tree.iter() {
        assert_eq!((entry.meta.mode & 0o7000, entry.meta.uid), (0, 0));
        if let Some(parent) = path.parent() {
            assert_eq!(tree.get(&parent).map(|it| &it.kind), Some(&Kind::Directory));
        }
    }
}

/// Maximum number of decompressed bytes to read from a stream.
const MAX_DECOMPRESSED: u64 = 8 << 20;

/// Decompresses a zstd or xz stream in large reads and in small ones, and compares the results. The
/// first input byte sets the small read size.
pub fn compressed(data: &[u8]) {
    let Some((&piece, packed)) = data.split_first() else {
        return;
    };
    let Some(codec) = Codec::of(packed) else {
        return;
    };
    let decode = |piece: usize| -> Result<Vec<u8>, String> {
        let decoder = codec.decoder(packed).map_err(|error| error.to_string())?;
        let mut decoder = decoder.take(MAX_DECOMPRESSED);
        let (mut all, mut buffer) = (Vec::new(), vec![0; piece]);
        loop {
            match decoder
                .read(&mut buffer)
                .map_err(|error| error.to_string())?
            {
                0 => return Ok(all),
                count => all.extend_from_slice(&buffer[..count]),
            }
        }
    };
    let whole = decode(1 << 16);
    outcome::note(&whole);
    assert_eq!(decode(usize::from(piece) + 1).is_ok(), whole.is_ok());
    if whole.is_ok() {
        assert_eq!(decode(usize::from(piece) + 1), whole);
    }
}

/// Unpacks a complete `.deb`.
pub fn deb(data: &[u8]) {
    unpack(data);
}

/// Unpacks an otherwise valid `.deb` with the input as its data tar.
pub fn deb_data(data: &[u8]) {
    static HEAD: LazyLock<Vec<u8>> = LazyLock::new(|| {
        let control = b"Package: a\nVersion: 1\nArchitecture: all\n";
        let mut tar = tar::Builder::new(Vec::new());
        let mut header = tar::Header::new_gnu();
        header.set_mode(0o644);
        header.set_size(control.len() as u64);
        let appended = tar.append_data(&mut header, "./control", &control[..]);
        appended.expect("a short path");
        let control = tar.into_inner().expect("a vector takes all");
        let mut deb = b"!<arch>\n".to_vec();
        deb.extend(ar_member("debian-binary", b"2.0\n"));
        deb.extend(ar_member("control.tar", &control));
        deb
    });
    let mut deb = HEAD.clone();
    deb.extend(ar_member("data.tar", data));
    unpack(&deb);
}

/// Encodes a member of an `ar` archive (deb(5)).
pub fn ar_member(name: &str, bytes: &[u8]) -> Vec<u8> {
    let mut member = format!(
        "{name:<16}{:<12}{:<6}{:<6}{:<8}{:<10}`\n",
        0,
        0,
        0,
        "100644",
        bytes.len()
    )
    .into_bytes();
    member.extend_from_slice(bytes);
    if bytes.len() % 2 == 1 {
        member.push(b'\n');
    }
    member
}

/// Unpacks all files and checks that the package's stored form round-trips.
fn unpack(deb: &[u8]) {
    let unpacked = package_format::unpack(deb, &|_| true);
    outcome::note(&unpacked);
    let Ok(unpacked) = unpacked else { return };
    let tree = unpacked.tree();
    assert!(unpacked.paths().all(|path| tree.get(path).is_some()));
    let mut stored = unpacked.encode_manifest();
    stored.extend_from_slice(unpacked.pack());
    let again = UnpackedDeb::decode(&stored.into()).expect("it was just encoded");
    assert_eq!(again, unpacked);
}

/// Decodes a package in its stored form and checks that it round-trips.
pub fn package(data: &[u8]) {
    let decoded = UnpackedDeb::decode(&Bytes::copy_from_slice(data));
    outcome::note(&decoded);
    let Ok(decoded) = decoded else { return };
    let mut stored = decoded.encode_manifest();
    stored.extend_from_slice(decoded.pack());
    let again = UnpackedDeb::decode(&stored.into()).expect("it was just encoded");
    assert_eq!(again, decoded);
}

/// Hashes the zip archive of a Go module.
pub fn go_zip(data: &[u8]) {
    outcome::note(&H1::of_zip(Cursor::new(data)));
}

/// Unpacks an upstream etcd archive. A plain tar is compressed first.
pub fn etcd_archive(data: &[u8]) {
    let archive = if data.starts_with(&[0x1F, 0x8B]) {
        data.to_vec()
    } else {
        let mut gz = GzEncoder::new(Vec::new(), Compression::none());
        gz.write_all(data).expect("a vector takes all");
        gz.finish().expect("a vector takes all")
    };
    let lock = ReleaseLock {
        version: "3.6.16".parse().expect("a version"),
        archives: BTreeMap::from([(Arch::Amd64, Digest::of(&archive))]),
    };
    outcome::note(&lock.unpack(Arch::Amd64, &archive));
}
