//! Sends requests to a registry and the servers that it refers to.

use super::certificates;
use crate::client::{ClientSettings, LazyClient};
use crate::error::MirrorFault;
use crate::http;
use crate::options::FetchOptions;
use imgbuild_base::{Events, Untrusted};
use reqwest::{Client, RequestBuilder, Response, Url};
use serde_json::Value;
use std::net::IpAddr;
use tokio::time::timeout;

/// Maximum size of a token or an error, in bytes.
const MAX_ANSWER: usize = 1 << 20;
/// Maximum length of a server's explanation in a message, in characters.
const MAX_EXPLANATION: usize = 200;

pub(super) struct Connection {
    /// For this machine. As in podman, it ignores proxies.
    local: LazyClient,
    remote: LazyClient,
    options: FetchOptions,
    events: Events,
}

impl Connection {
    pub(super) fn new(host: &str, options: &FetchOptions, events: &Events) -> Self {
        let settings =
            certificates::read_directories(&options.registries.certificates, host, events);
        Self {
            local: LazyClient::new(ClientSettings {
                ignores_proxies: true,
                ..settings.clone()
            }),
            remote: LazyClient::new(settings),
            options: options.clone(),
            events: events.clone(),
        }
    }

    /// Follows redirects. `request` creates the request for each URL.
    pub(super) async fn send(
        &self,
        url: &Url,
        request: impl Fn(&Client, &Url) -> RequestBuilder,
    ) -> Result<Response, MirrorFault> {
        http::follow_redirects(self.options.stall_timeout, url, is_loopback, |url| {
            let client = if is_loopback(url) {
                &self.local
            } else {
                &self.remote
            };
            Ok(request(client.get(&self.options, &self.events)?, url))
        })
        .await
    }

    /// Whether `url` is on this machine and does not speak TLS. As in docker, only such a registry
    /// may use plain HTTP.
    pub(super) async fn is_plain(&self, url: &Url) -> bool {
        if !is_loopback(url) || self.options.offline {
            return false;
        }
        match self.send(url, |client, url| client.get(url.clone())).await {
            Err(fault @ (MirrorFault::Connect(_) | MirrorFault::Stalled { .. })) => {
                fault.tls_problem().is_none()
            }
            _ => false,
        }
    }

    /// Reads a response's body. Returns `Null` if it is not JSON.
    pub(super) async fn read_json(&self, mut response: Response) -> Result<Value, MirrorFault> {
        let mut body = Vec::new();
        let read = async {
            while let Some(piece) = response.chunk().await? {
                body.extend_from_slice(&piece);
                if body.len() > MAX_ANSWER {
                    break;
                }
            }
            Ok::<_, reqwest::Error>(())
        };
        let limit = self.options.stall_timeout;
        let read = timeout(limit, read).await;
        read.map_err(|_| MirrorFault::Stalled { limit })?
            .map_err(|error| MirrorFault::Protocol(http::root_cause(&error)))?;
        Ok(serde_json::from_slice(&body).unwrap_or_default())
    }

    /// Returns the fault for an error response, with the server's explanation (distribution-spec,
    /// "Error Codes"; RFC 6749, section 5.2).
    pub(super) async fn read_refusal(&self, response: Response) -> MirrorFault {
        let mut fault = http::fault_from_status(&response);
        if let MirrorFault::Status { reason, .. } = &mut fault {
            let body = self.read_json(response).await.unwrap_or_default();
            let explanation = ["/errors/0/message", "/error_description", "/details"]
                .into_iter()
                .find_map(|pointer| body.pointer(pointer)?.as_str());
            if let Some(text) = explanation.filter(|text| !text.is_empty()) {
                let text = Untrusted(text.chars().take(MAX_EXPLANATION).collect::<String>());
                *reason = Some(format!("{} ({text})", reason.take().unwrap_or_default()));
            }
        }
        fault
    }
}

fn is_loopback(url: &Url) -> bool {
    let host = url.host_str().unwrap_or_default().trim_matches(['[', ']']);
    host == "localhost" || host.parse::<IpAddr>().is_ok_and(|ip| ip.is_loopback())
}
