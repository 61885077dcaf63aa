//! Reads `[[pki.authority]]`, and the references to it.

use crate::checker::{Key, Located, Optional, Reported, Table, error_at};
use crate::error::closest_match;
use crate::keys::pki::authority as keys;
use crate::load::paths::persistent_path;
use crate::resolved::{CertificatePlacement, LeafPki, ServiceAuthority};
use crate::values::ValueError;
use imgbuild_base::HostName;

pub(super) fn read(
    tables: &[Table<'_>],
    leaf: Result<LeafPki, Reported>,
) -> Result<Vec<ServiceAuthority>, Reported> {
    let mut seen: Vec<Located<HostName>> = Vec::new();
    let mut authorities = Vec::new();
    for table in tables {
        let name = table.get(&keys::NAME);
        if let Ok(name) = &name {
            if let Some(first) = seen.iter().find(|first| first.value == name.value) {
                table.report_duplicate(
                    format!("`pki.authority.name`: {} is used by two CAs", name.value),
                    name.span.clone(),
                    first.span.clone(),
                    "use a different name for each CA",
                );
            } else if name.value.as_str() == "ca" {
                table.checker().report(
                    error_at(
                        name.span.clone(),
                        "`pki.authority.name`: ca is the cluster's CA",
                    )
                    .label("taken")
                    .help("name it after the service that uses it"),
                );
            }
            seen.push(name.clone());
        }
        authorities.push(read_authority(table, name, leaf));
    }
    authorities.into_iter().collect()
}

fn read_authority(
    table: &Table<'_>,
    name: Result<Located<HostName>, Reported>,
    leaf: Result<LeafPki, Reported>,
) -> Result<ServiceAuthority, Reported> {
    let dir = table.get(&keys::DIR);
    let dir = dir.and_then(|dir| persistent_path(table, &keys::DIR, &dir));
    let nodes = table.get_list(&keys::NODES);
    let owner = table.get(&keys::OWNER);
    let mode = table.get(&keys::MODE);
    let reload = table.get_list(&keys::RELOAD);
    let common_name = table.get_optional(&keys::COMMON_NAME);
    let days = table.get(&keys::DAYS);
    let key = table.get_optional(&keys::KEY);
    let generation = table.get(&keys::GENERATION);
    let (name, leaf, nodes, reload) = (name?.value, leaf?, nodes?, reload?);
    if let (Some(unit), []) = (reload.first(), &nodes[..]) {
        return Err(table.checker().report(
            error_at(
                unit.span.clone(),
                "`pki.authority.reload`: no node has this CA's key",
            )
            .label("has no effect")
            .help("set `reload` in the [[pki.server]] or [[pki.client]] that the unit uses"),
        ));
    }
    let common_name = match common_name? {
        Some(found) => found.value,
        None => (name.as_str().parse())
            .map_err(|why: ValueError| table.report_error(&why.to_string()))?,
    };
    Ok(ServiceAuthority {
        name,
        common_name,
        leaf: LeafPki {
            key: key?.map_or(leaf.key, |found| found.value),
            days: days?.value,
            generation: generation?.value,
        },
        place: CertificatePlacement {
            dir: dir?,
            nodes: nodes.into_iter().map(|node| node.value).collect(),
            owner: owner?.value,
            mode: mode?.value,
        },
        reload: reload.into_iter().map(|unit| unit.value).collect(),
    })
}

/// The CAs that can sign a client or server certificate.
#[derive(Clone, Copy)]
pub(super) struct Signers<'a> {
    /// The validity of the cluster's CA in days, if the recipe determines it.
    pub(super) cluster_days: Option<u32>,
    pub(super) authorities: Result<&'a [ServiceAuthority], Reported>,
}

impl<'a> Signers<'a> {
    /// Returns the CA that `key` names, if it is set.
    pub(super) fn find_authority(
        self,
        table: &Table<'_>,
        key: &'static Key<HostName, Optional>,
    ) -> Result<Option<&'a ServiceAuthority>, Reported> {
        let Some(name) = table.get_optional(key)? else {
            return Ok(None);
        };
        let authorities = self.authorities?;
        if let Some(found) = authorities.iter().find(|it| it.name == name.value) {
            return Ok(Some(found));
        }
        let wanted = name.value.as_str();
        let help = match closest_match(wanted, authorities.iter().map(|it| it.name.as_str())) {
            Some(near) => format!("did you mean \"{near}\"?"),
            None => format!(
                "add [[pki.authority]] with `name = \"{wanted}\"`, or remove this to use the cluster's CA"
            ),
        };
        let message = format!("`{}`: there is no CA {wanted}", table.key_path(key));
        let wrong = error_at(name.span, message).label("not defined");
        Err(table.checker().report(wrong.help(help)))
    }

    /// Reports a name that an additional CA uses for its files and in templates.
    pub(super) fn check_name(self, table: &Table<'_>, kind: &str, name: &Located<HostName>) {
        let wanted = name.value.as_str();
        let mut authorities = self.authorities.unwrap_or_default().iter();
        let names = [Some(wanted), wanted.strip_suffix("-ca")];
        if let Some(authority) = authorities.find(|it| names.contains(&Some(it.name.as_str()))) {
            let message = format!(
                "`pki.{kind}.name`: {wanted} is used by the CA {}",
                authority.name
            );
            table.checker().report(
                error_at(name.span.clone(), message)
                    .label("taken")
                    .help(format!("for example \"{}-{kind}\"", authority.name)),
            );
        }
    }
}
