//! Finds out which boot loaders a lock pins for Secure Boot with Debian's signatures.

use crate::lock::Lock;
use crate::resources::store_path;
use imgbuild_base::{Arch, Digest, Events, Kind};
use imgbuild_debian::deb;
use imgbuild_debian::lock::LockedPackage;
use imgbuild_recipe::resolved::Machine;
use imgbuild_store::{ExpectedObject, Store};
use std::path::Path;

/// The signed programs that start a kernel, in order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, strum::IntoStaticStr)]
#[strum(const_into_str, serialize_all = "kebab-case")]
pub enum SignedLoader {
    Shim,
    SystemdBoot,
}

impl SignedLoader {
    pub const ALL: [Self; 2] = [Self::Shim, Self::SystemdBoot];

    /// Returns the start of the names of its package and its program.
    pub const fn as_str(self) -> &'static str {
        self.into_str()
    }

    /// Returns the digest of the locked program, or `None` if its package is not in the store.
    /// Downloads nothing, and creates no store.
    pub fn find_digest(
        self,
        lock: &Lock,
        arch: Option<Arch>,
        store: Option<&Path>,
    ) -> Option<Digest> {
        let is_own = |package: &&LockedPackage| {
            let name = package.name.as_str();
            name.starts_with(self.as_str()) && name.ends_with("-signed")
        };
        let path = store_path(store).ok().filter(|path| path.is_dir())?;
        let store = Store::open(&path, &Events::none()).ok()?;
        let is_wanted = |machine: Machine| arch.is_none_or(|arch| arch == machine.arch);
        let machines = lock.machines().filter(|(machine, _)| is_wanted(*machine));
        let mut packages = machines
            .flat_map(|(_, debian)| &debian.packages)
            .filter(is_own);
        packages.find_map(|package| self.read_digest(package, &store))
    }

    fn read_digest(self, package: &LockedPackage, store: &Store) -> Option<Digest> {
        let expected = ExpectedObject {
            digest: package.sha256,
            len: None,
            what: package.name.as_str(),
        };
        let file = store.read(&expected).ok()??;
        let unpacked = deb::unpack(file.bytes(), &|path| {
            path.name().starts_with(self.as_str()) && path.name().ends_with(".efi.signed")
        });
        let tree = unpacked.ok()?.tree();
        tree.iter().find_map(|(_, entry)| match &entry.kind {
            Kind::File(body) => Some(body.digest()),
            _ => None,
        })
    }
}
