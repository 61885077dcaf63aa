// A minimal recipe, lock and mirror for use in examples. The etcd binaries are stubs.

use flate2::Compression;
use flate2::write::GzEncoder;
use imgbuild_base::Digest;
use imgbuild_recipe::LockInputs;
use std::error::Error;
use std::path::Path;

const RECIPE: &str = r#"
[cluster]
name = "home"

[image]
board = "vm"
arch = "amd64"

[etcd]
source = "release"
version = "3.6.14"

[network]
subnet = "10.1.1.0/24"

[[node]]
name = "etcd-0"
address = "10.1.1.10"
"#;

const RELEASE: &str = "etcd-v3.6.14-linux-amd64";

/// Writes `home.toml`, `home.lock` and `mirror/`, which is laid out like upstream's download site.
pub fn write(dir: &Path) -> Result<(), Box<dyn Error>> {
    let archive = archive()?;
    let tag = dir.join("mirror/v3.6.14");
    fs_err::create_dir_all(&tag)?;
    fs_err::write(tag.join(format!("{RELEASE}.tar.gz")), &archive)?;
    fs_err::write(dir.join("home.toml"), RECIPE)?;
    let recipe = imgbuild_recipe::load(RECIPE, "home.toml")?;
    let lock = format!(
        "version = 2\nepoch = 1790000000\n\n[inputs]\n{}\n[debian]\nsnapshot = \
         \"20260921T125320Z\"\nsuites = [\"trixie\"]\npackage = []\n\n[etcd.release]\nversion = \
         \"3.6.14\"\n\n[etcd.release.archives]\namd64 = \"{}\"\n",
        toml::to_string(&LockInputs::of(&recipe))?,
        Digest::of(&archive),
    );
    fs_err::write(dir.join("home.lock"), lock)?;
    Ok(())
}

/// Builds an archive with the layout of an upstream etcd release.
fn archive() -> std::io::Result<Vec<u8>> {
    let mut tar = tar::Builder::new(GzEncoder::new(Vec::new(), Compression::fast()));
    for name in ["etcd", "etcdctl", "etcdutl"] {
        let program = program();
        let mut header = tar::Header::new_ustar();
        header.set_mode(0o755);
        header.set_size(program.len() as u64);
        tar.append_data(&mut header, format!("{RELEASE}/{name}"), &program[..])?;
    }
    tar.into_inner()?.finish()
}

/// Builds an amd64 ELF file with one loadable segment and no code.
fn program() -> Vec<u8> {
    let mut bytes = vec![0; 120];
    // Magic, 64 bits, little-endian, version 1.
    bytes[..7].copy_from_slice(b"\x7fELF\x02\x01\x01");
    bytes[16] = 2; // An executable,
    bytes[18] = 62; // for amd64,
    bytes[20] = 1; // of version 1.
    bytes[32] = 64; // The program headers begin here,
    bytes[52] = 64; // behind this header;
    bytes[54] = 56; // each has this length,
    bytes[56] = 1; // and there is one,
    bytes[64] = 1; // of the type PT_LOAD.
    bytes
}
