//! A node of the resolved recipe, paired with the source document.

use crate::checker::{KeyDeclaration, Table, TableKey};
use crate::error::RecipeError;
use crate::keys::{self, node};
use crate::resolved::{ExtraAddressing, MemberNode, Node, Recipe};
use std::cell::RefCell;
use std::collections::BTreeSet;
use std::net::IpAddr;
use std::ops::{Deref, Range};

/// A resolved recipe and its source document.
pub(super) struct RecipeDocument<'a> {
    pub(super) recipe: &'a Recipe,
    pub(super) root: &'a Table<'a>,
    pub(super) nodes: Vec<Table<'a>>,
    /// Span and help text of each reported error, so that an error in `[etcd]` is reported once
    /// rather than for every node.
    pub(super) reported: RefCell<BTreeSet<(usize, usize, Option<String>)>>,
}

pub(super) struct NodeContext<'a> {
    pub(super) document: &'a RecipeDocument<'a>,
    pub(super) index: usize,
    pub(super) node: &'a Node,
}

/// Like [`NodeContext`], for a cluster member, which also has etcd settings to check.
pub(super) struct MemberContext<'a> {
    pub(super) node: MemberNode<'a>,
    pub(super) one: &'a NodeContext<'a>,
}

impl<'a> Deref for MemberContext<'a> {
    type Target = NodeContext<'a>;

    fn deref(&self) -> &NodeContext<'a> {
        self.one
    }
}

impl<'a> MemberContext<'a> {
    pub(super) fn other_members(&self) -> impl Iterator<Item = MemberNode<'a>> {
        let others = self.one.other_nodes();
        others.filter_map(Node::member)
    }
}

impl<'a> NodeContext<'a> {
    pub(super) fn recipe(&self) -> &'a Recipe {
        self.document.recipe
    }

    pub(super) fn other_nodes(&self) -> impl Iterator<Item = &'a Node> + use<'a> {
        let (all, own) = (self.recipe().nodes.iter().enumerate(), self.index);
        all.filter(move |(at, _)| *at != own).map(|(_, node)| node)
    }

    /// Returns the addresses that the node is guaranteed to have.
    pub(super) fn known_addresses(&self) -> Vec<IpAddr> {
        let extras = self.node.network.extra.iter().flat_map(|extra| {
            let addresses: &[_] = match &extra.addressing {
                ExtraAddressing::Static { addresses, .. } => addresses,
                ExtraAddressing::Dhcp { .. } => &[],
            };
            addresses.iter().map(ipnet::IpNet::addr)
        });
        let own = self.node.network.addresses.iter().map(ipnet::IpNet::addr);
        std::iter::once(self.node.address)
            .chain(own)
            .chain(extras)
            .collect()
    }

    pub(super) fn report(&self, mistake: RecipeError) {
        let place = (mistake.span.start, mistake.span.end, mistake.help.clone());
        if self.document.reported.borrow_mut().insert(place) {
            self.document.root.checker().report(mistake);
        }
    }

    /// Returns the node's section followed by the corresponding cluster section.
    pub(super) fn node_and_cluster_sections(
        &self,
        own: &'static TableKey,
        shared: &'static TableKey,
    ) -> Vec<Table<'_>> {
        let node = self.document.nodes.get(self.index);
        let own = node.and_then(|node| node.section(own).ok());
        let shared = self.document.root.section(shared).ok();
        own.into_iter().chain(shared).collect()
    }

    /// Returns the span and dotted name of the `[etcd]` key that applies to this node.
    pub(super) fn locate_etcd_key(
        &self,
        key: &'static dyn KeyDeclaration,
    ) -> (Range<usize>, String) {
        self.locate_key(&node::ETCD, &keys::ETCD, key)
    }

    /// Returns the span and dotted name of the `[network]` key that applies to this node.
    pub(super) fn locate_network_key(
        &self,
        key: &'static dyn KeyDeclaration,
    ) -> (Range<usize>, String) {
        self.locate_key(&node::NETWORK, &keys::NETWORK, key)
    }

    pub(super) fn locate_key(
        &self,
        own: &'static TableKey,
        shared: &'static TableKey,
        key: &'static dyn KeyDeclaration,
    ) -> (Range<usize>, String) {
        let sections = self.node_and_cluster_sections(own, shared);
        sections
            .iter()
            .find_map(|table| Some((table.span_of(key)?, table.key_path(key))))
            .unwrap_or_else(|| {
                let node = self.document.nodes.get(self.index);
                let span = node.map_or(0..0, Table::span);
                let path = sections.last().map(|table| table.key_path(key));
                (span, path.unwrap_or_default())
            })
    }

    /// Returns the span and dotted name of the etcd option that applies to this node.
    pub(super) fn locate_option(&self, name: &str) -> (Range<usize>, String) {
        let key = &keys::etcd::OPTIONS;
        let sections = self.node_and_cluster_sections(&node::ETCD, &keys::ETCD);
        sections
            .iter()
            .find_map(|table| {
                let entries = table.options(key).ok()?;
                let (_, value) = entries.iter().find(|(own, _)| own.get_ref() == name)?;
                Some((value.span(), format!("{}.{name}", table.key_path(key))))
            })
            .unwrap_or_else(|| self.locate_etcd_key(key))
    }
}
