//! Authorizes requests to container registries (the OCI distribution-spec and its token protocol).
//!
//! After [`Fetcher::open_repository`], manifests and blobs are ordinary downloads, with the same
//! limits, retries and redirect rules as any other.

use crate::error::{Attempt, FetchError, ItemError, MirrorFault};
use crate::fetcher::Fetcher;
use crate::http;
use crate::location::Location;
use http_auth::ChallengeParser;
use imgbuild_base::Digest;
use reqwest::Url;
use reqwest::header::{ACCEPT, AUTHORIZATION, HeaderMap, HeaderValue, WWW_AUTHENTICATE};
use serde::Deserialize;
use std::collections::BTreeMap;
use std::env;
use std::net::IpAddr;
use std::path::PathBuf;

const MANIFEST_TYPES: &str = "application/vnd.oci.image.index.v1+json, \
    application/vnd.oci.image.manifest.v1+json, \
    application/vnd.docker.distribution.manifest.list.v2+json, \
    application/vnd.docker.distribution.manifest.v2+json";
const MAX_TOKEN: u64 = 1 << 20;
const DOCKER_HUB: &str = "docker.io";

/// A repository whose manifests and blobs the fetcher may download for the next few minutes.
#[derive(Clone, Debug)]
pub struct Repository(Url);

impl Repository {
    /// Returns the location of a manifest or index, given a tag or `sha256:DIGEST`.
    pub fn manifest(&self, reference: &str) -> Location {
        self.location("manifests", reference)
    }

    pub fn blob(&self, digest: Digest) -> Location {
        self.location("blobs", &format!("sha256:{digest}"))
    }

    fn location(&self, kind: &str, name: &str) -> Location {
        let mut url = self.0.clone();
        url.set_path(&format!("{}{kind}/{name}", self.0.path()));
        Location::web(url)
    }
}

#[derive(Deserialize)]
struct Token {
    token: Option<String>,
    access_token: Option<String>,
}

impl Fetcher {
    /// Gets permission to pull from the repository `name` on `host`, using the credentials that
    /// `podman login` or `docker login` saved, if there are any.
    pub fn open_repository(&self, host: &str, name: &str) -> Result<Repository, FetchError> {
        let what = format!("{host}/{name}");
        let (api, challenge) = self.find_api(&what, host)?;
        let basic = saved_credentials(host, name).map(|auth| format!("Basic {auth}"));
        let authorization = match challenge.as_deref().and_then(token_service) {
            Some(mut realm) => {
                let scope = format!("repository:{name}:pull");
                realm.query_pairs_mut().append_pair("scope", &scope);
                Some(self.bearer(&what, &api, realm, basic.as_deref())?)
            }
            None => challenge.and(basic),
        };
        let mut url = api;
        url.set_path(&format!("/v2/{name}/"));
        let mut headers = authorized(authorization.as_deref());
        headers.insert(ACCEPT, HeaderValue::from_static(MANIFEST_TYPES));
        self.context.headers.set(&url, headers);
        Ok(Repository(url))
    }

    /// Returns the registry's base URL and its authentication challenge. As in docker, a registry
    /// on this machine does not need TLS.
    fn find_api(&self, what: &str, host: &str) -> Result<(Url, Option<String>), FetchError> {
        let server = if host == DOCKER_HUB {
            "registry-1.docker.io"
        } else {
            host
        };
        let schemes: &[&str] = if is_loopback(host) {
            &["https", "http"]
        } else {
            &["https"]
        };
        let urls = schemes
            .iter()
            .map(|scheme| format!("{scheme}://{server}/v2/"));
        let mut tries = Vec::new();
        for url in urls.filter_map(|url| url.parse::<Url>().ok()) {
            match self.runtime.block_on(self.challenge(&url)) {
                Ok(challenge) => return Ok((url, challenge)),
                Err(fault) => tries.push(attempt(url, fault)),
            }
        }
        let what = what.to_owned();
        Err(FetchError::Items(vec![if self.context.options.offline {
            ItemError::Offline { what, tries }
        } else {
            ItemError::Failed { what, tries }
        }]))
    }

    async fn challenge(&self, api: &Url) -> Result<Option<String>, MirrorFault> {
        let context = &self.context;
        if context.options.offline {
            return Err(MirrorFault::Offline);
        }
        let client = context.client.get(&context.options, &context.events)?;
        let stall = context.options.stall_timeout;
        let response = http::follow(client, &context.headers, stall, api, 0).await?;
        let header = response.headers().get(WWW_AUTHENTICATE);
        Ok(header.and_then(|value| Some(value.to_str().ok()?.to_owned())))
    }

    fn bearer(
        &self,
        what: &str,
        api: &Url,
        realm: Url,
        basic: Option<&str>,
    ) -> Result<String, FetchError> {
        let what = format!("a token for {what}");
        let failed = |fault| {
            let (what, tries) = (what.clone(), vec![attempt(realm.clone(), fault)]);
            FetchError::Items(vec![ItemError::Failed { what, tries }])
        };
        // The registry chooses this address, so the rules for redirects apply.
        self.runtime
            .block_on(http::allow(api, &realm))
            .map_err(failed)?;
        self.context.headers.set(&realm, authorized(basic));
        let (answer, _) = self.get_unpinned(&what, &[Location::web(realm.clone())], MAX_TOKEN)?;
        answer.verify(|bytes| {
            let answer = serde_json::from_slice::<Token>(&bytes).ok();
            match answer.and_then(|answer| answer.token.or(answer.access_token)) {
                Some(token) => Ok(format!("Bearer {token}")),
                None => Err(failed(MirrorFault::Protocol(
                    "the answer has no token".to_owned(),
                ))),
            }
        })
    }
}

fn attempt(url: Url, fault: MirrorFault) -> Attempt {
    Attempt {
        location: Location::web(url),
        times: 1,
        fault,
    }
}

fn authorized(authorization: Option<&str>) -> HeaderMap {
    let mut headers = HeaderMap::new();
    if let Some(mut value) = authorization.and_then(|value| HeaderValue::from_str(value).ok()) {
        value.set_sensitive(true);
        headers.insert(AUTHORIZATION, value);
    }
    headers
}

fn is_loopback(host: &str) -> bool {
    let name = host.split_once(':').map_or(host, |(name, _)| name);
    name == "localhost" || name.parse::<IpAddr>().is_ok_and(|ip| ip.is_loopback())
}

/// Returns the token service that a `Bearer` challenge names.
fn token_service(header: &str) -> Option<Url> {
    let mut challenges = ChallengeParser::new(header).map_while(Result::ok);
    let bearer = challenges.find(|one| one.scheme.eq_ignore_ascii_case("bearer"))?;
    let parameter = |name: &str| {
        let mut all = bearer.params.iter();
        let (_, value) = all.find(|(key, _)| key.eq_ignore_ascii_case(name))?;
        Some(value.to_unescaped())
    };
    let mut realm: Url = parameter("realm")?.parse().ok()?;
    if let Some(service) = parameter("service") {
        realm.query_pairs_mut().append_pair("service", &service);
    }
    Some(realm)
}

/// The format of containers-auth.json(5).
#[derive(Deserialize)]
struct AuthFile {
    auths: BTreeMap<String, AuthEntry>,
}

#[derive(Deserialize)]
struct AuthEntry {
    auth: Option<String>,
}

impl AuthFile {
    /// Returns the most specific entry for a repository.
    fn find(self, host: &str, name: &str) -> Option<String> {
        let repository = format!("{host}/{name}/");
        let matching = self.auths.into_iter().filter_map(|(key, entry)| {
            // Docker writes URLs, such as https://index.docker.io/v1/.
            let scope = match key.split_once("://") {
                Some((_, rest)) => rest.split('/').next()?,
                None => &key,
            };
            let scope = if scope == "index.docker.io" {
                DOCKER_HUB
            } else {
                scope
            };
            let applies = repository.starts_with(&format!("{scope}/"));
            applies.then_some((scope.len(), entry.auth?))
        });
        matching.max().map(|(_, auth)| auth)
    }
}

/// Returns `user:password` in Base64 from the first file that has it, in podman's order.
fn saved_credentials(host: &str, name: &str) -> Option<String> {
    let variable = |name: &str| env::var_os(name).map(PathBuf::from);
    let in_home = |dir: &str| Some(variable("HOME")?.join(dir));
    let config = variable("XDG_CONFIG_HOME").or_else(|| in_home(".config"));
    let docker = variable("DOCKER_CONFIG").or_else(|| in_home(".docker"));
    let files = [
        variable("REGISTRY_AUTH_FILE"),
        variable("XDG_RUNTIME_DIR").map(|dir| dir.join("containers/auth.json")),
        config.map(|dir| dir.join("containers/auth.json")),
        docker.map(|dir| dir.join("config.json")),
    ];
    files.into_iter().flatten().find_map(|path| {
        let file: AuthFile = serde_json::from_slice(&fs_err::read(path).ok()?).ok()?;
        file.find(host, name)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn credentials_apply_only_to_their_registry_and_path() {
        let text = r#"{"auths": {
            "https://index.docker.io/v1/": {"auth": "hub"}, "example.org": {"auth": "all"},
            "example.org/team": {"auth": "team"}, "helper.example": {}}}"#;
        let find = |host, name| {
            serde_json::from_str::<AuthFile>(text)
                .unwrap()
                .find(host, name)
        };
        assert_eq!(find("docker.io", "library/nginx").as_deref(), Some("hub"));
        assert_eq!(find("example.org", "team/web").as_deref(), Some("team"));
        assert_eq!(find("example.org", "teams/web").as_deref(), Some("all"));
        assert_eq!(find("example.org.test", "web"), None);
        assert_eq!(find("helper.example", "web"), None);
    }
}
