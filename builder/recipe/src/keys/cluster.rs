//! Keys of `[cluster]`.

use super::forms::{HOST, TOKEN as TOKEN_FORM};
use crate::checker::{BooleanForm, IntegerRange, Key, Optional, Required};
use crate::language::Section;
use crate::values::ClusterToken;
use imgbuild_base::ClusterName;

pub(crate) static CLUSTER: Section = Section {
    name: "cluster",
    doc: "The cluster's identity.",
    overrides: None,
    own: &[
        &NAME.spec,
        &TOKEN.spec,
        &ETCD.spec,
        &TAKEOVER.spec,
        &EDITION.spec,
    ],
};

pub(crate) static NAME: Key<ClusterName, Required> = Key::required(
    "name",
    &HOST,
    "Names the cluster and its secret; keys, machine ids and volume ids derive from it.",
)
.cluster_only("all nodes are members of the same cluster")
.public();

pub(crate) static TOKEN: Key<ClusterToken, Optional> = Key::optional(
    "token",
    &TOKEN_FORM,
    "the cluster's name",
    "etcd's `initial-cluster-token`, which must be unique to each cluster.",
)
.cluster_only("members with different tokens do not form a cluster");

pub(crate) static ETCD: Key<bool, Required> = Key::default(
    "etcd",
    &BooleanForm,
    "true",
    "Whether the nodes form an etcd cluster. With `false`, they run only the services that the recipe \
     adds, and are built, deployed and renewed in the same way.",
)
.cluster_only("a node that only uses the cluster has `member = false`").public();

pub(crate) static TAKEOVER: Key<bool, Required> = Key::default(
    "takeover",
    &BooleanForm,
    "false",
    "Whether members that were set up by hand may still be in the cluster. Nodes then accept peer certificates \
     for the members' addresses, and leave etcd's users, tokens and history alone.",
)
.cluster_only("it applies to all members");

pub(crate) static EDITION: Key<u8, Required> = Key::default(
    "edition",
    &IntegerRange(1, 2),
    "2",
    "Set it to 2 if a build asks for that: it confirms that you have checked the templates and files of a \
     recipe from before imgbuild 0.2.0.",
)
.cluster_only("it applies to the whole recipe").public();
