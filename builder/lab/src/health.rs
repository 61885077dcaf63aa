//! How the members are, asked over mutual TLS.

use imgbuild_base::AnyError;
use imgbuild_operate::access::Credentials;
use imgbuild_operate::api::{ApiError, Endpoint, EtcdClient};
use std::path::{Path, PathBuf};

/// How one member answered.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Health {
    /// No answer over TLS yet; the reason in a word or two.
    Silent(String),
    /// etcd answers but has no leader or does not serve.
    Unhealthy(String),
    /// The member serves reads through quorum.
    Healthy { leader: bool, version: String },
}

/// Asks members as an admin bundle lets it, which may get other certificates while they run.
#[derive(Clone)]
pub struct Probe {
    admin: PathBuf,
    credentials: Credentials,
    client: EtcdClient,
}

impl Probe {
    /// A probe that trusts the cluster's CA only and shows the client certificate, both from the admin
    /// bundle in `admin`.
    pub fn new(admin: &Path) -> Result<Self, AnyError> {
        let credentials = Credentials::read(admin)?;
        Ok(Self {
            admin: admin.to_owned(),
            client: EtcdClient::new(&credentials)?,
            credentials,
        })
    }

    /// Asks a member how it is.
    #[must_use]
    pub fn ask(&mut self, at: &Endpoint) -> Health {
        // Not /health: a recipe may have that served elsewhere.
        let status = match self.client.status(at) {
            Ok((status, _)) => status,
            Err(error) => {
                self.renew();
                return Health::Silent(error.reason());
            }
        };
        if status.leader().is_none() {
            return Health::Unhealthy(String::new());
        }
        if !status.errors.is_empty() {
            return Health::Unhealthy(status.errors.join(", "));
        }
        // A learner serves no reads through a quorum, and is healthy.
        let serves = match status.is_learner {
            true => Ok(()),
            false => self.client.serves(at),
        };
        match serves {
            Ok(()) => Health::Healthy {
                leader: status.leader() == Some(status.id()),
                version: status.version,
            },
            Err(error) => Health::Unhealthy(ApiError::reason(&error)),
        }
    }

    /// Takes what the admin bundle holds now: the cluster may have got another CA. What is being written
    /// there is read the next time.
    fn renew(&mut self) {
        if let Ok(credentials) = Credentials::read(&self.admin)
            && credentials != self.credentials
            && let Ok(client) = EtcdClient::new(&credentials)
        {
            (self.credentials, self.client) = (credentials, client);
        }
    }
}
