//! Examines a cluster for `imgbuild status`, and compares it with the checkout.

use super::args::{ClusterArgs, GlobalArgs};
use super::operate::ClusterConnection;
use super::status_message::{BuiltLayers, status_message};
use super::status_text::format_status;
use crate::failure::Result;
use crate::invocation::CliInvocation;
use crate::messages::operate as messages;
use crate::terminal::Terminal;
use imgbuild_base::{Epoch, Events};
use imgbuild_cluster::{RecipeFiles, admin};
use imgbuild_engine::lock::Lock;
use imgbuild_engine::preview::find_stored_layers;
use imgbuild_engine::project::Project;
use imgbuild_engine::project::authority::create_composer;
use imgbuild_engine::project::epoch::{BuildTimes, system_time};
use imgbuild_engine::project::request::BuildRequest;
use imgbuild_engine::project::upkeep::MaintenanceHints;
use imgbuild_engine::resources::store_path;
use imgbuild_operate::advice::{Advice, ExpectedCluster};
use imgbuild_operate::diagnosis::{Checks, ComparedSize, Diagnosis};
use imgbuild_operate::node::NodeReplies;
use imgbuild_operate::status::{ClusterRecords, assess_cluster};
use imgbuild_operate::survey::Survey;
use imgbuild_operate::takeover::TakeoverCheck;
use std::path::PathBuf;

/// The answers of the members and the nodes.
pub(super) struct Examination {
    pub(super) diagnosis: Diagnosis,
    pub(super) nodes: NodeReplies,
}

impl Examination {
    /// Compares the members' data only if there is a `size`.
    pub(super) fn run(cluster: &ClusterConnection, size: Option<ComparedSize>) -> Self {
        let mut diagnosis = cluster.diagnose(Checks::Writes);
        if let Some(size) = size {
            diagnosis.compare_data(&cluster.client, size);
        }
        if cluster.has_updates {
            diagnosis.read_updates(&cluster.client);
        }
        // Last, or else a node that starts meanwhile would seem to have etcd, but no ssh server.
        let nodes = cluster.query_nodes(&diagnosis.survey.list_foreign());
        diagnosis.consider_nodes(&nodes);
        Self { diagnosis, nodes }
    }
}

/// Turns examinations into reports.
pub(super) struct Reporter<'a> {
    pub(super) cluster: &'a ClusterConnection,
    args: &'a ClusterArgs,
    global: &'a GlobalArgs,
    project: Project,
    lock: Option<Lock>,
    out: PathBuf,
    built: BuiltLayers,
    invocation: CliInvocation,
}

impl<'a> Reporter<'a> {
    pub(super) fn new(
        terminal: &Terminal,
        global: &'a GlobalArgs,
        args: &'a ClusterArgs,
        cluster: &'a ClusterConnection,
    ) -> Result<Self> {
        let mut project = Project::find(&args.name)?;
        let built = find_built_layers(global, &project).unwrap_or_default();
        let lock = project.existing_lock().ok();
        if let Some(lock) = &lock {
            lock.inputs.revert_unlocked(&mut project.recipe);
        }
        Ok(Self {
            cluster,
            args,
            global,
            lock,
            out: args.out.clone().unwrap_or_else(|| project.out_path()),
            built,
            invocation: terminal.invocation().for_verdict(args.out.as_deref()),
            project,
        })
    }

    pub(super) fn describe(&self, examination: &Examination) -> messages::Status {
        let (cluster, Examination { diagnosis, nodes }) = (self.cluster, examination);
        let records = ClusterRecords {
            recipe: &self.project.recipe,
            lock: self.lock.as_ref(),
            secret: cluster.secret.as_ref(),
            out: &self.out,
            store: self.global.store.as_deref(),
            addresses: &cluster.addresses,
            cas: &cluster.credentials.ca,
            takeover: &self.check_takeover(&diagnosis.survey),
        };
        let expected = ExpectedCluster {
            nodes,
            recipe: &self.args.name,
            upkeep: &MaintenanceHints::of(&self.project),
            administrator: cluster.credentials.validity(),
            now: system_time(),
            foreign_subnet: cluster.foreign_subnet.as_deref(),
            is_moving: false,
        };
        let report = assess_cluster(diagnosis, records, expected);
        let copies = admin::list_copies(&self.project.recipe);
        messages::Status {
            unchecked: report.unchecked.iter().map(Into::into).collect(),
            copies: copies.iter().map(Into::into).collect(),
            copies_until: report.copies_until,
            copies_last_long: report.copies_last_long,
            packages_locked: report.packages_locked.map(Epoch::seconds),
            ..self.create_message(&diagnosis.survey, nodes, report.advice)
        }
    }

    fn check_takeover(&self, survey: &Survey) -> Vec<Advice> {
        if survey.list_foreign().is_empty() {
            return Vec::new();
        }
        let (recipe, lock, sources) = (
            &self.project.recipe,
            self.lock.as_ref(),
            RecipeFiles::default(),
        );
        let composer = self
            .cluster
            .secret
            .as_ref()
            .zip(lock)
            .and_then(|(secret, lock)| {
                let (files, issuance) = (
                    self.args.keys.authority.files(),
                    BuildTimes::of(lock).ok()?.issuance(lock),
                );
                create_composer(&self.project, &files, secret, issuance, &sources).ok()
            });
        let check = TakeoverCheck {
            recipe,
            lock,
            composer: composer.as_ref(),
            client: &self.cluster.client,
            survey,
        };
        check.run(&Vec::from_iter(recipe.members()))
    }

    /// Describes only the members, because the last answers of their nodes no longer hold.
    pub(super) fn describe_change(&self, survey: &Survey) -> messages::Status {
        messages::Status {
            well: false,
            verdict: "checking again, because the members have changed".to_owned(),
            ..self.create_message(survey, &NodeReplies::new(), Vec::new())
        }
    }

    pub(super) fn format(&self, status: &messages::Status) -> String {
        format_status(status, &self.project.recipe)
    }

    fn create_message(
        &self,
        survey: &Survey,
        nodes: &NodeReplies,
        advice: Vec<Advice>,
    ) -> messages::Status {
        let others: Vec<&str> = self.cluster.non_member_names().collect();
        let mut status = status_message(survey, &others, nodes, &self.built, advice);
        status.verdict = self.invocation.expand_commands(&status.verdict);
        status
    }
}

/// Looks up the checkout's shared layers in the store, if there is one. Nothing is built.
fn find_built_layers(global: &GlobalArgs, project: &Project) -> Option<BuiltLayers> {
    store_path(global.store.as_deref())
        .ok()
        .filter(|path| path.exists())?;
    let resources = global.resource_options().ok()?;
    let request = BuildRequest::without_secrets(project.clone(), &resources, Events::none());
    find_stored_layers(&request.ok()?).ok()
}
