//! The cryptography behind every TLS connection.

use rustls::crypto::CryptoProvider;
use std::sync::Arc;

/// Returns the provider, and makes it the default of the HTTP clients.
pub fn install_tls_provider() -> Arc<CryptoProvider> {
    #[expect(
        deprecated,
        reason = "its successor, aws-lc, is a large C library to compile for each target"
    )]
    let provider = rustls::crypto::ring::default_provider();
    // This only fails if it is already installed.
    let _ = provider.clone().install_default();
    Arc::new(provider)
}
