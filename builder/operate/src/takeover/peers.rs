//! Checks that the nodes and the foreign members accept each other's peer certificates.
//!
//! This machine connects to each member's peer port with each node's certificate. etcd judges the CA and the name
//! during the handshake, and only afterwards closes a connection from an address that the certificate lacks.

use super::finding::{doubt, obstacle};
use crate::advice::Advice;
use crate::api::{Credentials, Endpoint, EtcdClient, Handshake};
use crate::node::query_each;
use crate::survey::SurveyedMember;
use imgbuild_base::{AnyError, Failure};
use imgbuild_cluster::layout::certificate_paths;
use imgbuild_cluster::{Composer, peer_port};
use imgbuild_pki::Certificate;
use imgbuild_recipe::Recipe;
use imgbuild_recipe::resolved::{MemberNode, PEER_HOSTS, PEER_NAMES, PeerFilter};

/// Returns at most one finding for each member.
pub(super) fn check(
    recipe: &Recipe,
    composer: &Composer<'_>,
    members: &[&SurveyedMember],
    nodes: &[MemberNode<'_>],
) -> Vec<Advice> {
    let clients = query_each(nodes, |node| connect_as(composer, *node));
    let findings = query_each(members, |member| {
        let url: Endpoint = member.listed.as_ref()?.peer_urls.first()?.parse().ok()?;
        let mut pairs = Vec::from_iter(nodes.iter().zip(&clients));
        pairs.retain(|(node, _)| node.name.as_str() != member.name);
        let findings = query_each(&pairs, |(node, client)| {
            let answer = match client {
                Ok(client) => client.shake_hands(&url),
                Err(error) => Handshake::Failed(error.to_string()),
            };
            judge_handshake(recipe, **node, &member.name, answer)
        });
        findings
            .into_iter()
            .flatten()
            .min_by_key(|advice| !advice.is_urgent())
    });
    findings.into_iter().flatten().collect()
}

fn connect_as(composer: &Composer<'_>, node: MemberNode<'_>) -> Result<EtcdClient, AnyError> {
    let (files, paths) = (
        composer.certificate_tree(&node)?,
        certificate_paths(&node.pki)?,
    );
    let read = |path: &str| {
        let bytes = files.file(path.trim_start_matches('/'));
        let missing = || Failure::Other.error(format!("the node has no {path}"));
        bytes.map(|bytes| bytes.to_vec()).ok_or_else(missing)
    };
    Ok(EtcdClient::new(&Credentials {
        ca: read(&paths.ca)?,
        certificate: read(&paths.peer_cert)?,
        key: read(&paths.peer_key)?,
    })?)
}

fn judge_handshake(
    recipe: &Recipe,
    node: MemberNode<'_>,
    member: &str,
    answer: Handshake,
) -> Option<Advice> {
    let name = &node.name;
    match answer {
        Handshake::Accepted(certificate) => judge_certificate(recipe, node, member, &certificate),
        Handshake::Refused(alert) => Some(obstacle(
            format!("{member} refuses the peer certificate of {name}: {alert}"),
            "its --peer-trusted-ca-file must have the recipe's `ca_cert`. If it has --peer-cert-allowed-cn, add the \
             nodes' names there; or set `layout = \"shared\"` in [pki], which gives the name kubernetes",
        )),
        Handshake::Untrusted(reason) => Some(obstacle(
            format!("{name} would refuse the peer certificate of {member}: {reason}"),
            format!(
                "give {member} a certificate for its peer URL, from the CA in the recipe's `ca_cert`. Nodes have one \
                 CA for both clients and peers"
            ),
        )),
        Handshake::Failed(reason) => Some(doubt(
            format!("the peer certificate of {member} was not checked: {reason}"),
            "let this machine reach its peer port, and run `imgbuild status NAME`",
        )),
    }
}

fn judge_certificate(
    recipe: &Recipe,
    node: MemberNode<'_>,
    member: &str,
    certificate: &Certificate,
) -> Option<Advice> {
    let finding = format!(
        "{} would refuse the peer certificate of {member}",
        node.name
    );
    if !certificate.is_valid_for_clients() {
        return Some(obstacle(
            format!("{finding}: it is valid only for a server"),
            format!("give {member} one with the usages serverAuth and clientAuth"),
        ));
    }
    let option = match recipe.peer_filter(node) {
        _ if peer_port::accepts(recipe, node, certificate) => return None,
        PeerFilter::CommonNames(_) => PEER_NAMES,
        PeerFilter::Hosts(_) => PEER_HOSTS,
        // The missing `takeover`, or a different peer URL, has its own finding.
        PeerFilter::Default | PeerFilter::Overridden { .. } => return None,
    };
    Some(obstacle(
        format!("{finding}, which is for {}", certificate.subject()),
        format!("remove `{option}` from [etcd.options], or add that certificate's name to it"),
    ))
}
