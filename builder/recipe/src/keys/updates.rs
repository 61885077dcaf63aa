//! Keys of `[updates]`.

use super::forms::{COMMAND, HOST, RELEASE, RELEASE_KEY, WINDOW as WINDOW_FORM};
use crate::checker::{IntegerRange, Key, ListOf, Located, Required};
use crate::language::Section;
use crate::values::{CheckCommand, DirectoryUrl, ReleaseKey, UpdateWindow};
use imgbuild_base::ClusterName;

const ONE_RULE: &str = "nodes restart one at a time, so they must all use the same settings";

pub(crate) static UPDATES: Section = Section {
    name: "updates",
    doc: "Automatic updates: nodes install the kernel and all shared layers from the newest \
          `imgbuild release` of this recipe. One node restarts at a time, only while all members are \
          healthy, and rolls back if its etcd does not become healthy. Node-specific files, \
          including certificates, are updated only by `imgbuild deploy` and `imgbuild renew`.",
    overrides: None,
    own: &[
        &URL.spec,
        &KEY.spec,
        &COSIGNERS.spec,
        &FOLLOWED.spec,
        &WINDOW.spec,
        &CHECKS.spec,
        &BEFORE_RESTART.spec,
        &AFTER_RESTART.spec,
        &BEFORE_RESTART_TIMEOUT.spec,
    ],
};

pub(crate) static URL: Key<DirectoryUrl> = Key::optional(
    "url",
    &RELEASE,
    "no updates",
    "The URL of the newest release: the directory that contains SHA256SUMS.",
)
.aliases(&["address", "from", "source", "channel"])
.cluster_only(ONE_RULE);

pub(crate) static KEY: Key<ReleaseKey> = Key::optional(
    "key",
    &RELEASE_KEY,
    "required with `url`",
    "The minisign public key for verifying releases: the second line of its file.",
)
.aliases(&["public_key", "minisign", "signed_by"])
.cluster_only(ONE_RULE)
.public();

pub(crate) static COSIGNERS: Key<Vec<Located<ReleaseKey>>, Required> = Key::default(
    "cosigners",
    &ListOf(&RELEASE_KEY),
    "[]",
    "The public keys of further builders. Nodes and `--from` accept a release only after each of them has \
     reproduced and signed it, with `imgbuild release --countersign`.",
)
.aliases(&["keys", "countersigners"])
.cluster_only(ONE_RULE);

pub(crate) static FOLLOWED: Key<ClusterName> = Key::optional(
    "release",
    &HOST,
    "the cluster's name",
    "The cluster whose releases these nodes install. If that is a different one, `imgbuild lock` takes all \
     pins from its release.",
)
.aliases(&["follow", "follows", "product"])
.cluster_only(ONE_RULE);

pub(crate) static WINDOW: Key<UpdateWindow, Required> = Key::default(
    "window",
    &WINDOW_FORM,
    "\"02:00-05:00\"",
    "When nodes check for a release and may restart, in UTC: every day, or on the given weekdays.",
)
.aliases(&["when", "schedule", "time"])
.cluster_only(ONE_RULE);

pub(crate) static CHECKS: Key<Vec<Located<CheckCommand>>, Required> = Key::default(
    "checks",
    &ListOf(&COMMAND),
    "[]",
    "Commands that must succeed, in addition to a healthy etcd, before a node keeps an update or a \
     deploy. While one fails, `status` fails and no other node is stopped. They run as root, with sh. \
     As in all of these commands, `{{ node.address }}`, `{{ vars.NAME }}` and the like are filled in.",
)
.aliases(&["check", "tests", "health_checks"])
.extended_by("node.checks");

pub(crate) static BEFORE_RESTART: Key<Vec<Located<CheckCommand>>, Required> = Key::default(
    "before_restart",
    &ListOf(&COMMAND),
    "[]",
    "Commands that run on a node before a deploy or an update restarts it, for example to hand its \
     work over to another node. If one fails, the node is not restarted. They run as root, with sh.",
)
.aliases(&["before_reboot", "pre_reboot", "pre_restart", "drain"])
.extended_by("node.before_restart");

pub(crate) static AFTER_RESTART: Key<Vec<Located<CheckCommand>>, Required> = Key::default(
    "after_restart",
    &ListOf(&COMMAND),
    "[]",
    "Commands that undo `before_restart`. They run on the node after a restart, a rollback or an \
     aborted attempt, and are repeated until they succeed. The next node waits for them.",
)
.aliases(&["after_reboot", "post_reboot", "post_restart", "uncordon"])
.extended_by("node.after_restart");

// The maximum is below the lifetime of the maintenance lock in `overlays/updates/update`.
pub(crate) static BEFORE_RESTART_TIMEOUT: Key<u16, Required> = Key::default(
    "before_restart_timeout",
    &IntegerRange(1, 1200),
    "300",
    "The total timeout for a node's `before_restart` commands, in seconds. `after_restart` has the same \
     limit.",
)
.cluster_only(ONE_RULE);
