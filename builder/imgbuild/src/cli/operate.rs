//! `imgbuild snapshot` and `imgbuild defrag`, and the lookup of a running cluster's members.

use super::args::{ClusterArgs, DefragArgs, SnapshotArgs};
use super::secret::public_keys;
use super::stage;
use crate::failure::Result;
use crate::messages::Message;
use crate::messages::operate as messages;
use crate::terminal::{Terminal, render_table};
use imgbuild_engine::project::Project;
use imgbuild_engine::project::release_dirs;
use imgbuild_operate::api::addresses::{self, ClusterAddresses, LocalCluster, MemberAddress};
use imgbuild_operate::api::{Alarm, EtcdClient};
use imgbuild_operate::cluster_access::access::{Credentials, NodeKeys};
use imgbuild_operate::defrag::{self, DefragOptions};
use imgbuild_operate::diagnosis::{Checks, ComparedSize, Diagnosis, diagnose};
use imgbuild_operate::drift::running_etcd::add_listed_members;
use imgbuild_operate::node::{self, NodeReplies};
use imgbuild_operate::progress::patience::with_progress;
use imgbuild_operate::snapshot;
use imgbuild_operate::status::find_foreign_subnet;
use imgbuild_operate::survey::Survey;
use imgbuild_pki::ClusterSecret;

/// The progress message of a diagnosis, which takes long with a large database.
pub(super) const DIAGNOSING: &str = "checking the members";

/// A connection to a running cluster.
pub(crate) struct ClusterConnection {
    pub(crate) client: EtcdClient,
    /// The members' addresses.
    pub(crate) addresses: Vec<MemberAddress>,
    pub(super) credentials: Credentials,
    /// The recipe's subnet, if its addresses are used and this machine is outside it.
    pub(super) foreign_subnet: Option<String>,
    /// `None` with `--admin`.
    pub(super) secret: Option<ClusterSecret>,
    /// Whether the recipe has `[updates]`.
    pub(super) has_updates: bool,
    all: ClusterAddresses,
    /// Whether those are the recipe's addresses, and so the ones that etcd lists.
    is_direct: bool,
    /// The keys for the nodes, if available.
    keys: Option<NodeKeys>,
    /// The nodes that do not accept those keys, because `access.deploy` is off.
    closed: Vec<String>,
    /// The recipe's `image.disposable`.
    disposable: Vec<String>,
}

impl ClusterConnection {
    /// Like `new`, but fails if the recipe has no members.
    pub(crate) fn to_members(terminal: &Terminal, args: &ClusterArgs) -> Result<Self> {
        addresses::check_members(&Project::find(&args.name)?.recipe)?;
        Self::new(terminal, args)
    }

    /// Loads the credentials and locates the nodes.
    pub(crate) fn new(terminal: &Terminal, args: &ClusterArgs) -> Result<Self> {
        let project = Project::find(&args.name)?;
        let (credentials, keys, secret) = match &args.admin {
            Some(admin) => (Credentials::read(admin)?, None, None),
            None => {
                let authority = args.keys.authority.files();
                let secret = args.keys.opening.options(args.keys.secret.as_ref());
                let (credentials, keys, secret) =
                    Credentials::derive(&project, &secret, &authority, &terminal.events())?;
                (credentials, keys, Some(secret))
            }
        };
        let given = args.endpoints.iter().map(|url| {
            let endpoint = url.parse()?;
            Ok(MemberAddress {
                node: None,
                endpoint,
                http: None,
                is_raspberry_pi: false,
                ssh: None,
            })
        });
        let mut all = ClusterAddresses {
            members: given.collect::<Result<Vec<_>>>()?,
            others: Vec::new(),
        };
        let (mut foreign_subnet, mut is_direct) = (None, false);
        if all.members.is_empty() {
            let out = args.out.clone().unwrap_or_else(|| project.out_path());
            all = match LocalCluster::find(&out) {
                Some(running) => {
                    let events = terminal.events();
                    events
                        .note("using the cluster that `imgbuild run` has started on this machine");
                    running
                }
                None => {
                    is_direct = true;
                    foreign_subnet = find_foreign_subnet(&project.recipe);
                    addresses::from_recipe(&project.recipe)?
                }
            };
        }
        let closed = project
            .recipe
            .nodes
            .iter()
            .filter(|node| !node.access.deploy);
        Ok(Self {
            client: EtcdClient::new(&credentials)?,
            credentials,
            addresses: all.members.clone(),
            foreign_subnet,
            secret,
            has_updates: project.recipe.updates.is_some(),
            all,
            is_direct,
            keys,
            closed: closed.map(|node| node.name.to_string()).collect(),
            disposable: project.recipe.disposable.clone(),
        })
    }

    /// Adds the members that the recipe no longer has as such.
    pub(crate) fn with_listed_members(mut self) -> Self {
        if self.is_direct {
            add_listed_members(&self.client, &mut self.all);
            self.addresses.clone_from(&self.all.members);
        }
        self
    }

    /// Returns the names of the non-member nodes.
    pub(crate) fn non_member_names(&self) -> impl Iterator<Item = &str> {
        self.all.others.iter().map(|other| other.node.as_str())
    }

    /// Queries the status of all members.
    pub(crate) fn survey(&self) -> Survey {
        Survey::take(&self.client, &self.addresses)
    }

    pub(crate) fn diagnose(&self, checks: Checks) -> Diagnosis {
        diagnose(&self.client, &self.addresses, checks)
    }

    /// Queries the state of each node that is accessible over ssh, except the members in `skipped`.
    pub(crate) fn query_nodes(&self, skipped: &[&str]) -> NodeReplies {
        let mut all = self.all.clone();
        all.members
            .retain(|member| !skipped.contains(&member.node.as_deref().unwrap_or_default()));
        let keys = self.keys.as_ref();
        let mut answers = keys.map_or_default(|keys| {
            let mut answers = node::query_health(&all, &keys.ssh, &self.disposable);
            keys.cas.add_loaded(&all, &keys.ssh, &mut answers);
            answers
        });
        answers.retain(|name, answer| answer.is_ok() || !self.closed.contains(name));
        answers
    }
}

/// Runs `imgbuild snapshot`.
pub(crate) fn snapshot(terminal: &Terminal, args: &SnapshotArgs, size: ComparedSize) -> Result<()> {
    let cluster = ClusterConnection::to_members(terminal, &args.cluster)?;
    let recipients = if args.recipient.is_empty() {
        None
    } else {
        Some(public_keys(&args.recipient)?.0)
    };
    let events = terminal.events();
    let diagnosis = with_progress(DIAGNOSING, &events, || {
        let mut diagnosis = Diagnosis::from(cluster.survey());
        diagnosis.compare_data(&cluster.client, size);
        diagnosis
    });
    let (file, recipients) = (&args.file, recipients.as_ref());
    release_dirs::warn(&Project::find(&args.cluster.name)?, file, &events);
    let saved = snapshot::save(&cluster.client, &diagnosis, file, recipients, &events)?;
    let look = match recipients {
        None => stage::INSPECT,
        Some(_) => "decrypt it: age --decrypt --identity KEY",
    };
    stage::print_saved_snapshot(terminal, file, &saved, look);
    Ok(())
}

/// Runs `imgbuild defrag`.
pub(crate) fn defrag(terminal: &Terminal, args: &DefragArgs) -> Result<()> {
    let cluster = ClusterConnection::to_members(terminal, &args.cluster)?.with_listed_members();
    let options = DefragOptions {
        compact: args.compact,
        may_interrupt: args.yes,
    };
    let ClusterConnection {
        client, addresses, ..
    } = &cluster;
    let done = defrag::defragment(client, addresses, options, &terminal.events())?;
    let survey = cluster.survey();
    let disarmed: Vec<_> = done
        .disarmed
        .iter()
        .map(|alarm| self::alarm_message(&survey, *alarm))
        .collect();
    let rows: Vec<Vec<String>> = done
        .members
        .iter()
        .map(|one| {
            vec![
                one.member.clone(),
                one.before.to_string(),
                one.after.to_string(),
            ]
        })
        .collect();
    let mut text = render_table(&["node", "database was", "is"], &rows);
    for alarm in &disarmed {
        text.push_str(&format!(
            "\ncleared the alarm {} of {}",
            alarm.kind, alarm.node
        ));
    }
    terminal.print_summary(&text);
    terminal.print_json(&Message::Defrag(messages::Defrag {
        members: done
            .members
            .into_iter()
            .map(|one| messages::DefragmentedMember {
                node: one.member,
                before: one.before.get(),
                after: one.after.get(),
            })
            .collect(),
        disarmed,
    }));
    Ok(())
}

/// Converts an alarm to its JSON form, with the member's name.
pub(crate) fn alarm_message(survey: &Survey, alarm: Alarm) -> messages::Alarm {
    messages::Alarm {
        node: survey.name_of(alarm.member),
        kind: alarm.kind.as_str(),
    }
}
