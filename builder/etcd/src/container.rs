//! Container images for etcd and for the pod's pause container.
//!
//! Both images are built here, so nodes never contact a registry. The binaries depend only on the
//! kernel, so the image contains nothing else. Debian's binaries need Debian's libraries and cannot
//! be used.

use crate::binaries::EtcdBinaries;
use crate::elf::{self, ElfError};
use bytes::Bytes;
use imgbuild_base::{Arch, Epoch, Meta, PathError, Tree, TreePath};
use imgbuild_formats::oci::{self, ImageReference, OciError, OciImage, ReferenceError};

/// The conventional directory for images shipped with the system. Referenced in storage.conf.
pub const STORE: &str = "usr/lib/containers/storage";

/// The parent of [`STORE`], which contains nothing else.
pub const STORE_HOME: &str = "usr/lib/containers";

/// The pod's pause image. Referenced in containers.conf.
pub const PAUSE: &str = "localhost/pause:1";

/// The Debian package that provides the pause binary, which only waits and reaps children.
pub const PAUSE_PACKAGE: &str = "catatonit";
/// Path of the binary in [`PAUSE_PACKAGE`].
pub const PAUSE_PROGRAM: &str = "usr/bin/catatonit";

/// Directory of the binaries in etcd's image.
const BIN: &str = "usr/local/bin";

#[derive(Debug, thiserror::Error)]
pub enum ContainerError {
    #[error(
        "{0} is not statically linked: an etcd container needs source = \"build\" or \"release\""
    )]
    Dynamic(String),
    #[error("{0}: {1}")]
    Elf(String, ElfError),
    #[error("{program} is for {found}, expected {expected}")]
    Arch {
        program: String,
        expected: Arch,
        found: Arch,
    },
    #[error(transparent)]
    Path(#[from] PathError),
    #[error(transparent)]
    Name(#[from] ReferenceError),
    #[error(transparent)]
    Image(#[from] OciError),
}

/// Builds the image store, with etcd's image tagged `name` and a pause image that runs `pause`.
pub fn build_store(
    binaries: &EtcdBinaries,
    pause: &Bytes,
    name: ImageReference,
    epoch: Epoch,
) -> Result<Tree, ContainerError> {
    let arch = binaries.arch();
    let mut root = Tree::new();
    for (program, bytes) in binaries.iter() {
        check_standalone(program, bytes, arch)?;
        let path = TreePath::new(BIN)?.join(program)?;
        root.put_file(path, Meta::root(0o755, epoch), bytes.clone());
    }
    check_standalone(PAUSE_PACKAGE, pause, arch)?;
    let mut waiting = Tree::new();
    let path = TreePath::new("pause")?;
    waiting.put_file(path, Meta::root(0o755, epoch), pause.clone());
    let image = |name, root, entrypoint: &[&str]| OciImage {
        name,
        arch,
        created: epoch,
        root,
        entrypoint: entrypoint.iter().map(|&word| word.to_owned()).collect(),
        environment: vec![format!("PATH=/{BIN}")],
    };
    let images = [
        image(name, root, &["/usr/local/bin/etcd"]),
        // catatonit -P only waits and reaps orphaned processes.
        image(PAUSE.parse()?, waiting, &["/pause", "-P"]),
    ];
    Ok(oci::store(&images, &TreePath::new(STORE)?, epoch)?)
}

fn check_standalone(program: &str, bytes: &Bytes, expected: Arch) -> Result<(), ContainerError> {
    let name = || program.to_owned();
    let found = elf::inspect(bytes).map_err(|error| ContainerError::Elf(name(), error))?;
    if !found.is_static {
        return Err(ContainerError::Dynamic(name()));
    }
    if found.arch != expected {
        return Err(ContainerError::Arch {
            program: name(),
            expected,
            found: found.arch,
        });
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::binaries::{BinaryOrigin, PROGRAMS};
    use crate::elf::tests::program;
    use std::assert_matches;
    use std::collections::BTreeMap;

    fn binaries(is_static: bool) -> EtcdBinaries {
        let programs = PROGRAMS
            .into_iter()
            .map(|name| (name.to_owned(), program(Arch::Arm64, is_static).into()))
            .collect();
        let packages = BTreeMap::new();
        EtcdBinaries::new(Arch::Arm64, programs, BinaryOrigin::Debian { packages }).unwrap()
    }

    fn made(is_static: bool, pause: Arch) -> Result<Tree, ContainerError> {
        let pause = program(pause, true).into();
        let name = "localhost/etcd:3.6.16".parse().unwrap();
        build_store(&binaries(is_static), &pause, name, Epoch::ZERO)
    }

    #[test]
    fn store_contains_both_images() {
        let tree = made(true, Arch::Arm64).unwrap();
        let index = tree.file(&format!("{STORE}/overlay-images/images.json"));
        let index: serde_json::Value = serde_json::from_slice(index.unwrap()).unwrap();
        assert_eq!(index[0]["names"][0], "localhost/etcd:3.6.16");
        assert_eq!(index[1]["names"][0], PAUSE);
        let files = |name: &str| tree.iter().filter(|(path, _)| path.name() == name).count();
        assert_eq!((files("etcd"), files("etcdutl"), files("pause")), (1, 1, 1));
    }

    #[test]
    fn binaries_must_be_static_and_match_the_architecture() {
        let error = made(false, Arch::Arm64).unwrap_err();
        assert_matches!(error, ContainerError::Dynamic(_));
        let error = made(true, Arch::Amd64).unwrap_err();
        assert_matches!(error, ContainerError::Arch { .. });
    }

    /// The node's podman configuration uses the same names as this module.
    #[test]
    fn podman_config_matches_image_and_store_names() {
        let containers = include_str!("../../../overlays/etcd/containers.conf");
        assert!(containers.contains(&format!("infra_image = \"{PAUSE}\"")));
        let storage = include_str!("../../../overlays/etcd/storage.conf");
        assert!(storage.contains(&format!("additionalimagestores = [\"/{STORE}\"]")));
    }
}
