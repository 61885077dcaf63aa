//! The CAs of `[[pki.authority]]`, which etcd does not trust.
//!
//! They go through the stages of a CA rotation together with the cluster's CA, so that
//! `imgbuild renew --ca` revokes every certificate of the cluster.

use crate::{ComposeNodeError, Issuance};
use imgbuild_base::HostName;
use imgbuild_pki::{Authority, AuthoritySpec, Certificate, ClusterSecret, KeyLabel, Validity};
use imgbuild_recipe::resolved::{Pki, ServiceAuthority};
use std::collections::BTreeMap;

pub(crate) struct ServiceAuthorities(BTreeMap<HostName, Generations>);

/// The trusted generations of one CA: two while it is being replaced.
struct Generations {
    authorities: BTreeMap<u32, Authority>,
    trusted: Vec<Certificate>,
}

impl ServiceAuthorities {
    pub(crate) fn derive(
        pki: &Pki,
        secret: &ClusterSecret,
        issuance: Issuance,
    ) -> Result<Self, ComposeNodeError> {
        pki.authorities
            .iter()
            .map(|it| Ok((it.name.clone(), Generations::derive(it, secret, issuance)?)))
            .collect::<Result<_, _>>()
            .map(Self)
    }

    /// Returns one generation of the CA `name`, and the certificates of all trusted ones.
    pub(crate) fn get(
        &self,
        name: &HostName,
        generation: u32,
    ) -> Result<(&Authority, &[Certificate]), ComposeNodeError> {
        let found = self.0.get(name).and_then(|generations| {
            let authority = generations.authorities.get(&generation)?;
            Some((authority, generations.trusted.as_slice()))
        });
        found.ok_or_else(|| ComposeNodeError::NoAuthority(name.clone()))
    }

    pub(crate) fn certificates(&self) -> impl Iterator<Item = (&HostName, &[Certificate])> {
        self.0
            .iter()
            .map(|(name, it)| (name, it.trusted.as_slice()))
    }
}

impl Generations {
    fn derive(
        declared: &ServiceAuthority,
        secret: &ClusterSecret,
        issuance: Issuance,
    ) -> Result<Self, ComposeNodeError> {
        let label = KeyLabel::new(["authority", declared.name.as_str()]);
        let mut authorities = BTreeMap::new();
        for generation in issuance.keys.trusted() {
            let spec = AuthoritySpec {
                label: label.clone().with(declared.leaf.generation.to_string()),
                common_name: declared.common_name.to_string(),
                kind: declared.leaf.key,
                generation,
                validity: Validity::starting(issuance.from, declared.leaf.days)?,
            };
            authorities.insert(generation, Authority::derive(secret, &spec)?);
        }
        Ok(Self {
            trusted: authorities
                .values()
                .map(|it| it.certificate().clone())
                .collect(),
            authorities,
        })
    }
}
