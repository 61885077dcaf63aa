//! Saves the data that a restore replaces.

use super::database::Database;
use crate::cluster_access::ClusterAccess;
use crate::diagnosis::{ComparedSize, Diagnosis};
use crate::progress::patience::with_progress;
use crate::restore::backup;
use crate::restore::interrupted_restore::Survivor;
use crate::survey::{Survey, SurveyedMember};
use imgbuild_base::{AnyError, with_causes};
use imgbuild_engine::project::request::BuildRequest;
use std::collections::BTreeSet;
use std::path::PathBuf;

#[derive(Default)]
pub(super) struct PresentData {
    /// The snapshot that undoes the restore.
    pub(super) file: Option<PathBuf>,
    /// The members that may delete their data: it has a verified copy, or the user has given it up.
    pub(super) dispensable: BTreeSet<String>,
}

impl PresentData {
    /// A failure is only a warning, because a broken cluster is the usual reason for a restore.
    pub(super) fn save(request: &BuildRequest, cluster: &ClusterAccess, prefix: &str) -> Self {
        Self::try_saving(request, cluster, prefix).unwrap_or_else(|error| {
            request.events.warn(format!(
                "cannot save the present data: {}. Each member's own will be copied from its disk",
                with_causes(&*error)
            ));
            Self::default()
        })
    }

    fn try_saving(
        request: &BuildRequest,
        cluster: &ClusterAccess,
        prefix: &str,
    ) -> Result<Self, AnyError> {
        let (client, events) = (&cluster.client, &request.events);
        let mut diagnosis = Diagnosis::from(Survey::take(client, &cluster.addresses.members));
        // One copy stands for all members, and their clients are about to lose them anyway.
        with_progress("comparing the members' data", events, || {
            diagnosis.compare_data(client, ComparedSize::Any);
        });
        let name = format!("{prefix}before-restore");
        let (file, source) = backup::save(request, client, &diagnosis, &name, &|_| {})?;
        // etcd computes the checksum from the file, even if that is damaged.
        let history = Database::open(fs_err::File::open(&file)?.file())?.read_history()?;
        events.note(format!(
            "saved the present data of {source} as {}",
            file.display()
        ));
        let is_included = |member: &SurveyedMember, revision| {
            member.name == source
                || revision <= history.revision && !diagnosis.is_contradicted(member)
        };
        let responding = diagnosis.survey.responding();
        let included = responding.filter(|(member, status)| is_included(member, status.revision));
        Ok(Self {
            dispensable: included.map(|(member, _)| member.name.clone()).collect(),
            file: Some(file),
        })
    }

    /// The survivor's copy had the data of the `included` members, which may have accepted writes since.
    pub(super) fn of_survivor(
        cluster: &ClusterAccess,
        mut included: BTreeSet<String>,
        survivor: Option<&Survivor>,
    ) -> Self {
        let saved = survivor.map_or(0, |survivor| survivor.revision);
        let survey = Survey::take(&cluster.client, &cluster.addresses.members);
        let ahead = survey
            .responding()
            .filter(|(_, status)| status.revision > saved);
        for name in ahead
            .map(|(member, _)| &member.name)
            .chain(&survey.strangers)
        {
            included.remove(name);
        }
        Self {
            file: None,
            dispensable: included,
        }
    }
}
