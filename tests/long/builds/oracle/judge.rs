//! Runs a real installation with mmdebstrap. The downloaded packages are kept with the result so
//! that both sides use the same versions.

use super::own_files;
use super::record::{self, Records};
use fs_err as fs;
use imgbuild_base::{Arch, Digest};
use imgbuild_debian::deb::{UnpackedDeb, unpack};
use rayon::prelude::*;
use std::path::{Path, PathBuf};
use std::process::Command;

/// apt's package cache.
const ARCHIVES: &str = "var/cache/apt/archives/";

/// Hook that keeps the host's name and resolver configuration out of the installation.
const CLEAR_HOST_CONFIG_HOOK: &str = r#"rm -f "$1/etc/hostname"; : >"$1/etc/resolv.conf""#;

/// A reference installation made by mmdebstrap.
pub(super) struct Judged {
    pub(super) debs: Vec<UnpackedDeb>,
    pub(super) records: Records,
}

/// The `Essential: yes` packages. mmdebstrap adds them automatically only when it installs.
const ESSENTIAL: [&str; 24] = [
    "base-files",
    "base-passwd",
    "bash",
    "bsdutils",
    "coreutils",
    "dash",
    "debianutils",
    "diffutils",
    "dpkg",
    "findutils",
    "grep",
    "gzip",
    "hostname",
    "init-system-helpers",
    "libc-bin",
    "login",
    "mawk",
    "ncurses-base",
    "ncurses-bin",
    "perl-base",
    "sed",
    "sysvinit-utils",
    "tar",
    "util-linux",
];

/// Installs `packages` and their dependencies with mmdebstrap.
pub(super) fn install(set: &str, packages: &[&str]) -> Judged {
    let include = format!("--include={}", packages.join(","));
    let essential = [
        "--variant=essential",
        "--essential-hook",
        CLEAR_HOST_CONFIG_HOOK,
    ];
    let tar = cached_tarball(
        set,
        &[&essential[..], &[&include, &own_files::hook()]].concat(),
    );
    let (debs, records) = read(&tar);
    Judged { debs, records }
}

/// Downloads `packages` and their dependencies for a foreign architecture. They are not installed,
/// because their programs cannot run here.
pub(super) fn fetch(set: &str, packages: &[&str], arch: Arch) -> Vec<UnpackedDeb> {
    let download = format!(
        "--setup-hook=export APT_CONFIG=$MMDEBSTRAP_APT_CONFIG; apt-get update --quiet && \
         apt-get install --quiet --yes --download-only {} {}",
        ESSENTIAL.join(" "),
        packages.join(" ")
    );
    let architecture = format!("--architectures={arch}");
    let steps = ["--variant=custom", "--skip=update,check/qemu"];
    let tar = cached_tarball(
        &format!("{set}-{arch}"),
        &[&steps[..], &[&architecture, &download]].concat(),
    );
    read(&tar).0
}

fn read(tar: &Path) -> (Vec<UnpackedDeb>, Records) {
    let mut archives = Vec::new();
    let file = std::io::BufReader::new(fs::File::open(tar).unwrap());
    let records = record::of_tar(file, |path, content| {
        let wanted = path.starts_with(ARCHIVES) && path.ends_with(".deb");
        if wanted {
            let mut deb = Vec::new();
            content.read_to_end(&mut deb).unwrap();
            archives.push(deb);
        }
        wanted
    });
    (unpacked(&archives), records)
}

fn unpacked(archives: &[Vec<u8>]) -> Vec<UnpackedDeb> {
    archives
        .par_iter()
        .map(|deb| unpack(deb, &|_| true).unwrap())
        .collect()
}

/// Builds a tarball with mmdebstrap and caches it across test runs. A lock makes concurrent tests
/// wait for the first build.
pub(crate) fn cached_tarball(set: &str, how: &[&str]) -> PathBuf {
    let digest = Digest::of(how.join(" ").as_bytes()).to_string();
    let directory = Path::new(env!("CARGO_TARGET_TMPDIR"));
    let tar = directory.join(format!("oracle-{set}-{digest:.12}.tar"));
    let turn = fs::File::create(tar.with_extension("lock")).unwrap();
    turn.file().lock().unwrap();
    if !tar.exists() {
        let partial = tar.with_extension("partial.tar");
        let made = Command::new("mmdebstrap")
            .args(how)
            .args(["--aptopt=APT::Install-Recommends \"false\""])
            .args(["--dpkgopt=force-unsafe-io"])
            .args(["--skip=essential/unlink", "--skip=cleanup/apt"])
            .arg("trixie")
            .arg(&partial)
            .env("SOURCE_DATE_EPOCH", super::NOW.to_string())
            .output()
            .expect("mmdebstrap must be installed: apt-get install mmdebstrap");
        let output = String::from_utf8_lossy(&made.stderr);
        assert!(
            made.status.success(),
            "mmdebstrap cannot install {set}:\n{output}"
        );
        fs::rename(&partial, &tar).unwrap();
    }
    tar
}
