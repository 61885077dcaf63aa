//! Authorizes the requests to one repository.

use super::challenge::{self, Challenge};
use super::connection::Connection;
use super::login::{self, Login};
use super::token::{self, Token};
use crate::error::{FetchError, MirrorFault, RegistryStep};
use crate::http;
use crate::options::FetchOptions;
use imgbuild_base::Events;
use reqwest::header::{ACCEPT, AUTHORIZATION, HeaderValue};
use reqwest::{Response, StatusCode, Url};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};
use tokio::sync::OnceCell;

const MANIFEST_TYPES: &str = "application/vnd.oci.image.index.v1+json, \
    application/vnd.oci.image.manifest.v1+json, \
    application/vnd.docker.distribution.manifest.list.v2+json, \
    application/vnd.docker.distribution.manifest.v2+json";

/// Maximum number of challenges that are answered for one request.
const MAX_CHALLENGES: usize = 4;

pub(crate) struct Session {
    /// `/v2/` on the registry.
    api: Url,
    /// `/v2/NAME/` on the registry.
    base: Url,
    scope: String,
    login: Option<Login>,
    connection: Connection,
    /// The challenges of `api`. Some registries send none for other URLs.
    challenges: OnceCell<Vec<Challenge>>,
    /// The `Authorization` that the registry accepted last.
    accepted: Mutex<Option<Grant>>,
}

#[derive(Clone)]
struct Grant {
    header: HeaderValue,
    issued: Instant,
    lifetime: Duration,
}

impl Grant {
    /// The margin covers slow requests and clocks that differ between servers.
    fn is_fresh(&self) -> bool {
        self.issued.elapsed() < self.lifetime / 2
    }
}

impl Session {
    pub(crate) async fn open(
        host: &str,
        name: &str,
        options: &FetchOptions,
        events: &Events,
    ) -> Result<Self, FetchError> {
        let server = match login::canonical_host(host) {
            login::DOCKER_HUB => "registry-1.docker.io",
            other => other,
        };
        let url = |scheme: &str, path: &str| {
            let url = format!("{scheme}://{server}/v2/{path}").parse::<Url>();
            url.map_err(|error| FetchError::Setup(format!("{host} is not a registry: {error}")))
        };
        let connection = Connection::new(host, options, events);
        let is_plain = connection.is_plain(&url("https", "")?).await;
        let scheme = if is_plain { "http" } else { "https" };
        Ok(Self {
            api: url(scheme, "")?,
            base: url(scheme, &format!("{name}/"))?,
            scope: format!("repository:{name}:pull"),
            login: login::find_login(&options.registries.logins, host, name).login,
            connection,
            challenges: OnceCell::new(),
            accepted: Mutex::default(),
        })
    }

    pub(super) const fn base(&self) -> &Url {
        &self.base
    }

    fn lock_accepted(&self) -> MutexGuard<'_, Option<Grant>> {
        self.accepted.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Requests a manifest or blob from `offset` on. If the registry refuses, tries again with the
    /// answer to each of its challenges, which also replaces a token that has expired.
    pub(crate) async fn get(&self, url: &Url, offset: u64) -> Result<Response, MirrorFault> {
        let challenges = self.challenges.get_or_try_init(|| self.ping()).await?;
        let mut challenges = challenges.clone();
        let (mut answered, mut last_fault) = (0, None);
        let mut grant = self.lock_accepted().clone().filter(Grant::is_fresh);
        loop {
            while grant.is_none() && answered < challenges.len().min(MAX_CHALLENGES) {
                match self.answer_challenge(&challenges[answered]).await {
                    Ok(answer) => grant = answer,
                    Err(fault) if fault.is_transient() => return Err(fault),
                    Err(fault) => last_fault = Some(fault),
                }
                answered += 1;
            }
            if let Some(fault) = last_fault.take().filter(|_| grant.is_none()) {
                return Err(fault);
            }
            let response = self.send(url, offset, grant.as_ref()).await?;
            let status = response.status();
            if status.is_success() || status == StatusCode::RANGE_NOT_SATISFIABLE {
                *self.lock_accepted() = grant;
                return Ok(response);
            }
            // The login is only for the registry, so the challenges of other servers are ignored.
            let origin = response.url().origin();
            if origin != self.api.origin() {
                let step = RegistryStep::Redirect(origin.ascii_serialization());
                return Err(self.connection.read_refusal(response).await.during(step));
            }
            if status != StatusCode::UNAUTHORIZED {
                return Err(self.connection.read_refusal(response).await);
            }
            for challenge in challenge::parse_headers(response.headers()) {
                let challenge = self.with_own_scope(challenge);
                if !challenges.contains(&challenge) {
                    challenges.push(challenge);
                }
            }
            (grant, last_fault) = (None, Some(self.connection.read_refusal(response).await));
        }
    }

    async fn send(
        &self,
        url: &Url,
        offset: u64,
        grant: Option<&Grant>,
    ) -> Result<Response, MirrorFault> {
        let response = self.connection.send(url, |client, url| {
            let request = http::build_request(client, url, offset).header(ACCEPT, MANIFEST_TYPES);
            match grant.filter(|_| url.origin() == self.api.origin()) {
                Some(grant) => request.header(AUTHORIZATION, grant.header.clone()),
                None => request,
            }
        });
        response.await
    }

    /// Asks the registry for its challenges.
    async fn ping(&self) -> Result<Vec<Challenge>, MirrorFault> {
        let response = self.send(&self.api, 0, None).await?;
        // A registry of static files may answer 403 or 404 here, and still serve its images.
        if http::fault_from_status(&response).is_transient() {
            let fault = self.connection.read_refusal(response).await;
            return Err(fault.during(RegistryStep::Ping));
        }
        let mut challenges = challenge::parse_headers(response.headers());
        for challenge in &mut challenges {
            // The scope of this URL is a placeholder, if there is one.
            if let Challenge::Bearer(service) = challenge {
                service.scopes = vec![self.scope.clone()];
            }
        }
        Ok(challenges)
    }

    fn with_own_scope(&self, mut challenge: Challenge) -> Challenge {
        if let Challenge::Bearer(service) = &mut challenge
            && !service.scopes.contains(&self.scope)
        {
            service.scopes.insert(0, self.scope.clone());
        }
        challenge
    }

    /// Returns `None` if the challenge needs a login and there is none.
    async fn answer_challenge(&self, challenge: &Challenge) -> Result<Option<Grant>, MirrorFault> {
        let (issued, login) = (Instant::now(), self.login.as_ref());
        let Challenge::Bearer(service) = challenge else {
            return Ok(login.map(|login| Grant {
                header: login.basic.clone(),
                issued,
                lifetime: Duration::MAX,
            }));
        };
        let token = async {
            // The registry chooses this address, so the rules for redirects apply.
            http::check_redirect(&self.api, &service.realm).await?;
            token::fetch_token(&self.connection, service, login).await
        };
        let Token { header, lifetime } = token.await.map_err(|fault| {
            let server = service.realm.origin().ascii_serialization();
            fault.during(RegistryStep::Token(server))
        })?;
        Ok(Some(Grant {
            header,
            issued,
            lifetime,
        }))
    }
}
