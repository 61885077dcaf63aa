use imgbuild_base::{AnyError, input};
use imgbuild_pki::{Certificate, Validity};
use std::path::Path;

/// TLS credentials for requests to members, in PEM.
#[derive(Clone, PartialEq, Eq)]
pub struct Credentials {
    /// The certificates of the CAs that the cluster trusts.
    pub ca: Vec<u8>,
    pub certificate: Vec<u8>,
    pub key: Vec<u8>,
}

impl Credentials {
    /// Reads the credentials from a build's admin bundle.
    pub fn read(admin: &Path) -> Result<Self, AnyError> {
        let read = |file: &str| input::read(admin.join(file));
        Ok(Self {
            ca: read("ca.crt")?,
            certificate: read("client.crt")?,
            key: read("client.key")?,
        })
    }

    /// Returns the validity of the client certificate.
    pub fn validity(&self) -> Option<Validity> {
        let chain = Certificate::parse_all(std::str::from_utf8(&self.certificate).ok()?).ok()?;
        Some(chain.first()?.validity())
    }
}
