//! Compares the resolution of commonly installed packages with apt's. `data/sets.txt` records
//! libapt's selection for each set, and `data/packages.txt` the relevant subset of trixie's index.

use imgbuild_base::{Arch, ByteSize, Digest};
use imgbuild_debian::release::{Compression, IndexRef};
use imgbuild_debian::resolve::{ResolveOptions, resolve};
use std::collections::BTreeSet;
use std::io::Read as _;

#[test]
fn resolution_matches_apt() {
    // Set `APT_SETS` to a different directory to run a larger comparison.
    let dir = std::env::var("APT_SETS")
        .unwrap_or_else(|_| concat!(env!("CARGO_MANIFEST_DIR"), "/tests/data").into());
    // The location of a package is irrelevant here, but an index requires these fields.
    let file = format!("Filename: x\nSize: 1\nSHA256: {}\n\n", Digest::of(b""));
    let packages = fs_err::read_to_string(format!("{dir}/packages.txt")).unwrap();
    let packages = packages.replace("\n\n", &format!("\n{file}")) + &file;
    let mut xz = Vec::new();
    liblzma::bufread::XzEncoder::new(packages.as_bytes(), 0)
        .read_to_end(&mut xz)
        .unwrap();
    let index = IndexRef {
        suite: "trixie".parse().unwrap(),
        component: "main".parse().unwrap(),
        path: "main/binary-amd64/Packages.xz".into(),
        by_hash: None,
        compression: Compression::Xz,
        sha256: Digest::of(&xz),
        size: ByteSize::bytes(xz.len() as u64),
        not_automatic: false,
    };
    let index = index.verify(&xz).unwrap();
    let indexes = [index.parse().unwrap()];
    let mut different = String::new();
    for line in fs_err::read_to_string(format!("{dir}/sets.txt"))
        .unwrap()
        .lines()
    {
        let (wanted, expected) = line.split_once(':').unwrap();
        let wishes: Vec<_> = wanted
            .split(' ')
            .map(|name| name.parse().unwrap())
            .collect();
        let expected: BTreeSet<&str> = expected.split_whitespace().collect();
        match resolve(&indexes, &wishes, &ResolveOptions::new(Arch::Amd64)) {
            Ok(found) => {
                let found: BTreeSet<&str> = found
                    .packages
                    .iter()
                    .map(|package| package.name.as_str())
                    .collect();
                let more: Vec<_> = found.difference(&expected).collect();
                let less: Vec<_> = expected.difference(&found).collect();
                if !more.is_empty() || !less.is_empty() {
                    different += &format!("{wanted}: more {more:?}, less {less:?}\n");
                }
            }
            Err(_) if expected.is_empty() => {}
            Err(error) => different += &format!("{wanted}: {error}\n"),
        }
    }
    assert!(different.is_empty(), "{different}");
}
