//! Pulls from registries on the loopback address, with skopeo as the judge: where it succeeds with
//! the same files and the same server, so does the fetcher, or its error names the cause.
#![allow(clippy::unwrap_used)]

mod server;
#[path = "../../../../tests/support/servers/wire.rs"]
mod wire;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use imgbuild_base::{Digest, Events};
use imgbuild_fetch::{FetchItem, FetchOptions, Fetcher, Length, RegistryPaths};
use serde_json::{Value, json};
use server::{LAYER, Reply, Request, content, serve};
use std::ffi::OsString;
use std::io::{BufRead as _, BufReader};
use std::process::{Command, Stdio};
use std::time::Duration;

const LOGIN: &str = "me:pass:word";
const IDENTITY: &str = "a+b&c=/d";
const BEARER: &str = r#"Bearer realm="http://HOST/token",service="test""#;
const DOCKER: &str = ".docker/config.json";
const PODMAN: &str = "containers/auth.json";

/// A user's home directory, which is also the runtime directory.
struct User(tempfile::TempDir);

impl User {
    fn new() -> Self {
        Self(tempfile::tempdir().unwrap())
    }

    fn write(&self, path: &str, text: &str) {
        let path = self.0.path().join(path);
        fs_err::create_dir_all(path.parent().unwrap()).unwrap();
        fs_err::write(path, text).unwrap();
    }

    fn logged_in(host: &str) -> Self {
        let user = Self::new();
        user.write(
            DOCKER,
            &json!({ "auths": { host: entry(LOGIN) } }).to_string(),
        );
        user
    }

    fn variable(&self, name: &str) -> Option<OsString> {
        matches!(name, "HOME" | "XDG_RUNTIME_DIR").then(|| self.0.path().into())
    }

    fn sh(&self, script: &str) -> Result<(), String> {
        let mut sh = Command::new("sh");
        sh.args(["-euc", script]).current_dir(&self.0).env_clear();
        sh.envs(["HOME", "XDG_RUNTIME_DIR"].map(|name| (name, self.0.path())));
        let output = sh.env("PATH", "/usr/bin:/bin").output().unwrap();
        let errors = String::from_utf8_lossy_owned(output.stderr);
        output.status.success().then_some(()).ok_or(errors)
    }

    fn skopeo(&self, host: &str, verifies: bool) -> Result<(), String> {
        self.sh(&format!(
            "skopeo --insecure-policy copy --src-tls-verify={verifies} docker://{host}/team/web:1 dir:image"
        ))
    }

    /// Returns the error with its hint.
    fn pull(&self, host: &str) -> Result<(), String> {
        let options = FetchOptions {
            pause: Duration::from_millis(1),
            outage: Duration::ZERO,
            registries: RegistryPaths::new(|name| self.variable(name)),
            ..FetchOptions::default()
        };
        let fetcher = Fetcher::new(options, &Events::none()).unwrap();
        let pulled = fetcher
            .open_repository(host, "team/web")
            .and_then(|repository| {
                fetcher.get_unpinned("manifest", &[repository.manifest("1")], 1 << 20)?;
                fetcher.fetch_bytes(vec![FetchItem {
                    what: "layer".to_owned(),
                    candidates: vec![repository.blob(Digest::of(LAYER))],
                    digest: Digest::of(LAYER),
                    length: Length::Exactly(LAYER.len() as u64),
                }])
            });
        let hint = |error| fetcher.repository_hint(host, "team/web", error);
        match &pulled {
            Ok(_) => Ok(()),
            Err(error) => Err(format!("{error}\n{}", hint(error))),
        }
    }

    #[track_caller]
    fn both_pull(&self, host: &str, case: &str) {
        assert_eq!(self.skopeo(host, false), Ok(()), "skopeo, {case}");
        assert_eq!(self.pull(host), Ok(()), "{case}");
    }

    #[track_caller]
    fn fails(&self, host: &str, expected: &[&str]) -> String {
        let error = self.pull(host).unwrap_err();
        assert!(expected.iter().all(|text| error.contains(text)), "{error}");
        error
    }
}

fn entry(login: &str) -> Value {
    json!({ "auth": STANDARD.encode(login) })
}

fn is_logged_in(request: &Request) -> bool {
    request.header("authorization") == format!("Basic {}", STANDARD.encode(LOGIN))
}

fn challenge(request: &Request, headers: &[&str]) -> Reply {
    headers.iter().fold(Reply::new(401, ""), |reply, header| {
        reply.with(
            "WWW-Authenticate",
            header.replace("HOST", request.header("host")),
        )
    })
}

/// A registry that needs a token, for which its service needs the password or the identity token.
fn private(request: &Request) -> Reply {
    if request.path == "/token" {
        let is_known = if request.is_post {
            request.has("grant_type", "refresh_token") && request.has("refresh_token", IDENTITY)
        } else {
            is_logged_in(request) && request.has("account", "me")
        };
        if is_known && request.has("scope", "repository:team/web:pull") {
            return Reply::new(200, r#"{"token": "", "access_token": "good"}"#);
        }
        return Reply::new(401, r#"{"details": "incorrect password"}"#);
    }
    match request.header("authorization") {
        "Bearer good" => content(request),
        _ => challenge(request, &[BEARER]),
    }
}

#[test]
fn finds_the_login_that_skopeo_finds() {
    let host = serve(private);
    let (right, wrong) = (entry(LOGIN), entry("me:zzz"));
    let auth = STANDARD.encode(LOGIN);
    let wrapped = format!("{}\n{}\n", &auth[..8], &auth[8..]);
    let mut identity = entry("00000000:");
    identity["identitytoken"] = IDENTITY.into();
    let only = |auths: Value| vec![(DOCKER, json!({ "auths": auths }))];
    let good = json!({ "auths": { "HOST": right } });
    for files in [
        only(json!({ "HOST": right, "other.example": wrong })),
        only(json!({ "HOST": right, "https://HOST/v1/": wrong, "http://HOST": wrong })),
        only(json!({ "https://HOST/v2/": right })),
        only(json!({ "http://HOST/some/path": right })),
        only(json!({ "HOST": wrong, "HOST/team": right, "HOST/team/we": wrong })),
        only(json!({ "HOST/team": wrong, "HOST/team/web": right })),
        only(json!({ "HOST": { "auth": wrapped, "email": null }, "other.example": null })),
        only(json!({ "HOST": entry(&format!("{LOGIN}\0")) })),
        only(json!({ "HOST": identity })),
        vec![(DOCKER, json!({ "Auths": { "HOST": { "Auth": auth } } }))],
        vec![(".dockercfg", json!({ "https://HOST/v1/": right }))],
        vec![(".config/containers/auth.json", good.clone())],
        vec![
            (PODMAN, good.clone()),
            (DOCKER, json!({ "auths": { "HOST": wrong } })),
        ],
        vec![
            (PODMAN, json!({ "auths": { "HOST": { "auth": "" } } })),
            (DOCKER, good.clone()),
        ],
        vec![(PODMAN, json!({ "auths": null })), (DOCKER, good.clone())],
    ] {
        let user = User::new();
        for (path, content) in &files {
            user.write(path, &content.to_string().replace("HOST", &host));
        }
        user.both_pull(&host, &json!(files).to_string());
    }
}

#[test]
fn error_names_the_reason_why_the_login_is_missing() {
    let host = serve(private);
    let stale = json!({ "auths": { "HOST": entry("me:old") } }).to_string();
    for (file, expected) in [
        ("{}", ["401", "podman login"]),
        (&stale, ["incorrect password", "config.json is still valid"]),
        (
            r#"{"auths": {"HOST": {}}, "credsStore": "pass"}"#,
            ["docker-credential-pass", "REGISTRY_AUTH_FILE"],
        ),
        (
            r#"{"credHelpers": {"HOST": "gcloud"}, "credsStore": "pass"}"#,
            ["docker-credential-gcloud", "does not run"],
        ),
        (
            r#"{"auths": {"HOST": {"auth": "?"}}}"#,
            ["config.json", "Base64"],
        ),
        (r#"{"auths": {},}"#, ["config.json", "trailing comma"]),
    ] {
        let user = User::new();
        user.write(DOCKER, &file.replace("HOST", &host));
        user.fails(&host, &expected);
    }
}

#[test]
fn answers_the_challenges_that_skopeo_answers() {
    for headers in [
        &["Negotiate", BEARER][..],
        &["Negotiate YWJj==", BEARER, "NTLM"],
        &[r#"bearer Realm="http://HOST/token?a=b", scope="*""#],
        &[r#"Bearer realm="http://HOST/token" service="test""#],
        &[r#"Bearer realm="http://HOST/token",service=test,"#],
    ] {
        let host = serve(move |request| match private(request) {
            // Only /v2/ has the challenge.
            reply if reply.status == 401 && request.path == "/v2/" => challenge(request, headers),
            reply if reply.status == 401 => challenge(request, &[]),
            reply => reply,
        });
        User::logged_in(&host).both_pull(&host, &headers.join("; "));
    }
    for headers in [&["Basic"][..], &[r#"Basic realm="a, b""#, BEARER]] {
        let host = serve(move |request| {
            if is_logged_in(request) && request.path != "/token" {
                return content(request);
            }
            challenge(request, headers)
        });
        User::logged_in(&host).both_pull(&host, &headers.join("; "));
    }
}

#[test]
fn follows_redirects_but_keeps_the_login_on_its_server() {
    let storage = serve(|request| match request.header("authorization") {
        "" => content(request),
        _ => Reply::new(400, ""),
    });
    // skopeo's rule for ports depends on its version.
    for target in [
        storage.replace("127.0.0.1", "http://localhost"),
        "/moved".to_owned(),
    ] {
        let location = target.clone();
        let host = serve(move |request| match private(request) {
            reply if reply.status != 401 && request.path.starts_with("/v2/team") => {
                Reply::new(307, "").with("Location", format!("{location}{}", request.path))
            }
            reply => reply,
        });
        User::logged_in(&host).both_pull(&host, &target);
    }

    let other = serve(|request| {
        assert_eq!(request.header("authorization"), "");
        challenge(request, &[BEARER])
    });
    let host = serve(move |request| match request.path.as_str() {
        "/v2/" | "/token" => private(request),
        path => Reply::new(307, "").with("Location", format!("http://{other}{path}")),
    });
    User::logged_in(&host).fails(&host, &["following a redirect", "401", "not sent"]);
}

#[test]
fn retries_every_kind_of_request() {
    for path in ["/v2/", "/token", "/v2/team/web/manifests/1"] {
        for (status, cut) in [(503, usize::MAX), (429, usize::MAX), (200, 0)] {
            let mut failures = 0..2;
            let host = serve(move |request| {
                if request.path == path && failures.next().is_some() {
                    let mut reply = Reply::new(status, "");
                    reply.cut = cut;
                    return reply;
                }
                private(request)
            });
            assert_eq!(
                User::logged_in(&host).pull(&host),
                Ok(()),
                "{status} for {path}"
            );
        }
    }
    let host = serve(|_| Reply::new(502, ""));
    let error = User::new().fails(&host, &["requesting /v2/", "502", "again later"]);
    assert!(!error.contains("login"), "{error}");
}

#[test]
fn pulls_whatever_the_first_request_answers() {
    for status in [200, 403, 404] {
        let host = serve(move |request| match request.path.as_str() {
            "/v2/" => Reply::new(status, ""),
            _ => private(request),
        });
        assert_eq!(User::logged_in(&host).pull(&host), Ok(()), "{status}");
    }
}

#[test]
fn renews_a_token_that_expires_during_a_layer() {
    for is_throttled in [false, true] {
        let mut generation = 0;
        let host = serve(move |request| {
            if request.path == "/token" {
                return Reply::new(200, json!({ "token": generation.to_string() }).to_string());
            }
            if request.header("authorization") != format!("Bearer {generation}") {
                return challenge(request, &[BEARER]);
            }
            let mut reply = content(request);
            if request.is_for_layer() && generation < 3 {
                generation += 1;
                reply.cut = 20_000;
                if is_throttled {
                    return Reply::new(429, "").with("Retry-After", "0");
                }
            }
            reply
        });
        assert_eq!(User::new().pull(&host), Ok(()));
    }
}

struct Running(std::process::Child);

impl Drop for Running {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

#[test]
fn uses_the_certificates_in_certs_d() {
    let user = User::new();
    user.sh(r#"
        new() { name=$1; shift; openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes \
            -subj /CN=$name -keyout $name.key -out $name.crt "$@"; }
        new ca
        for name in server client; do
            new $name -CA ca.crt -CAkey ca.key -addext basicConstraints=CA:FALSE -addext subjectAltName=IP:127.0.0.1
        done"#)
        .unwrap();
    user.write(
        "registry.yml",
        "version: 0.1\nstorage: {inmemory: {}}\nlog: {accesslog: {disabled: true}}\n\
         http: {addr: '127.0.0.1:0', tls: {certificate: server.crt, key: server.key, clientcas: [ca.crt]}}\n",
    );
    let mut registry = Command::new("docker-registry");
    registry
        .args(["serve", "registry.yml"])
        .current_dir(&user.0);
    let mut registry = Running(registry.stderr(Stdio::piped()).spawn().unwrap());
    let mut log = BufReader::new(registry.0.stderr.take().unwrap()).lines();
    let host = log.find_map(|line| {
        let line = line.unwrap();
        let (_, rest) = line.split_once("listening on ")?;
        Some(rest.split([',', '"']).next()?.to_owned())
    });
    let host = host.unwrap();
    std::thread::spawn(move || log.count());

    let dir = format!(".config/containers/certs.d/{host}");
    user.fails(&host, &["UnknownIssuer", &dir, "SSL_CERT_FILE"]);
    user.sh(&format!("mkdir -p {dir}; cp ca.crt {dir}"))
        .unwrap();
    assert!(user.pull(&host).is_err());
    user.sh(&format!(
        "cp client.key {dir}; cp client.crt {dir}/client.cert"
    ))
    .unwrap();
    user.fails(&host, &["404", "manifest unknown"]);
    let source = serve(content);
    user.sh(&format!(
        "skopeo --insecure-policy copy --preserve-digests --src-tls-verify=false \
         docker://{source}/team/web:1 docker://{host}/team/web:1"
    ))
    .unwrap();
    assert_eq!(user.skopeo(&host, true), Ok(()));
    assert_eq!(user.pull(&host), Ok(()));
}
