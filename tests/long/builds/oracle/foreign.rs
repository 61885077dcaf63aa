//! Checks ARM installations, whose scripts cannot be run natively here. The scripts must produce
//! the same results as under mmdebstrap on amd64, apart from architecture names.

use super::allowed::Allowed;
use super::compare;
use super::judge::Judged;
use super::record::{self, Records, What};
use imgbuild_base::{Arch, Digest, Tree};
use imgbuild_debian::deb::UnpackedDeb;

/// Returns the architecture-specific strings as (amd64, `arch`) pairs.
const fn words(arch: Arch) -> [(&'static str, &'static str); 2] {
    match arch {
        Arch::Amd64 => [("", ""); 2],
        Arch::Arm64 => [
            ("x86_64-linux-gnu", "aarch64-linux-gnu"),
            ("amd64", "arm64"),
        ],
        Arch::Armhf => [
            ("x86_64-linux-gnu", "arm-linux-gnueabihf"),
            ("amd64", "armhf"),
        ],
    }
}

/// Compares the scripts' effects on amd64 with their effects on `debs` for `arch`.
pub(super) fn differences(judged: &Judged, debs: &[UnpackedDeb], arch: Arch) -> Vec<String> {
    let installed = super::installed(debs, arch);
    let own = touched(record::of_tree(&installed.tree), debs);
    let expected = touched(judged.records.clone(), &judged.debs)
        .into_iter()
        .map(|(path, mut record)| {
            record.what = match record.what {
                What::Symlink(target) => What::Symlink(renamed(&target, arch)),
                What::File {
                    text: Some(text), ..
                } => {
                    let text = String::from_utf8_lossy(&text).into_owned();
                    What::file(renamed(&text, arch).into())
                }
                what => what,
            };
            (renamed(&path, arch), record)
        })
        .collect();
    compare::differences(
        &comparable(expected),
        &comparable(own),
        &Allowed::committed_with(""),
    )
}

fn renamed(text: &str, arch: Arch) -> String {
    words(arch)
        .into_iter()
        .fold(text.to_owned(), |text, (here, there)| {
            text.replace(here, there)
        })
}

/// Masks expected differences: binary contents, and dpkg's diversions file, which contains the
/// dynamic linker's path.
fn comparable(mut records: Records) -> Records {
    records.remove("var/lib/dpkg/diversions");
    for record in records.values_mut() {
        if let What::File { digest, text: None } = &mut record.what {
            *digest = Digest::of(b"");
        }
    }
    records
}

/// Keeps only the entries that scripts created or modified.
fn touched(mut records: Records, debs: &[UnpackedDeb]) -> Records {
    let mut packed = Tree::new();
    for deb in debs {
        for (path, entry) in deb.tree().iter() {
            packed.put(path.clone(), entry.clone());
        }
    }
    let packed = record::of_tree(&packed);
    records.retain(|path, record| packed.get(path) != Some(record));
    records
}
