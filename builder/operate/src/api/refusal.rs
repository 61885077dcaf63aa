//! Finds out whether a member has closed a connection because of our certificate.
//!
//! In TLS 1.3, the server judges the client's certificate only after the client has finished its handshake.
//! A request is then already on its way, and its failure usually hides the server's alert.

use super::endpoint::Endpoint;
use super::error::{is_refused_as_expired, is_refused_certificate};
use reqwest::Url;
use rustls::pki_types::ServerName;
use rustls::{ClientConfig, ClientConnection, StreamOwned};
use std::io::Read as _;
use std::net::TcpStream;
use std::sync::Arc;
use std::time::Duration;

/// A member that accepts the certificate may wait for a request.
const TIMEOUT: Duration = Duration::from_secs(5);

/// Connects without sending a request, and returns the alert if the member refuses the certificate.
pub(super) fn read_refusal(tls: &Arc<ClientConfig>, at: &Endpoint) -> Option<String> {
    let url = Url::parse(&at.to_string()).ok()?;
    let host = url.host_str()?.trim_matches(['[', ']']).to_owned();
    let mut addresses = url.socket_addrs(|| None).ok()?.into_iter();
    let socket = addresses.find_map(|it| TcpStream::connect_timeout(&it, TIMEOUT).ok())?;
    socket.set_read_timeout(Some(TIMEOUT)).ok()?;
    let connection =
        ClientConnection::new(Arc::clone(tls), ServerName::try_from(host).ok()?).ok()?;
    let error = StreamOwned::new(connection, socket)
        .read_exact(&mut [0])
        .err()?;
    Some(error.to_string())
        .filter(|reason| is_refused_certificate(reason) || is_refused_as_expired(reason))
}
