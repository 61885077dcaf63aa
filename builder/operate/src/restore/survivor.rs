//! Finds and saves the data for `restore --from-survivor`.

use crate::api::EtcdClient;
use crate::backup;
use crate::diagnosis::Diagnosis;
use crate::interrupted_restore::{InterruptedRestore, RestoreRecord, Survivor};
use crate::stage::StageCallback;
use crate::survey::Survey;
use imgbuild_base::{AnyError, Failure};
use imgbuild_engine::project::request::BuildRequest;

/// Saves the surviving member's data. The file is kept, because it may be the only copy if the
/// restore fails.
pub(super) fn save(
    request: &BuildRequest,
    client: &EtcdClient,
    mut diagnosis: Diagnosis,
    report: StageCallback<'_>,
) -> Result<RestoreRecord, AnyError> {
    let (events, survey) = (&request.events, &diagnosis.survey);
    let interrupted = InterruptedRestore::of(&request.out);
    let survivor = match interrupted.read()? {
        None => newest_member(&diagnosis),
        Some(record)
            if survey.responding().count() == 0 && interrupted.recent_snapshot().is_some() =>
        {
            events.warn(format!(
                "no member responds; resuming the interrupted restore from {}",
                record.file.display()
            ));
            return Ok(record);
        }
        // It may have accepted writes since, so its data is saved again.
        Some(RestoreRecord {
            survivor: Some(survivor),
            ..
        }) if is_intact(survey, &survivor) => Some(survivor),
        // While the survivor is stopped, members with blank disks form an empty cluster.
        Some(record) => {
            let text = "an earlier restore was interrupted, so the members may not have the cluster's data";
            return Err(Failure::Cluster.error(text).hint(format!(
                "to finish that restore, run `imgbuild restore NAME {}`. To use the members' current data \
                 instead, delete {} and run this command again",
                record.file.display(),
                interrupted.path().display()
            )));
        }
    };
    if let Some(survivor) = &survivor {
        let members = &mut diagnosis.survey.members;
        members.retain(|member| member.name == survivor.name);
    }
    let (file, member) = backup::save(request, client, &diagnosis, "survivor", report)?;
    events.note(format!("using the data of {member}, the surviving member"));
    Ok(RestoreRecord { file, survivor })
}

/// Picks the member with the newest data, preferably a healthy one.
fn newest_member(diagnosis: &Diagnosis) -> Option<Survivor> {
    let (member, status) = diagnosis
        .survey
        .responding()
        .max_by_key(|(member, status)| {
            let is_sound = !diagnosis.is_contradicted(member);
            (
                is_sound,
                !status.is_learner,
                status.revision,
                member.is_serving(),
                status.index,
            )
        })?;
    Some(Survivor {
        name: member.name.clone(),
        revision: status.revision,
    })
}

/// Whether the survivor runs with its own data, or with the restored copy of it.
fn is_intact(survey: &Survey, survivor: &Survivor) -> bool {
    survey.responding().any(|(member, status)| {
        member.name == survivor.name && status.revision >= survivor.revision
    })
}
