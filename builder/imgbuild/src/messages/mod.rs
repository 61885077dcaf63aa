//! The output of `--json`. Each line is a [`Message`] in a versioned envelope.
//!
//! Commands fill in this module's types and pass them to
//! [`Terminal::print_json`](crate::terminal::Terminal::print_json). `docs/output.schema.json` and
//! `docs/output.md` are generated from the same types ([`schema`], [`reference`]), so all output is
//! documented. This module does not depend on the rest of the program.
//!
//! To add a command, add a [`Message`] variant with its own struct in a sibling file, and
//! regenerate `docs/output.*` (`imgbuild reference --output`). Fields and messages may be added
//! within a version; any other change requires a new [`VERSION`].

pub(crate) mod build;
pub(crate) mod cache;
pub(crate) mod card;
pub(crate) mod deploy;
pub(crate) mod diff;
pub(crate) mod disks;
pub(crate) mod explain;
pub(crate) mod fleet;
pub(crate) mod lock;
pub(crate) mod node;
pub(crate) mod operate;
pub(crate) mod pki;
pub(crate) mod program;
pub(crate) mod release;
pub(crate) mod restore;
pub(crate) mod run;
mod schema;
pub(crate) mod secret;
pub(crate) mod store;
pub(crate) mod work;

pub(crate) use schema::{reference, schema};

use imgbuild_base::visible_json;
use schemars::JsonSchema;
use serde::Serialize;

/// The version of the envelope and of all messages.
pub(crate) const VERSION: u32 = 1;

/// One line of `--json` output.
#[derive(Debug, Serialize)]
struct Line<'a> {
    imgbuild: u32,
    #[serde(flatten)]
    message: &'a Message,
}

/// One line of output. Each variant's doc comment is its description in the schema.
#[derive(Debug, Serialize, JsonSchema)]
#[serde(tag = "type", content = "data", rename_all = "kebab-case")]
pub(crate) enum Message {
    /// `imgbuild build` and `imgbuild --recipe`: what was built.
    Build(build::Build),
    /// `imgbuild lock`: what the lock now pins, or would pin.
    Lock(lock::Lock),
    /// `imgbuild init`: a recipe was written.
    Init(program::Init),
    /// `imgbuild init --update`: a copy was compared with its built-in recipe.
    UpdatedCopy(program::UpdatedCopy),
    /// `imgbuild recipes`: the available recipes.
    Recipes(Vec<program::Recipe>),
    /// `imgbuild show`: a recipe with all defaults filled in, and what a build would do.
    Show(Box<explain::Show>),
    /// `imgbuild show --file`: one of a node's files.
    File(explain::ShownFile),
    /// `imgbuild check`: there are no errors. Otherwise it prints one or more of `error`.
    Check(explain::Check),
    /// `imgbuild why`: the inputs of a step.
    Why(explain::Why),
    /// `imgbuild why`: the reasons for a package, once for each kind of machine.
    WhyPackage(explain::WhyPackage),
    /// `imgbuild diff`: the differences between two states.
    Diff(diff::Diff),
    /// `imgbuild graph`: all steps, by name.
    Graph(explain::Steps),
    /// `imgbuild run`: a node, printed whenever its state changes.
    Node(run::RunningNode),
    /// `imgbuild run`: all nodes are healthy.
    Healthy(run::Healthy),
    /// `imgbuild run --attach`: the reply of the running `imgbuild run`.
    Answer(program::TextAnswer),
    /// `imgbuild status`: the state of a running cluster. If something is urgent, an `error` follows.
    Status(operate::Status),
    /// `imgbuild logs`: one line for each entry, the oldest first.
    Log(node::JournalEntry),
    /// `imgbuild ssh`: the command has ended. If its exit code is not 0, an `error` follows.
    Ssh(node::RemoteCommand),
    /// `imgbuild snapshot`: a snapshot was written and checked.
    Snapshot(operate::Snapshot),
    /// `imgbuild defrag`: the members' databases were defragmented.
    Defrag(operate::Defrag),
    /// `imgbuild updates`: the state of automatic updates.
    Updates(operate::Updates),
    /// `imgbuild deploy` and `imgbuild renew`: what was done to each node.
    Deploy(deploy::Deploy),
    /// `imgbuild member`: a node joined or left.
    Member(deploy::Members),
    /// `imgbuild restore`: the cluster was restored from a snapshot.
    Restore(restore::Restore),
    /// `imgbuild restore --list`: the snapshots that the members have taken.
    MemberSnapshots(restore::MemberSnapshots),
    /// `imgbuild restore --clean-up`: the members' former data was removed.
    FormerData(restore::FormerData),
    /// `imgbuild replace-disk`: a blank disk was formatted.
    ReplaceDisk(disks::ReplacedDisk),
    /// `imgbuild reboot`: the nodes have rebooted and are healthy.
    Reboot(deploy::PoweredNodes),
    /// `imgbuild shutdown`: the nodes were shut down.
    Shutdown(deploy::PoweredNodes),
    /// `imgbuild pki`: all certificates of a cluster.
    Pki(Vec<pki::Certificate>),
    /// `imgbuild pki NAME client`: a client certificate was issued.
    PkiClient(pki::Client),
    /// `imgbuild secret`, except `split`, `state-key` and `boot-key`: a secret that was read or written.
    Secret(secret::Secret),
    /// `imgbuild secret split`: the parts of a secret.
    SecretParts(secret::Parts),
    /// `imgbuild secret state-key` and `imgbuild secret boot-key`: the key, or its file.
    SecretKey(secret::DerivedKey),
    /// `imgbuild flash` without a device: the disks of this machine.
    Devices(Vec<card::Candidate>),
    /// `imgbuild flash`: a card was written and read back.
    Flash(card::Flash),
    /// `imgbuild install`: the disks of the target machine.
    InstallDisks(Vec<card::InstallDisk>),
    /// `imgbuild install`: the result.
    Install(card::Install),
    /// `imgbuild node-layer`: a node layer was written.
    NodeLayer(card::NodeLayer),
    /// `imgbuild inspect`: the description of an image or a card.
    Inspect(card::Inspection),
    /// `imgbuild release`: a release was created.
    Release(release::Release),
    /// `imgbuild release --countersign`: a release was reproduced and signed.
    Cosignature(release::Cosignature),
    /// `imgbuild verify`: a release was verified.
    Verify(release::VerifiedReleaseReport),
    /// `imgbuild reproduce`: upstream's etcd compared with a rebuild. If a binary differs, an
    /// `error` follows.
    Reproduce(release::Reproduce),
    /// `imgbuild store du`: disk usage by kind.
    StoreDu(Vec<store::Usage>),
    /// `imgbuild store gc`: what was removed.
    StoreGc(store::Gc),
    /// `imgbuild store verify`: the result of the check. If something was damaged, an `error` follows.
    StoreVerify(store::Verify),
    /// `imgbuild cache du`: the size of a cache.
    CacheDu(cache::CacheUsage),
    /// `imgbuild cache verify`: the result of the check. If something was wrong, an `error` follows.
    CacheVerify(cache::CacheVerify),
    /// `imgbuild cache audit`: the rebuilt results. If one differs, an `error` follows.
    CacheAudit(cache::Audit),
    /// `imgbuild cache gc`: what was removed.
    CacheGc(cache::CacheGc),
    /// `imgbuild cache revoke`: the discarded results.
    CacheRevoke(cache::Revoke),
    /// `imgbuild fleet plan`: the work of each worker, and the shared steps.
    FleetPlan(fleet::FleetPlan),
    /// `imgbuild fleet build`: what this worker did.
    FleetBuild(fleet::WorkerBuild),
    /// `imgbuild fleet check`: the fleet is complete.
    FleetCheck(fleet::Check),
    /// `imgbuild completions`: the script.
    Completions(program::Completions),
    /// `imgbuild man`: the pages that were written.
    Man(program::Man),
    /// `imgbuild reference`: a generated text or schema.
    Reference(program::Reference),
    /// Any command, as the last line of standard output: why it failed.
    Error(work::Error),
    /// Any command, on standard error: progress.
    Event(work::Event),
}

impl Message {
    /// Serializes the message without a trailing newline. The result is safe to display on a
    /// terminal.
    pub(crate) fn to_json_line(&self) -> Result<String, serde_json::Error> {
        let line = serde_json::to_string(&Line {
            imgbuild: VERSION,
            message: self,
        })?;
        Ok(visible_json(&line))
    }
}
