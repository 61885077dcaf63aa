//! Advice for a download from a registry that has failed.

use super::login::{self, LoginObstacle, LoginSearch};
use crate::error::{FetchError, ItemError, MirrorFault, RegistryStep, TlsProblem};
use crate::registry_paths::RegistryPaths;
use imgbuild_base::Untrusted;

pub(crate) fn hint_for_error(
    paths: &RegistryPaths,
    host: &str,
    name: &str,
    error: &FetchError,
) -> String {
    if error.is_offline() {
        return "run it once without --offline".to_owned();
    }
    let (step, fault) = match last_fault(error) {
        Some(MirrorFault::Registry { step, fault }) => (Some(step), &**fault),
        Some(fault) => (None, fault),
        None => return "check the name, and the free space in the store".to_owned(),
    };
    if let Some(problem) = fault.tls_problem() {
        return tls_hint(host, problem);
    }
    let search = || login::find_login(&paths.logins, host, name);
    match (step, fault) {
        (Some(RegistryStep::Redirect(_)), MirrorFault::Status { code: 401, .. }) => {
            format!(
                "a login for {host} is not sent to other servers: use the image's name on that server"
            )
        }
        (Some(RegistryStep::Token(_)), MirrorFault::Status { code: 400, .. })
        | (_, MirrorFault::Status { code: 401, .. })
        | (_, MirrorFault::Status { code: 403, .. })
        | (_, MirrorFault::Status { code: 404, .. }) => login_hint(host, search()),
        (_, MirrorFault::Throttled { .. } | MirrorFault::Status { code: 500.., .. }) => {
            "try again later; finished downloads are kept".to_owned()
        }
        (_, MirrorFault::Connect(_) | MirrorFault::Stalled { .. }) => {
            "check the name and the network. imgbuild does not use the mirrors in registries.conf \
             or daemon.json, and needs TLS for registries on other machines"
                .to_owned()
        }
        _ => format!("check the network, and that {host} is a container registry"),
    }
}

fn last_fault(error: &FetchError) -> Option<&MirrorFault> {
    let FetchError::Items(items) = error else {
        return None;
    };
    match items.first()? {
        ItemError::Failed { tries, .. } => tries.last().map(|attempt| &attempt.fault),
        _ => None,
    }
}

fn tls_hint(host: &str, problem: TlsProblem) -> String {
    let dir = format!("~/.config/containers/certs.d/{host}");
    match problem {
        TlsProblem::CaAsServer => format!(
            "the server's certificate is a CA certificate: give the server one without CA:TRUE, and \
             save its issuer as {dir}/ca.crt or add it to the file in SSL_CERT_FILE"
        ),
        TlsProblem::Untrusted => format!(
            "check the server's certificate. Save a private CA as {dir}/ca.crt, or add it to the \
             file in SSL_CERT_FILE"
        ),
        TlsProblem::Refused => format!(
            "if the registry needs a client certificate, save it as {dir}/client.cert and its key \
             as client.key"
        ),
    }
}

/// Registries do not distinguish a missing image from one that the user may not see.
fn login_hint(host: &str, search: LoginSearch) -> String {
    let advice = match (search.obstacle, search.login) {
        (Some(LoginObstacle::Helper { file, name }), _) => format!(
            "{} delegates the login to the credential helper docker-credential-{}, which imgbuild does \
             not run: run `podman login --authfile FILE {host}`, and set REGISTRY_AUTH_FILE=FILE",
            file.display(),
            Untrusted(name)
        ),
        (Some(LoginObstacle::Unusable { file, why }), _) => {
            format!("correct {}: {why}", file.display())
        }
        (None, Some(login)) => {
            return format!(
                "check the name, and that the login in {} is still valid and has access to the \
                 image; to replace it, run `podman login {host}` or `docker login {host}`",
                login.file.display()
            );
        }
        (None, None) => format!("run `podman login {host}` or `docker login {host}` first"),
    };
    format!("check the name; for a private image, {advice}")
}
