use super::endpoint::Endpoint;
use imgbuild_base::{Classified, ErrorClass, Failure};
use std::error::Error;

/// The credentials cannot be used.
#[derive(Debug, thiserror::Error)]
#[error("the administrator's credentials cannot be used: {what}: {why}")]
pub struct CredentialsError {
    pub(super) what: &'static str,
    pub(super) why: String,
}

impl Classified for CredentialsError {
    fn class(&self) -> ErrorClass {
        Failure::Other.into()
    }
}

/// A request to a member failed.
#[derive(Debug, thiserror::Error)]
pub enum ApiError {
    #[error("the recipe has no members")]
    Nobody,
    #[error("{at} does not respond: {}", innermost(.source))]
    Silent {
        at: Endpoint,
        source: reqwest::Error,
    },
    #[error("{at} refused the request: {why}")]
    Refused { at: Endpoint, why: String },
    #[error("{at} sent a response that is not from etcd: {}", innermost(.source.as_ref()))]
    Strange {
        at: Endpoint,
        source: Box<dyn Error + Send + Sync>,
    },
}

impl ApiError {
    pub(super) fn unreachable_member(at: &Endpoint, source: reqwest::Error) -> Self {
        Self::Silent {
            at: at.clone(),
            source,
        }
    }

    pub(super) fn invalid_response(
        at: &Endpoint,
        source: impl Into<Box<dyn Error + Send + Sync>>,
    ) -> Self {
        Self::Strange {
            at: at.clone(),
            source: source.into(),
        }
    }

    /// Whether authentication failed: the user is unknown or lacks permission.
    pub fn is_denial(&self) -> bool {
        let denials = [
            "user name is empty",
            "user name not found",
            "permission denied",
        ];
        matches!(self, Self::Refused { why, .. } if denials.iter().any(|denial| why.contains(denial)))
    }

    /// Whether the database is full, so that neither keys nor leases can be created.
    pub fn is_no_space(&self) -> bool {
        matches!(self, Self::Refused { why, .. } if why.contains("database space exceeded"))
    }

    /// Whether the lease has expired or was revoked.
    pub(crate) fn is_unknown_lease(&self) -> bool {
        matches!(self, Self::Refused { why, .. } if why.contains("lease not found"))
    }

    /// Whether the role does not exist.
    pub(super) fn is_unknown_role(&self) -> bool {
        matches!(self, Self::Refused { why, .. } if why.contains("role name not found"))
    }

    /// Returns the cause of the error, without the endpoint.
    pub fn reason(&self) -> String {
        match self {
            Self::Silent { source, .. } => innermost(source),
            Self::Nobody => self.to_string(),
            Self::Refused { why, .. } => why.clone(),
            Self::Strange { source, .. } => innermost(source.as_ref()),
        }
    }
}

impl Classified for ApiError {
    fn class(&self) -> ErrorClass {
        ErrorClass {
            failure: Failure::Cluster,
            hint: self.hint(),
        }
    }
}

impl ApiError {
    fn hint(&self) -> Option<String> {
        if is_untrusted_certificate(&self.reason()) {
            return Some(WRONG_CLUSTER_HINT.to_owned());
        }
        self.is_denial().then(|| {
            "etcd requires a user with this permission, and the certificate does not belong to one; the \
             certificate in a build's admin/ belongs to root"
                .to_owned()
        })
    }
}

/// The explanation for a member that presents a foreign certificate.
pub(crate) const WRONG_CLUSTER_HINT: &str = "another machine has this address, or this is a different \
                                   cluster's secret";

/// Whether rustls reports a server certificate that the cluster's CA has not signed.
pub(crate) fn is_untrusted_certificate(reason: &str) -> bool {
    reason.contains("invalid peer certificate")
}

/// Returns the root cause of an error. The outer errors only report that a request failed.
fn innermost(error: &(dyn Error + 'static)) -> String {
    let mut innermost = error;
    while let Some(cause) = innermost.source() {
        innermost = cause;
    }
    innermost.to_string()
}
