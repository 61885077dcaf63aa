//! Member health checks over mutual TLS.

use imgbuild_base::AnyError;
use imgbuild_operate::api::{ApiError, Endpoint, EtcdClient};
use imgbuild_operate::cluster_access::access::Credentials;
use std::path::{Path, PathBuf};

/// The health of one member.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Health {
    /// No response over TLS yet, with a short reason.
    Silent(String),
    /// etcd responds, but has no leader or does not serve requests.
    Unhealthy(String),
    /// The member serves quorum reads.
    Healthy { leader: bool, version: String },
}

/// Queries members with the credentials of an admin bundle, which may change while they run.
#[derive(Clone)]
pub struct HealthProbe {
    admin: PathBuf,
    credentials: Credentials,
    client: EtcdClient,
}

impl HealthProbe {
    /// Creates a probe that trusts only the cluster's CA and presents the client certificate, both
    /// from the admin bundle in `admin`.
    pub fn new(admin: &Path) -> Result<Self, AnyError> {
        let credentials = Credentials::read(admin)?;
        Ok(Self {
            admin: admin.to_owned(),
            client: EtcdClient::new(&credentials)?,
            credentials,
        })
    }

    /// Checks a member's health.
    pub fn check_health(&mut self, at: &Endpoint) -> Health {
        // Avoid /health, which a recipe may move to a different listener.
        let status = match self.client.status(at) {
            Ok((status, _)) => status,
            Err(error) => {
                self.reload_credentials();
                return Health::Silent(error.reason());
            }
        };
        if status.leader().is_none() {
            return Health::Unhealthy(String::new());
        }
        if !status.errors.is_empty() {
            return Health::Unhealthy(status.errors.join(", "));
        }
        // A learner is healthy even though it serves no quorum reads.
        let serves = if status.is_learner {
            Ok(())
        } else {
            self.client.check_serving(at)
        };
        match serves {
            Ok(()) => Health::Healthy {
                leader: status.leader() == Some(status.id()),
                version: status.version,
            },
            Err(error) => Health::Unhealthy(ApiError::reason(&error)),
        }
    }

    /// Reloads the admin bundle, in case the cluster's CA has changed. A partially written bundle
    /// is picked up next time.
    fn reload_credentials(&mut self) {
        if let Ok(credentials) = Credentials::read(&self.admin)
            && credentials != self.credentials
            && let Ok(client) = EtcdClient::new(&credentials)
        {
            (self.credentials, self.client) = (credentials, client);
        }
    }
}
