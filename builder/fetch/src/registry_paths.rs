//! The files in which podman and docker keep their settings for container registries.

use std::ffi::OsString;
use std::path::PathBuf;

#[derive(Clone, Debug)]
pub struct RegistryPaths {
    /// Files in the format of containers-auth.json(5), in podman's order.
    pub(crate) logins: Vec<PathBuf>,
    /// Directories with a subdirectory for each registry, as in containers-certs.d(5).
    pub(crate) certificates: Vec<PathBuf>,
}

impl RegistryPaths {
    /// `environment` returns the value of a variable.
    pub fn new(environment: impl Fn(&str) -> Option<OsString>) -> Self {
        let variable = |name: &str| {
            let value = environment(name).filter(|value| !value.is_empty());
            value.map(PathBuf::from)
        };
        let in_home = |path: &str| Some(variable("HOME")?.join(path));
        let runtime = variable("XDG_RUNTIME_DIR").map_or_else(
            || format!("/run/containers/{}", rustix::process::getuid().as_raw()).into(),
            |dir| dir.join("containers"),
        );
        let config = variable("XDG_CONFIG_HOME").or_else(|| in_home(".config"));
        let docker = variable("DOCKER_CONFIG").or_else(|| in_home(".docker"));
        let logins = [
            variable("REGISTRY_AUTH_FILE"),
            Some(runtime.join("auth.json")),
            config.map(|dir| dir.join("containers/auth.json")),
            docker.map(|dir| dir.join("config.json")),
            in_home(".dockercfg"),
        ];
        let certificates = [
            in_home(".config/containers/certs.d"),
            Some("/etc/containers/certs.d".into()),
            Some("/etc/docker/certs.d".into()),
        ];
        Self {
            logins: logins.into_iter().flatten().collect(),
            certificates: certificates.into_iter().flatten().collect(),
        }
    }
}
