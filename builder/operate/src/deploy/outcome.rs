//! The result of a deploy, and its effect on the administrator's files.

use crate::advice::admin_copies;
use crate::stage::{DeployReport, OperationStage, StageCallback};
use imgbuild_base::{AnyError, Failure};
use imgbuild_cluster::admin;
use imgbuild_engine::build;
use imgbuild_engine::project::epoch::system_time;
use imgbuild_engine::project::request::BuildRequest;
use imgbuild_pki::ClusterSecret;

fn read_secret(request: &BuildRequest) -> Result<ClusterSecret, AnyError> {
    let record = request.secret_record();
    Ok(request.secret().read(record, &request.events)?)
}

/// The result of a deploy, before it is reported.
pub(crate) struct DeployOutcome {
    pub(super) result: DeployReport,
    /// Nodes that could not be reached.
    pub(super) away: Vec<String>,
}

impl DeployOutcome {
    /// Rewrites the admin bundle to match the deployed nodes.
    pub(crate) fn renew_admin(&mut self, request: &BuildRequest) -> Result<(), AnyError> {
        let new = build::renew_admin(request, &read_secret(request)?)?;
        self.note_copies(request, &new);
        Ok(())
    }

    /// Like [`Self::renew_admin`], but does not ask to replace copies that are only reissued, as by every new
    /// lock, and stay valid for long.
    pub(super) fn update_admin(&mut self, request: &BuildRequest) -> Result<(), AnyError> {
        let secret = read_secret(request)?;
        let reissued =
            if admin_copies::last_long(&request.project.recipe, &request.lock, system_time()) {
                build::find_reissued_files(request, &secret)?
            } else {
                Vec::new()
            };
        let mut new = build::renew_admin(request, &secret)?;
        new.retain(|file| !reissued.contains(file));
        self.note_copies(request, &new);
        Ok(())
    }

    /// Adds the machines that need any of the `new` files to the report.
    fn note_copies(&mut self, request: &BuildRequest, new: &[String]) {
        let mut copies = admin::list_copies(&request.project.recipe);
        for copies in &mut copies {
            copies.files.retain(|file| new.contains(file));
        }
        copies.retain(|copies| !copies.files.is_empty());
        self.result.copies = copies;
    }

    /// Reports the result. Fails if any node was unreachable.
    pub(crate) fn finish(
        self,
        request: &BuildRequest,
        report: StageCallback<'_>,
    ) -> Result<(), AnyError> {
        report(OperationStage::Deployed(request, &self.result));
        if self.away.is_empty() {
            Ok(())
        } else {
            Err(unreachable_error(&self.away))
        }
    }

    /// Whether all nodes were reachable.
    pub(crate) const fn is_complete(&self) -> bool {
        self.away.is_empty()
    }
}

pub(super) fn unreachable_error(nodes: &[String]) -> AnyError {
    let have = if nodes.len() == 1 { "has" } else { "have" };
    let error = Failure::Cluster.error(format!(
        "{} cannot be reached and still {have} the old certificates",
        nodes.join(", ")
    ));
    error.hint("the other nodes are done: run the same command again once all nodes are reachable")
}
