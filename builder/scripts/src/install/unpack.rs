//! Unpacks package files into the tree, honouring diversions, overrides and symlinks to
//! directories.

use crate::debian::{access, statoverride};
use crate::dpkg::diversions::{self, Diversions};
use crate::dpkg::overrides::{self, StatOverrides};
use crate::{FileError, Follow, ResolvedPath, World};
use imgbuild_base::tree::Collision;
use imgbuild_base::{Body, Entry, Kind, Tree, TreePath};
use imgbuild_debian::deb::UnpackedDeb;
use imgbuild_debian::relation::parse_list;
use md5::{Digest, Md5};
use std::collections::{BTreeMap, BTreeSet};

/// Prevents scripts from starting services during installation (policy-rc.d(8)).
const POLICY: &str = "/usr/sbin/policy-rc.d";

/// The resolver configuration, which is an empty file during installation.
const RESOLVER: &str = "/etc/resolv.conf";

/// Removes the temporary files created by [`prepare_root`].
pub(super) fn remove_temporary_files(world: &mut World) {
    access::remove_file(&mut world.files, POLICY);
    if access::read_text(&mut world.files, RESOLVER).is_some_and(|text| text.is_empty()) {
        access::remove_file(&mut world.files, RESOLVER);
    }
}

/// Creates the files and directories that exist before dpkg starts.
pub(super) fn prepare_root(world: &mut World) {
    for dir in ["info", "alternatives", "updates", "triggers", "parts"] {
        access::make_directories(&mut world.files, &format!("/var/lib/dpkg/{dir}"));
    }
    access::write_text(&mut world.files, POLICY, "#!/bin/sh\nexit 101\n", 0o755);
    access::write_text(&mut world.files, RESOLVER, "", 0o644);
    for file in ["status", "available", "diversions"] {
        access::write_text(
            &mut world.files,
            &format!("/var/lib/dpkg/{file}"),
            "",
            0o644,
        );
    }
}

/// Returns a package's conffiles with their original MD5 checksums.
pub(super) fn conffile_sums(deb: &UnpackedDeb) -> Vec<(TreePath, String)> {
    let tree = deb.tree();
    let sum = |path: &TreePath| {
        let body = tree.file(path.as_str())?;
        Some((path.clone(), hex::encode(Md5::digest(body))))
    };
    deb.conffiles().iter().filter_map(sum).collect()
}

/// Unpacks files and tracks which package owns each one.
#[derive(Clone, Debug, Default)]
pub(super) struct Unpacker {
    owners: BTreeMap<TreePath, OwningPackage>,
}

/// The package that owns a path.
#[derive(Clone, Debug)]
struct OwningPackage {
    package: String,
    /// The packages whose files it may overwrite (`Replaces`).
    replaces: BTreeSet<String>,
}

impl Unpacker {
    /// Unpacks all of a package's files except its conffiles.
    pub(super) fn unpack_files(
        &mut self,
        world: &mut World,
        deb: &UnpackedDeb,
    ) -> Vec<(String, Collision)> {
        let conffiles: BTreeSet<&TreePath> = deb.conffiles().iter().collect();
        let mut tree = deb.tree();
        tree.retain(|path, _| !conffiles.contains(path));
        self.unpack_tree(world, deb, tree)
    }

    /// Installs a package's conffiles, skipping those that scripts have already created.
    pub(super) fn unpack_conffiles(
        &mut self,
        world: &mut World,
        deb: &UnpackedDeb,
    ) -> Vec<(String, Collision)> {
        let whole = deb.tree();
        let mut tree = Tree::new();
        for path in deb.conffiles() {
            let there = access::lexists(&mut world.files, &path.absolute());
            if let (false, Some(entry)) = (there, whole.get(path)) {
                tree.put(path.clone(), entry.clone());
            }
        }
        // The implicitly added parent directories already exist.
        tree.retain(|_, entry| !matches!(entry.kind, Kind::Directory));
        self.unpack_tree(world, deb, tree)
    }

    fn unpack_tree(
        &mut self,
        world: &mut World,
        deb: &UnpackedDeb,
        tree: Tree,
    ) -> Vec<(String, Collision)> {
        let package = deb.name();
        let owner = OwningPackage {
            package: package.to_owned(),
            replaces: replaced_packages(deb),
        };
        let read =
            |world: &mut World, path| access::read_text(&mut world.files, path).unwrap_or_default();
        let diversions = Diversions::parse(&read(world, diversions::FILE));
        let overrides = StatOverrides::parse(&read(world, overrides::FILE));
        let mut collisions = Vec::new();
        for (path, entry) in tree {
            let shipped = path.absolute();
            let target = diversions.target(&shipped, package).to_owned();
            if let Err(collision) = self.unpack_entry(world, &owner, &target, entry) {
                collisions.push(collision);
            }
            if let Some(wanted) = overrides.get(&shipped) {
                statoverride::apply_override(world, &target, wanted);
            }
            world.state.triggers.activate_path(&shipped);
        }
        collisions
    }

    fn unpack_entry(
        &mut self,
        world: &mut World,
        owner: &OwningPackage,
        target: &str,
        entry: Entry,
    ) -> Result<(), (String, Collision)> {
        let directory = matches!(entry.kind, Kind::Directory);
        let place = match world.files.locate(target, Follow::No) {
            Err(FileError::NotFound) => {
                if let Some((parent, _)) = target.rsplit_once('/') {
                    access::make_directories(&mut world.files, parent);
                }
                world.files.locate(target, Follow::No)
            }
            place => place,
        };
        let (path, old) = match place {
            Ok(ResolvedPath::Missing(path)) => (path, None),
            Ok(ResolvedPath::Found(path)) => {
                let old = world.files.tree().get(&path).cloned();
                (path, old)
            }
            Ok(ResolvedPath::Root | ResolvedPath::Device(_)) | Err(_) => return Ok(()),
        };
        if let Some(old) = old {
            // Keep existing directories and symlinks to directories.
            if directory && world.files.is_directory(target) {
                return Ok(());
            }
            match self.owners.get(&path) {
                Some(other) if other.package != owner.package && !is_same_entry(&old, &entry) => {
                    if other.replaces.contains(&owner.package) {
                        return Ok(());
                    }
                    if !owner.replaces.contains(&other.package) {
                        let collision = Collision {
                            path,
                            first: old.kind.describe(),
                            second: entry.kind.describe(),
                        };
                        return Err((other.package.clone(), collision));
                    }
                }
                _ => {}
            }
        }
        if !directory {
            self.owners.insert(path.clone(), owner.clone());
        }
        world.files.tree_mut().put(path, entry);
        Ok(())
    }
}

fn is_same_entry(one: &Entry, other: &Entry) -> bool {
    let digest = |entry: &Entry| match &entry.kind {
        Kind::File(body) => Some(Body::digest(body)),
        _ => None,
    };
    match (digest(one), digest(other)) {
        (Some(one), Some(other)) => one == other,
        _ => one.kind == other.kind,
    }
}

/// Returns the packages whose files `deb` may overwrite.
fn replaced_packages(deb: &UnpackedDeb) -> BTreeSet<String> {
    let field = deb.control().get("Replaces").unwrap_or("");
    let relations = parse_list(field).unwrap_or_default();
    relations
        .iter()
        .flat_map(|one| one.alternatives())
        .map(|relation| relation.name.as_str().to_owned())
        .collect()
}
