//! Asks a registry's token service for permission to pull.

use super::challenge::TokenService;
use super::connection::Connection;
use super::login::Login;
use crate::error::MirrorFault;
use reqwest::header::{AUTHORIZATION, CONTENT_TYPE, HeaderValue};
use reqwest::{Response, Url};
use std::time::Duration;

/// The lifetime of a token without `expires_in`, according to the token protocol.
const DEFAULT_LIFETIME: u64 = 60;

pub(super) struct Token {
    /// The value for `Authorization`.
    pub(super) header: HeaderValue,
    pub(super) lifetime: Duration,
}

pub(super) async fn fetch_token(
    connection: &Connection,
    service: &TokenService,
    login: Option<&Login>,
) -> Result<Token, MirrorFault> {
    let with_password = login.filter(|login| login.has_password);
    if let Some(identity) = login.and_then(|login| login.identity_token.as_deref()) {
        match exchange_identity_token(connection, service, identity).await {
            // Not every service implements OAuth 2.
            Err(fault) if with_password.is_some() && !fault.is_transient() => {}
            result => return result,
        }
    }
    let mut url = with_parameters(service.realm.clone(), service);
    if let Some(login) = with_password {
        url.query_pairs_mut().append_pair("account", &login.user);
    }
    let response = connection.send(&url, |client, url| {
        let request = client.get(url.clone());
        match with_password.filter(|_| url.origin() == service.realm.origin()) {
            Some(login) => request.header(AUTHORIZATION, login.basic.clone()),
            None => request,
        }
    });
    read_token(connection, response.await?).await
}

/// Exchanges an identity token, which is a refresh token of OAuth 2 (RFC 6749, section 6).
async fn exchange_identity_token(
    connection: &Connection,
    service: &TokenService,
    identity: &str,
) -> Result<Token, MirrorFault> {
    // A form has the encoding of a query.
    let mut form = service.realm.clone();
    form.query_pairs_mut().clear().extend_pairs([
        ("grant_type", "refresh_token"),
        ("refresh_token", identity),
        ("client_id", "imgbuild"),
    ]);
    let form = with_parameters(form, service);
    let response = connection.send(&service.realm, |client, url| {
        if url.origin() != service.realm.origin() {
            return client.get(url.clone());
        }
        client
            .post(url.clone())
            .header(CONTENT_TYPE, "application/x-www-form-urlencoded")
            .body(form.query().unwrap_or_default().to_owned())
    });
    read_token(connection, response.await?).await
}

fn with_parameters(mut url: Url, service: &TokenService) -> Url {
    url.query_pairs_mut()
        .extend_pairs(service.service.iter().map(|name| ("service", name)))
        .extend_pairs(service.scopes.iter().map(|scope| ("scope", scope)));
    url
}

async fn read_token(connection: &Connection, response: Response) -> Result<Token, MirrorFault> {
    if !response.status().is_success() {
        return Err(connection.read_refusal(response).await);
    }
    let answer = connection.read_json(response).await?;
    let mut header = ["token", "access_token"]
        .into_iter()
        .find_map(|name| answer[name].as_str().filter(|token| !token.is_empty()))
        .and_then(|token| HeaderValue::from_str(&format!("Bearer {token}")).ok())
        .ok_or_else(|| MirrorFault::Protocol("the response has no token".to_owned()))?;
    header.set_sensitive(true);
    let seconds = answer["expires_in"].as_u64().unwrap_or(DEFAULT_LIFETIME);
    Ok(Token {
        header,
        lifetime: Duration::from_secs(seconds),
    })
}
