//! Admin bundle files that are copied to other machines. The copies must be replaced when
//! certificates change, or those machines stop working once the old ones expire.

use imgbuild_recipe::Recipe;
use imgbuild_recipe::resolved::{PkiClient, ServiceAuthority};

/// The CA file that clients use to verify members.
const CA: &str = "ca.crt";
/// Name of the client certificate that Prometheus uses, if the recipe defines it.
const PROMETHEUS: &str = "prometheus";
/// The name of the certificate without a role that Prometheus gets otherwise, if etcd has users.
pub(super) const METRICS_CLIENT: &str = "prometheus/metrics";

/// The files copied to one kind of machine.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClientCopies {
    /// Description of the machines and the files' location on them.
    pub machines: String,
    /// The files' paths in the bundle.
    pub files: Vec<String>,
    /// Instructions for making programs there pick up the files. Empty if they reload
    /// automatically.
    pub reload: &'static str,
}

/// Returns the name of the certificate that Prometheus presents.
pub(super) fn prometheus_client(recipe: &Recipe) -> &'static str {
    // Monitoring needs no permissions once etcd's authentication is on.
    if bundled_clients(recipe).any(is_prometheus) {
        PROMETHEUS
    } else if recipe.rights.is_some() {
        METRICS_CLIENT
    } else {
        "client"
    }
}

fn is_prometheus(client: &PkiClient) -> bool {
    client.name.as_str() == PROMETHEUS && client.authority.is_none()
}

/// Returns the recipe's clients that have a certificate in the bundle.
pub(super) fn bundled_clients(recipe: &Recipe) -> impl Iterator<Item = &PkiClient> {
    recipe.pki.clients.iter().filter(|client| client.admin)
}

/// Returns the file names of the CA certificate and a client's certificate and key.
fn credential_file_names(ca: &str, name: &str) -> Vec<String> {
    vec![ca.to_owned(), format!("{name}.crt"), format!("{name}.key")]
}

/// Lists the copied files for each kind of machine.
pub fn list_copies(recipe: &Recipe) -> Vec<ClientCopies> {
    let kubeadm = [
        "etcd/ca.crt",
        "apiserver-etcd-client.crt",
        "apiserver-etcd-client.key",
    ];
    let has_etcd = recipe.members().next().is_some();
    let mut prometheus = credential_file_names(CA, prometheus_client(recipe));
    prometheus.push("prometheus/alerts.yml".to_owned());
    let of_etcd = vec![
        ClientCopies {
            machines: "Kubernetes control planes, in /etc/kubernetes/pki".to_owned(),
            files: kubeadm.map(|file| format!("kubeadm/pki/{file}")).into(),
            reload: "restart the API servers, one at a time, if the CA was replaced",
        },
        ClientCopies {
            machines: "Prometheus".to_owned(),
            files: prometheus,
            reload: "reload its rules",
        },
    ];
    let mut all = if has_etcd { of_etcd } else { Vec::new() };
    let others = bundled_clients(recipe).filter(|client| !has_etcd || !is_prometheus(client));
    all.extend(others.map(|client| {
        let signer = client.authority.as_ref();
        let signer = signer.and_then(|name| recipe.pki.service_authority(name));
        let ca = signer.map_or_else(|| CA.to_owned(), ServiceAuthority::bundle_name);
        ClientCopies {
            machines: format!("machines that run the client {}", client.name),
            files: credential_file_names(&ca, client.name.as_str()),
            reload: "restart programs that do not reload these files",
        }
    }));
    all.extend(recipe.pki.authorities.iter().map(|authority| ClientCopies {
        machines: format!("machines that trust the CA {}", authority.name),
        files: vec![authority.bundle_name()],
        reload: "reload their clients, if the CA was replaced",
    }));
    let mut files = credential_file_names(CA, "client");
    files.extend(recipe.admin_files.iter().map(|file| file.path.to_string()));
    if recipe.any_ssh() {
        files.push("ssh_known_hosts".to_owned());
    }
    all.push(ClientCopies {
        machines: "other administrators, and machines that use --admin".to_owned(),
        files,
        reload: "",
    });
    all
}
