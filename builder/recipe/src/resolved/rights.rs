//! What etcd lets the holders of client certificates do.

use crate::values::{KeyPattern, RoleName, SubjectName};
use serde::Serialize;
use std::collections::BTreeMap;

/// etcd's user and role that may do everything.
pub const ROOT: &str = "root";

/// The user that a Kubernetes API server is, as kubeadm names its certificate.
pub const API_SERVER: &str = "kube-apiserver-etcd-client";

/// The client of kubeadm's layout that only asks how members are, as kubeadm names its certificate.
pub const HEALTHCHECK: &str = "kube-etcd-healthcheck-client";

/// The users and roles that etcd has, besides its own.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct EtcdAccess {
    /// Names distinct, none of them [`ROOT`].
    pub roles: Vec<Role>,
    /// At least one; names distinct, none of them [`ROOT`].
    pub users: Vec<EtcdUser>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Role {
    pub name: RoleName,
    /// What it may do with which keys; not empty.
    pub keys: BTreeMap<KeyPattern, Permission>,
}

/// What may be done with keys.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Permission {
    /// Read and watch them.
    Read,
    /// Write and delete them.
    Write,
    ReadWrite,
}

impl Permission {
    #[must_use]
    pub fn and(self, other: Self) -> Self {
        match self == other {
            true => self,
            false => Self::ReadWrite,
        }
    }
}

/// The holder of a certificate with this common name.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct EtcdUser {
    pub name: SubjectName,
    /// Its roles, each once: those of [`EtcdAccess`], or [`ROOT`].
    pub roles: Vec<RoleName>,
}

/// What the holder of a client certificate may do.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ClientAccess<'a> {
    All,
    /// What these roles may; without any, ask for metrics and health.
    Roles(&'a [RoleName]),
}
