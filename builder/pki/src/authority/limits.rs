//! Name constraints and extended key usage of a CA and its chain. They are evaluated as in Go's
//! `crypto/x509`, since etcd is written in Go.

use super::{AltName, CertificateUsage};
use crate::{Certificate, CertificateError, certificate};
use std::net::IpAddr;
use x509_parser::extensions::{ExtendedKeyUsage, GeneralName, GeneralSubtree, ParsedExtension};

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum LimitError {
    #[error(
        "the CA {authority:?} may not sign for {name}: its name constraints permit {permitted}"
    )]
    NotPermitted {
        authority: String,
        name: String,
        permitted: String,
    },
    #[error(
        "the CA {authority:?} may not sign for {name}: its name constraints exclude {excluded}"
    )]
    Excluded {
        authority: String,
        name: String,
        excluded: String,
    },
    #[error(
        "the CA {authority:?} may not sign certificates for {usage}: its extended key usage does not \
         include it"
    )]
    Usage {
        authority: String,
        /// `servers` or `clients`.
        usage: &'static str,
    },
    /// The CA has critical constraints that Go does not support, so Go rejects every certificate
    /// under it.
    #[error(
        "the CA {0:?} has critical name constraints other than for DNS names, addresses, e-mail and \
         URIs: etcd rejects all certificates that it signs"
    )]
    Unknown(String),
    #[error(
        "the CA {authority:?} has the critical extension {extension}, which etcd does not support: etcd \
         rejects all certificates that it signs"
    )]
    Critical {
        authority: String,
        extension: String,
    },
}

/// Extensions that Go's `processExtensions` allows to be critical: key usage, alternative names,
/// basic and name constraints, revocation lists, policies and extended key usage.
const MAY_BE_CRITICAL: [&str; 10] = [
    "2.5.29.15",
    "2.5.29.17",
    "2.5.29.19",
    "2.5.29.30",
    "2.5.29.31",
    "2.5.29.32",
    "2.5.29.33",
    "2.5.29.36",
    "2.5.29.37",
    "2.5.29.54",
];

/// The constraints of one certificate in the chain.
#[derive(Clone, Debug)]
struct CertificateConstraints {
    authority: String,
    permitted: Vec<Subtree>,
    excluded: Vec<Subtree>,
    servers: bool,
    clients: bool,
}

/// A range of names in a name constraint.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Subtree {
    /// A domain and its subdomains, or only the subdomains if it starts with a dot.
    Dns(String),
    Ip(Vec<u8>, Vec<u8>),
}

impl std::fmt::Display for Subtree {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Dns(domain) => f.write_str(domain),
            Self::Ip(address, mask) => {
                let prefix: u32 = mask.iter().map(|byte| byte.count_ones()).sum();
                match parse_ip(address) {
                    Some(ip) => write!(f, "{ip}/{prefix}"),
                    None => f.write_str("a network of unknown form"),
                }
            }
        }
    }
}

fn parse_ip(bytes: &[u8]) -> Option<IpAddr> {
    let four = <[u8; 4]>::try_from(bytes).map(IpAddr::from);
    four.or_else(|_| <[u8; 16]>::try_from(bytes).map(IpAddr::from))
        .ok()
}

impl Subtree {
    /// Whether the subtree contains `name`, or `None` if the name is of a different type.
    fn contains(&self, name: &AltName) -> Option<bool> {
        match (self, name) {
            (Self::Dns(domain), AltName::Dns(name)) => Some(is_in_domain(name, domain)),
            (Self::Ip(address, mask), AltName::Ip(ip)) => {
                let bytes = match ip {
                    IpAddr::V4(four) => four.octets().to_vec(),
                    IpAddr::V6(six) => six.octets().to_vec(),
                };
                let same = |((one, other), mask): ((&u8, &u8), &u8)| one & mask == other & mask;
                let all = bytes.iter().zip(address).zip(mask).all(same);
                Some(bytes.len() == address.len() && all)
            }
            (Self::Dns(_), AltName::Ip(_)) | (Self::Ip(..), AltName::Dns(_)) => None,
        }
    }
}

/// Whether `name` matches `domain` or one of its subdomains, ignoring case.
fn is_in_domain(name: &str, domain: &str) -> bool {
    let (name, domain) = (name.to_ascii_lowercase(), domain.to_ascii_lowercase());
    match domain.strip_prefix('.') {
        _ if domain.is_empty() => true,
        Some(_) => name.len() > domain.len() && name.ends_with(&domain),
        None => name == domain || name.ends_with(&format!(".{domain}")),
    }
}

/// The constraints on the certificates that a CA may sign.
#[derive(Clone, Debug, Default)]
pub(super) struct SigningLimits(Vec<CertificateConstraints>);

impl SigningLimits {
    /// Collects the constraints of a CA's certificate and its chain.
    ///
    /// # Errors
    /// Returns [`LimitError::Unknown`] or [`LimitError::Critical`] for constraints that Go does not
    /// support.
    pub(super) fn collect(
        certificates: &[Certificate],
    ) -> Result<Result<Self, LimitError>, CertificateError> {
        let mut all = Vec::new();
        for one in certificates {
            let authority = one.subject().to_owned();
            let mut rules = CertificateConstraints {
                authority: authority.clone(),
                permitted: Vec::new(),
                excluded: Vec::new(),
                servers: true,
                clients: true,
            };
            for extension in certificate::parse_der(one.der())?.iter_extensions() {
                let id = extension.oid.to_id_string();
                if extension.critical && !MAY_BE_CRITICAL.contains(&id.as_str()) {
                    return Ok(Err(LimitError::Critical {
                        authority,
                        extension: id,
                    }));
                }
                match extension.parsed_extension() {
                    ParsedExtension::NameConstraints(constraints) => {
                        let (permitted, known) =
                            parse_subtrees(constraints.permitted_subtrees.as_deref());
                        let (excluded, also_known) =
                            parse_subtrees(constraints.excluded_subtrees.as_deref());
                        if extension.critical && !(known && also_known) {
                            return Ok(Err(LimitError::Unknown(authority)));
                        }
                        rules.permitted = permitted;
                        rules.excluded = excluded;
                    }
                    ParsedExtension::ExtendedKeyUsage(usage) => {
                        let ExtendedKeyUsage {
                            any,
                            server_auth,
                            client_auth,
                            ..
                        } = usage;
                        rules.servers = *any || *server_auth;
                        rules.clients = *any || *client_auth;
                    }
                    _ => {}
                }
            }
            all.push(rules);
        }
        Ok(Ok(Self(all)))
    }

    /// Checks that a certificate with these names and this usage would be accepted.
    ///
    /// # Errors
    /// Returns a [`LimitError`] for the first violation.
    pub(super) fn check(
        &self,
        names: &[AltName],
        usage: CertificateUsage,
    ) -> Result<(), LimitError> {
        let (server, client) = match usage {
            CertificateUsage::Server => (true, false),
            CertificateUsage::Client => (false, true),
            CertificateUsage::ServerAndClient => (true, true),
        };
        for rules in &self.0 {
            let lacks = |usage| LimitError::Usage {
                authority: rules.authority.clone(),
                usage,
            };
            if server && !rules.servers {
                return Err(lacks("servers"));
            }
            if client && !rules.clients {
                return Err(lacks("clients"));
            }
            for name in names {
                rules.check(name)?;
            }
        }
        Ok(())
    }
}

impl CertificateConstraints {
    fn check(&self, name: &AltName) -> Result<(), LimitError> {
        let shown = match name {
            AltName::Dns(name) => name.clone(),
            AltName::Ip(ip) => ip.to_string(),
        };
        let excludes = |subtree: &&Subtree| subtree.contains(name) == Some(true);
        if let Some(excluded) = self.excluded.iter().find(excludes) {
            return Err(LimitError::Excluded {
                authority: self.authority.clone(),
                name: shown,
                excluded: excluded.to_string(),
            });
        }
        let of_kind: Vec<&Subtree> = self
            .permitted
            .iter()
            .filter(|subtree| subtree.contains(name).is_some())
            .collect();
        if of_kind.is_empty()
            || of_kind
                .iter()
                .any(|subtree| subtree.contains(name) == Some(true))
        {
            return Ok(());
        }
        let permitted: Vec<String> = of_kind.iter().map(ToString::to_string).collect();
        Err(LimitError::NotPermitted {
            authority: self.authority.clone(),
            name: shown,
            permitted: permitted.join(", "),
        })
    }
}

/// Returns the DNS and IP subtrees, and whether Go supports all the name types present.
fn parse_subtrees(all: Option<&[GeneralSubtree<'_>]>) -> (Vec<Subtree>, bool) {
    let mut found = Vec::new();
    let mut known = true;
    for subtree in all.unwrap_or_default() {
        match &subtree.base {
            GeneralName::DNSName(domain) => found.push(Subtree::Dns((*domain).to_owned())),
            GeneralName::IPAddress(bytes) if matches!(bytes.len(), 8 | 32) => {
                let (address, mask) = bytes.split_at(bytes.len() / 2);
                found.push(Subtree::Ip(address.to_vec(), mask.to_vec()));
            }
            GeneralName::RFC822Name(_) | GeneralName::URI(_) => {}
            _ => known = false,
        }
    }
    (found, known)
}

#[cfg(test)]
mod tests {
    use super::is_in_domain;

    #[test]
    fn domain_constraint_matches_subdomains() {
        for (name, domain, expected) in [
            ("a.example.org", "example.org", true),
            ("example.org", "example.org", true),
            ("badexample.org", "example.org", false),
            ("example.org", ".example.org", false),
            ("A.Example.org", ".example.ORG", true),
            ("n1", "", true),
        ] {
            assert_eq!(is_in_domain(name, domain), expected, "{name} {domain}");
        }
    }
}
