//! The HTTP client, created on first use. Loading the system's CA certificates takes longer than an
//! entire fully cached build.

use crate::error::MirrorFault;
use crate::options::FetchOptions;
use imgbuild_base::Events;
use reqwest::{Certificate, Client, Identity};
use std::sync::OnceLock;
use std::time::Duration;

/// Settings for particular servers.
#[derive(Clone, Default)]
pub(crate) struct ClientSettings {
    /// CAs to trust in addition to the system's.
    pub(crate) authorities: Vec<Certificate>,
    pub(crate) identity: Option<Identity>,
    pub(crate) ignores_proxies: bool,
}

/// A client shared by many downloads, or the error from creating it.
#[derive(Default)]
pub(crate) struct LazyClient(OnceLock<Result<Client, String>>, ClientSettings);

impl LazyClient {
    pub(crate) const fn new(settings: ClientSettings) -> Self {
        Self(OnceLock::new(), settings)
    }

    pub(crate) fn get(
        &self,
        options: &FetchOptions,
        events: &Events,
    ) -> Result<&Client, MirrorFault> {
        let built = self
            .0
            .get_or_init(|| build_client(&self.1, options, events));
        built
            .as_ref()
            .map_err(|why| MirrorFault::Connect(why.clone()))
    }
}

fn build_client(
    settings: &ClientSettings,
    options: &FetchOptions,
    events: &Events,
) -> Result<Client, String> {
    let client = || {
        let mut builder = Client::builder()
            .user_agent(options.user_agent.clone())
            .connect_timeout(options.connect_timeout)
            // Redirects are followed manually so that each one can be validated.
            .redirect(reqwest::redirect::Policy::none())
            .tcp_keepalive(Duration::from_secs(30));
        if let Some(identity) = &settings.identity {
            builder = builder.identity(identity.clone());
        }
        if settings.ignores_proxies {
            builder = builder.no_proxy();
        }
        builder
    };
    let authorities = || settings.authorities.clone();
    let built = client().tls_certs_merge(authorities()).build();
    built.or_else(|error| {
        // Without CA certificates, plain http still works, since integrity comes from the hashes.
        let built = client().tls_certs_only(authorities()).build();
        if built.is_ok() {
            events.warn(format!(
                "cannot use https: no CA certificates could be loaded ({error:?}); \
                 install ca-certificates or set SSL_CERT_FILE"
            ));
        }
        built.map_err(|_| format!("cannot set up the HTTP client: {error}"))
    })
}
