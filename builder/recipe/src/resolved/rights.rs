//! etcd permissions for client certificates.

use crate::values::{KeyPattern, RoleName, SecretName, SubjectName};
use imgbuild_base::NodeName;
use serde::Serialize;
use std::collections::BTreeMap;

/// etcd's built-in user and role with full access.
pub const ROOT: &str = "root";

/// The common name that kubeadm gives the Kubernetes API server's etcd client certificate.
pub const API_SERVER: &str = "kube-apiserver-etcd-client";

/// The common name that kubeadm gives the health check client certificate.
pub const HEALTHCHECK: &str = "kube-etcd-healthcheck-client";

/// The length of the longest password that etcd accepts, which is bcrypt's limit.
pub const MAX_PASSWORD: usize = 72;

/// etcd's users and roles, other than the built-in ones.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct EtcdAccess {
    /// Names are unique and never [`ROOT`].
    pub roles: Vec<Role>,
    /// Never empty. Names are unique and never [`ROOT`].
    pub users: Vec<EtcdUser>,
}

impl EtcdAccess {
    pub fn has_passwords(&self) -> bool {
        self.users.iter().any(|user| user.password.is_some())
    }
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
    pub fn union(self, other: Self) -> Self {
        if self == other { self } else { Self::ReadWrite }
    }
}

/// An etcd user, identified by the common name of its certificate or by a password.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct EtcdUser {
    pub name: SubjectName,
    /// Unique role names, each from [`EtcdAccess`] or [`ROOT`].
    pub roles: Vec<RoleName>,
    /// The secret with its password.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub password: Option<SecretName>,
    /// The node that it belongs to, if each node has its own user.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub node: Option<NodeName>,
}

/// The access granted to a client certificate.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ClientAccess<'a> {
    All,
    /// The permissions of these roles. With no roles, only metrics and health are accessible.
    Roles(&'a [RoleName]),
}
