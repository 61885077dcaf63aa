//! Recipes embedded in the binary.

use crate::find::source::{RecipeOrigin, RecipeSource};
use crate::write::edit::{EditError, with_value};
use imgbuild_base::ClusterName;

/// A recipe embedded in the binary.
#[derive(Debug)]
pub struct BuiltinRecipe {
    pub name: &'static str,
    pub text: &'static str,
    pub lock: &'static str,
    /// Paths and texts of its templates and parts, which are in a directory named after the recipe.
    pub files: &'static [(&'static str, &'static str)],
}

impl BuiltinRecipe {
    /// Converts this to a [`RecipeSource`].
    pub fn to_source(&self) -> RecipeSource {
        RecipeSource {
            name: self.name.to_owned(),
            origin: RecipeOrigin::Builtin { lock: self.lock },
            text: self.text.to_owned(),
        }
    }

    /// Returns the text for a cluster called `name`, with its files in a directory of that name.
    pub fn renamed_text(&self, name: &ClusterName) -> Result<String, EditError> {
        rename_cluster(self.text, self.name, name.as_str())
    }

    /// Returns the files with their paths in `dir`, instead of the recipe's own directory.
    pub fn files_in(&self, dir: &str) -> impl Iterator<Item = (String, &'static str)> {
        let files = self.files.iter();
        files.map(move |(path, text)| (path.replacen(self.name, dir, 1), *text))
    }
}

/// Changes the cluster's name in a recipe's text, and the directory of its files with it.
pub fn rename_cluster(text: &str, old: &str, new: &str) -> Result<String, EditError> {
    let text = text.replace(&format!("{old}/"), &format!("{new}/"));
    with_value(&text, "cluster", "name", new)
}

pub fn find(name: &str) -> Option<&'static BuiltinRecipe> {
    ALL.iter().find(|one| one.name == name)
}

macro_rules! builtin {
    ($name:literal $(, $file:literal)* $(,)?) => {
        BuiltinRecipe {
            name: $name,
            text: include_str!(concat!("../../../../recipes/", $name, ".toml")),
            lock: include_str!(concat!("../../../../recipes/", $name, ".lock")),
            files: &[$((
                concat!($name, "/", $file),
                include_str!(concat!("../../../../recipes/", $name, "/", $file)),
            )),*],
        }
    };
}

/// All built-in recipes, sorted by name.
pub static ALL: [BuiltinRecipe; 15] = [
    builtin!("backup-4node"),
    builtin!("debian-3node"),
    builtin!("dns-2node"),
    builtin!("envfile-3node"),
    builtin!("kubeadm-3node"),
    builtin!(
        "kubernetes-3node",
        "api-access.toml",
        "api-server.toml",
        "containerd.toml",
        "control-plane.toml",
        "dns.toml",
        "drain.toml",
        "files/Corefile.j2",
        "files/admin-kubeconfig.j2",
        "files/containerd.conf",
        "files/containerd.service",
        "files/coredns.service",
        "files/encryption.yaml.j2",
        "files/haproxy.cfg.j2",
        "files/keepalived.conf.j2",
        "files/kube-addons.service",
        "files/kube-apiserver.service.j2",
        "files/kube-controller-manager.service.j2",
        "files/kube-proxy.service.j2",
        "files/kube-scheduler.service.j2",
        "files/kubeconfig.j2",
        "files/kubelet.service.j2",
        "files/kubelet.yaml.j2",
        "files/kubernetes-node.j2",
        "files/pods.conflist.j2",
        "files/pods.netdev.j2",
        "files/pods.network.j2",
        "files/pods.nft.j2",
        "files/roles.yaml",
        "files/service-accounts.pub.j2",
        "kubelet.toml",
        "network.toml",
        "pause/go.mod",
        "pause/main.go",
    ),
    builtin!("pi-2node"),
    builtin!("pi-3node"),
    builtin!("pi5-3node"),
    builtin!(
        "postgres-3node",
        "backup.toml",
        "check-settings.sql.j2",
        "create-database.j2",
        "etcd.toml",
        "haproxy-state.j2",
        "haproxy.cfg.j2",
        "haproxy.toml",
        "passwords.j2",
        "patroni.toml",
        "patroni.yml.j2",
        "pg_service.conf.j2",
        "pgbackrest.conf.j2",
        "postgres-archive.py",
        "postgres-backup.j2",
        "postgres-node.j2",
        "restart-settings.j2",
        "tls.toml",
    ),
    builtin!("secure-3node"),
    builtin!("static-pod"),
    builtin!("vm-1node"),
    builtin!("vm-1node-arm64"),
    builtin!("vm-3node"),
];

#[cfg(test)]
mod tests {
    use super::*;

    /// Every new cluster starts from a copy of these locks.
    #[test]
    fn locks_have_no_cluster_history() {
        for builtin in &ALL {
            let lock: toml::Table = builtin.lock.parse().unwrap();
            for key in ["secret", "keys", "certificates-before"] {
                let name = builtin.name;
                assert!(!lock.contains_key(key), "remove `{key}` from {name}.lock");
            }
        }
    }
}
