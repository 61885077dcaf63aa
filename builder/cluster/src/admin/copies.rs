//! The files of the admin bundle that other machines have copies of: they get new ones when certificates
//! change, or stop working when the old ones expire.

use imgbuild_recipe::Recipe;
use imgbuild_recipe::resolved::PkiClient;

/// What clients recognise members by.
const CA: &str = "ca.crt";
/// The client whose certificate Prometheus shows, if the recipe has one of that name.
const PROMETHEUS: &str = "prometheus";

/// The files of one kind of machine.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClientCopies {
    /// Which machines, and where they have the files.
    pub machines: String,
    /// The files' paths in the bundle.
    pub files: Vec<String>,
    /// The command that makes programs there use the files; empty if they reload them automatically.
    pub reload: &'static str,
}

/// The name of the certificate that Prometheus shows.
pub(super) fn prometheus_client(recipe: &Recipe) -> &'static str {
    // Monitoring needs no permissions once etcd's authentication is on.
    match clients(recipe).any(|client| client.name.as_str() == PROMETHEUS) {
        true => PROMETHEUS,
        false => "client",
    }
}

/// The recipe's clients whose certificates are in the bundle.
pub(super) fn clients(recipe: &Recipe) -> impl Iterator<Item = &PkiClient> {
    recipe.pki.clients.iter().filter(|client| client.admin)
}

/// A certificate, its key and what its holder recognises members by.
fn identity(name: &str) -> Vec<String> {
    vec![CA.to_owned(), format!("{name}.crt"), format!("{name}.key")]
}

/// Which machines have copies of which files.
#[must_use]
pub fn copies(recipe: &Recipe) -> Vec<ClientCopies> {
    let kubeadm = [
        "etcd/ca.crt",
        "apiserver-etcd-client.crt",
        "apiserver-etcd-client.key",
    ];
    let has_etcd = recipe.members().next().is_some();
    let mut prometheus = identity(prometheus_client(recipe));
    prometheus.push("prometheus/alerts.yml".to_owned());
    let of_etcd = vec![
        ClientCopies {
            machines: "control planes of Kubernetes, in /etc/kubernetes/pki".to_owned(),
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
    let others = clients(recipe);
    let others = others.filter(|client| !has_etcd || client.name.as_str() != PROMETHEUS);
    all.extend(others.map(|client| ClientCopies {
        machines: format!("machines of the client {}", client.name),
        files: identity(client.name.as_str()),
        reload: "restart what reads its files only once",
    }));
    let mut files = identity("client");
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
