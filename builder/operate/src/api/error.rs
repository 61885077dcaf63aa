//! Errors of requests to a member. This is the only file that matches etcd's messages, and
//! `tests/more/commands/diagnosis/etcd_messages.rs` provokes each of them in a real etcd.

use super::endpoint::Endpoint;
use imgbuild_base::{Classified, Epoch, ErrorClass, Failure, date};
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
    #[error("{at} does not respond: {}", describe_connection_error(.source))]
    Silent {
        at: Endpoint,
        source: reqwest::Error,
    },
    #[error("{at} refused the request: {why}")]
    Refused { at: Endpoint, why: String },
    #[error("{at} sent a response that is not from etcd: {}", root_cause(.source.as_ref()))]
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

    fn is_refused_with(&self, message: &str) -> bool {
        matches!(self, Self::Refused { why, .. } if why.contains(message))
    }

    /// Whether authentication failed: the user is unknown or lacks permission.
    pub fn is_denial(&self) -> bool {
        let denials = [
            "user name is empty",
            "user name not found",
            "permission denied",
        ];
        denials.iter().any(|denial| self.is_refused_with(denial))
    }

    /// Whether the database is full, so that neither keys nor leases can be created.
    pub fn is_no_space(&self) -> bool {
        self.is_refused_with("database space exceeded")
    }

    /// Whether the requested revision is no longer in the history.
    pub fn is_compacted(&self) -> bool {
        self.is_refused_with("has been compacted")
    }

    /// Whether the lease has expired or was revoked.
    pub fn is_unknown_lease(&self) -> bool {
        self.is_refused_with("lease not found")
    }

    /// Whether the role does not exist.
    pub(super) fn is_unknown_role(&self) -> bool {
        self.is_refused_with("role name not found")
    }

    pub(super) fn is_auth_disabled(&self) -> bool {
        self.is_refused_with("authentication is not enabled")
    }

    pub(super) fn is_failed_login(&self) -> bool {
        self.is_refused_with("authentication failed")
    }

    pub(super) fn is_existing_role(&self) -> bool {
        self.is_refused_with("role name already exists")
    }

    /// Returns the cause of the error, without the endpoint.
    pub fn reason(&self) -> String {
        match self {
            Self::Silent { source, .. } => describe_connection_error(source),
            Self::Nobody => self.to_string(),
            Self::Refused { why, .. } => why.clone(),
            Self::Strange { source, .. } => root_cause(source.as_ref()),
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
        let reason = self.reason();
        if expiry_date(&reason).is_some()
            || start_date(&reason).is_some()
            || is_refused_as_expired(&reason)
        {
            return Some(EXPIRED_HINT.to_owned());
        }
        if is_untrusted_certificate(&reason) || is_refused_certificate(&reason) {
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
pub(crate) const WRONG_CLUSTER_HINT: &str = "if its CA was replaced, get the current lock with `git pull`, or run \
    `imgbuild deploy NAME --keep-ids`. Otherwise another machine has this address, or this is a different \
    cluster's secret";

/// The way to renew depends on the recipe, which `status` reads.
pub(crate) const EXPIRED_HINT: &str =
    "run `imgbuild status NAME` to see how to renew the certificates";

const EXPIRED: &str = "its certificate expired on ";
const NOT_YET_VALID: &str = "its certificate is not valid before ";

/// Returns the date from the reason of a member that presents an expired certificate.
pub(crate) fn expiry_date(reason: &str) -> Option<&str> {
    reason.strip_prefix(EXPIRED)
}

/// Returns the date from the reason of a member that presents a certificate from the future.
pub(crate) fn start_date(reason: &str) -> Option<&str> {
    reason.strip_prefix(NOT_YET_VALID)
}

/// Whether a member has refused our certificate because it or its CA is not valid by the member's clock.
/// Go sends the same alert for one that is not valid yet.
pub(crate) fn is_refused_as_expired(reason: &str) -> bool {
    reason.ends_with("received fatal alert: CertificateExpired")
}

/// Returns the reason for a failed connection, with dates where rustls has Unix times.
fn describe_connection_error(error: &reqwest::Error) -> String {
    let reason = root_cause(error);
    let reword = |(sign, words): (&str, &str)| {
        let (_, rest) = reason.split_once(sign)?;
        let seconds: u64 = rest.split(' ').next()?.parse().ok()?;
        Some(format!("{words}{}", date(Epoch::try_from(seconds).ok()?)))
    };
    let signs = [
        ("certificate is not valid after ", EXPIRED),
        ("certificate is not valid before ", NOT_YET_VALID),
    ];
    signs.into_iter().find_map(reword).unwrap_or(reason)
}

/// Whether the machine has answered that nothing listens at the port.
pub fn is_connection_refused(reason: &str) -> bool {
    reason.to_lowercase().contains("connection refused")
}

/// Whether rustls reports a server certificate that the cluster's CA has not signed.
pub(crate) fn is_untrusted_certificate(reason: &str) -> bool {
    reason.contains("invalid peer certificate")
}

/// Whether a member has refused our certificate, with one of the alerts of RFC 8446 6.2.
pub(crate) fn is_refused_certificate(reason: &str) -> bool {
    let alerts = ["UnknownCA", "BadCertificate", "CertificateRequired"];
    let alert = reason.split_once("received fatal alert: ");
    alert.is_some_and(|(_, alert)| alerts.contains(&alert))
}

/// Returns the root cause of an error. The outer errors only report that a request failed.
fn root_cause(error: &(dyn Error + 'static)) -> String {
    let mut innermost = error;
    while let Some(cause) = innermost.source() {
        innermost = cause;
    }
    innermost.to_string()
}
