//! Validated value types, each with a single checking constructor.

mod access;
mod certificate;
mod config_txt;
mod container_image;
mod country;
mod debconf;
mod debian;
mod disk;
mod download;
mod etcd;
mod file;
mod kernel;
mod link;
mod listen;
mod mapped;
mod network;
mod program;
mod repository;
mod rights;
mod secret;
mod ssh_options;
mod timezone;
mod traffic;
mod unit;
mod update;
mod variable;
mod vars;
pub(crate) mod web;
mod wifi;

pub use access::{PasswordHash, SshKey};
pub use certificate::{PkiFileName, SubjectName, UserFilePath};
pub use config_txt::ConfigLine;
pub use container_image::ImageName;
pub use debconf::{DebconfAnswer, DebconfQuestion};
pub(crate) use debian::PackageRequest;
pub use debian::{KernelPackage, MirrorUrl};
pub use disk::DiskId;
pub(crate) use download::{ArchWord, Checksum, MemberName};
pub use download::{ArtifactName, DownloadUrl, UrlWord};
pub use etcd::{AutoCompaction, ClusterToken};
pub use file::{AccountName, AccountRef, DebPath, FileMode, FileText, LinkTarget, SourcePath};
pub use imgbuild_base::{EtcdRequirement, EtcdVersion, PackageName};
pub use imgbuild_systemd::UnitName;
pub use kernel::{KernelArg, ModuleName, SysctlName, SysctlValue};
pub(crate) use link::InterfaceAddress;
pub use link::{DomainName, HostsEntry, MacAddress, Mtu, VlanId, link_name};
pub use listen::{AdvertisedUrl, ListenAddress, UrlPattern};
pub(crate) use mapped::{ip_address, is_mapped};
pub use network::{InterfaceName, San};
pub(crate) use program::{
    BuildTag, CommandPath, GoRelease, LinkerValue, LinkerVariable, ModulePattern, ModuleVersion,
    binary_name,
};
pub use program::{GoSource, ModuleDirectory};
pub use repository::{RepositoryComponent, RepositoryName, RepositorySuite, SigningKeyPath};
pub use rights::{KeyGlob, KeyPattern, RoleName};
pub use secret::SecretName;
pub use timezone::TimeZone;
pub use traffic::{OpenPort, Protocol, TrafficEnd};
pub use unit::DropInName;
pub use update::{CheckCommand, DirectoryUrl, Region, ReleaseKey, UpdateWindow};
pub use variable::{VariableName, VariableValue};
pub(crate) use vars::{HIDDEN, suggests_secret};
pub use vars::{Var, Vars};
pub use wifi::{Country, EnvName, HostPath, Ssid};

/// A string that is not a valid value of the expected type.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{text:?} is not {expected}")]
pub struct ValueError {
    pub text: String,
    /// The expected value, with an article: "an etcd version such as 3.6.16".
    pub expected: &'static str,
}

pub(crate) fn value_error(text: &str, expected: &'static str) -> ValueError {
    ValueError {
        text: text.to_owned(),
        expected,
    }
}

/// Implements `Serialize` using the `Display` output.
macro_rules! serialize_as_text {
    ($($name:ty),*) => {$(
        impl serde::Serialize for $name {
            fn serialize<S: serde::Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
                to.collect_str(self)
            }
        }
    )*};
}
use serialize_as_text;

#[cfg(test)]
mod testing {
    use std::str::FromStr;

    pub(super) fn good<T: FromStr>(texts: &[&str]) -> bool {
        texts.iter().all(|text| text.parse::<T>().is_ok())
    }

    pub(super) fn bad<T: FromStr>(texts: &[&str]) -> bool {
        texts.iter().all(|text| text.parse::<T>().is_err())
    }
}
