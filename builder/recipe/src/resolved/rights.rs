//! etcd permissions for client certificates.

use crate::values::{KeyPattern, RoleName, SubjectName};
use serde::Serialize;
use std::collections::BTreeMap;

/// etcd's built-in user and role with full access.
pub const ROOT: &str = "root";

/// The common name that kubeadm gives the Kubernetes API server's etcd client certificate.
pub const API_SERVER: &str = "kube-apiserver-etcd-client";

/// The common name that kubeadm gives the health check client certificate.
pub const HEALTHCHECK: &str = "kube-etcd-healthcheck-client";

/// etcd's users and roles, other than the built-in ones.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct EtcdAccess {
    /// Names are unique and never [`ROOT`].
    pub roles: Vec<Role>,
    /// Never empty. Names are unique and never [`ROOT`].
    pub users: Vec<EtcdUser>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Role {
    pub name: RoleName,
    /// Permissions by key pattern. Never empty.
    pub keys: BTreeMap<KeyPattern, Permission>,
}

/// A permission on etcd keys.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Permission {
    /// Read and watch.
    Read,
    /// Write and delete.
    Write,
    ReadWrite,
}

impl Permission {
    pub fn and(self, other: Self) -> Self {
        if self == other { self } else { Self::ReadWrite }
    }
}

/// An etcd user, identified by the common name of its certificate.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct EtcdUser {
    pub name: SubjectName,
    /// Unique role names, each from [`EtcdAccess`] or [`ROOT`].
    pub roles: Vec<RoleName>,
}

/// The access granted to a client certificate.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ClientAccess<'a> {
    All,
    /// The permissions of these roles. With no roles, only metrics and health are accessible.
    Roles(&'a [RoleName]),
}
