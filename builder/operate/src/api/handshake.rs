//! Connects to a port of etcd without a request, to see its certificate and whether it accepts ours.
//!
//! In TLS 1.3, the server judges the client's certificate only after the client has finished its handshake.
//! A request is then already on its way, and its failure usually hides the server's alert.

use super::endpoint::Endpoint;
use super::error::{is_refused_as_expired, is_refused_certificate};
use imgbuild_pki::Certificate;
use rustls::client::{ResolvesClientCert, Resumption};
use rustls::pki_types::ServerName;
use rustls::sign::CertifiedKey;
use rustls::{ClientConfig, ClientConnection, SignatureScheme, StreamOwned};
use std::io::{self, Read as _};
use std::net::TcpStream;
use std::sync::Arc;
use std::time::Duration;

/// A member that accepts the certificate may wait for a request.
const TIMEOUT: Duration = Duration::from_secs(5);

#[derive(Clone, Debug)]
pub(crate) enum Handshake {
    /// With the server's certificate. The server may still close the connection for our address.
    Accepted(Certificate),
    /// The server has refused our certificate, with this alert.
    Refused(String),
    /// The server's certificate is not one of our CAs for that host, for this reason.
    Untrusted(String),
    Failed(String),
}

#[derive(Debug)]
pub(super) struct NoCertificate;

impl ResolvesClientCert for NoCertificate {
    fn resolve(&self, _: &[&[u8]], _: &[SignatureScheme]) -> Option<Arc<CertifiedKey>> {
        None
    }

    fn has_certs(&self) -> bool {
        false
    }
}

pub(super) fn shake_hands(mut tls: ClientConfig, at: &Endpoint) -> Handshake {
    // A resumed session has no certificates.
    tls.resumption = Resumption::disabled();
    let mut stream = match open_stream(tls, at) {
        Ok(stream) => stream,
        Err(error) => return Handshake::Failed(error.to_string()),
    };
    let error = stream.read_exact(&mut [0]).err();
    let reason = error.as_ref().map_or_default(ToString::to_string);
    if is_refused_certificate(&reason) || is_refused_as_expired(&reason) {
        return Handshake::Refused(reason);
    }
    if error.as_ref().is_some_and(is_untrusted) {
        return Handshake::Untrusted(reason);
    }
    let chain = stream.conn.peer_certificates().unwrap_or_default();
    let leaf = chain.first().filter(|_| !stream.conn.is_handshaking());
    leaf.and_then(|der| Certificate::from_der(der.to_vec()).ok())
        .map_or(Handshake::Failed(reason), Handshake::Accepted)
}

/// Leaves out the errors for certificates that rustls cannot read, and Go may accept.
fn is_untrusted(error: &io::Error) -> bool {
    use rustls::CertificateError::{
        BadSignature, ExpiredContext, NotValidForNameContext, UnknownIssuer,
    };
    matches!(
        error.get_ref().and_then(|cause| cause.downcast_ref()),
        Some(rustls::Error::InvalidCertificate(
            UnknownIssuer | BadSignature | ExpiredContext { .. } | NotValidForNameContext { .. }
        ))
    )
}

fn open_stream(
    tls: ClientConfig,
    at: &Endpoint,
) -> io::Result<StreamOwned<ClientConnection, TcpStream>> {
    let name = ServerName::try_from(at.host()).map_err(io::Error::other)?;
    let mut socket = Err(io::ErrorKind::HostUnreachable.into());
    for address in at.resolve()? {
        socket = socket.or_else(|_: io::Error| TcpStream::connect_timeout(&address, TIMEOUT));
    }
    let socket = socket?;
    socket.set_read_timeout(Some(TIMEOUT))?;
    let connection = ClientConnection::new(Arc::new(tls), name).map_err(io::Error::other)?;
    Ok(StreamOwned::new(connection, socket))
}
