//! Converts the members' data to an older schema, so that an older etcd can read it
//! (<https://etcd.io/docs/v3.6/downgrades/>).

use crate::api::EtcdClient;
use crate::api::addresses::MemberAddress;
use crate::survey::leadership::{retry_until_settled, wait_until};
use crate::survey::{MemberRole, Survey};
use imgbuild_base::{AnyError, Events, Failure, event::Unit};
use imgbuild_recipe::values::EtcdVersion;

/// Whether `version`, such as `3.5.0`, has the same minor version as `to`.
fn has_minor_version(version: &str, to: EtcdVersion) -> bool {
    let version: Result<EtcdVersion, _> = version.parse();
    version.is_ok_and(|version| (version.major, version.minor) == (to.major, to.minor))
}

/// Starts the downgrade and waits until all members use the schema of `to`.
/// `etcdctl downgrade cancel` can undo this until a member runs that version.
pub(crate) fn prepare(
    client: &EtcdClient,
    addresses: &[MemberAddress],
    to: EtcdVersion,
    events: &Events,
) -> Result<(), AnyError> {
    let minor = format!("{}.{}", to.major, to.minor);
    let survey = Survey::take(client, addresses);
    let leader = survey
        .members
        .iter()
        .find(|member| member.role() == Some(MemberRole::Leader));
    let leader = leader
        .and_then(|leader| leader.endpoint.as_ref())
        .filter(|_| survey.failure_tolerance().is_some())
        .ok_or_else(|| {
            let error =
                Failure::Cluster.error("the cluster has no quorum, which a downgrade needs");
            error.hint("restart the members that are down first")
        })?;
    // An interrupted run may have started the downgrade already, and etcd rejects a second request.
    match client.status(leader)?.0.downgrades_to {
        None => retry_until_settled(|| client.downgrade(leader, &minor))?,
        Some(version) if has_minor_version(&version, to) => {}
        Some(version) => {
            let text = format!("a downgrade to etcd {version} is already in progress");
            return Err(Failure::Cluster.error(text).hint(format!(
                "finish it with `imgbuild upgrade NAME {version} --downgrade`, or cancel it with \
                 `imgbuild etcdctl NAME downgrade cancel`"
            )));
        }
    }
    let task = events.start(
        format!("converting the data to the format of etcd {minor}"),
        None,
        Unit::Items,
    );
    let is_written = || {
        let survey = Survey::take(client, addresses);
        survey.members.iter().all(|member| {
            let answer = member.answer.as_ref().ok();
            let stored = answer.and_then(|answer| answer.status.storage_schema_version());
            stored.is_some_and(|stored| stored.minor <= to.minor)
        })
    };
    if !wait_until(is_written) {
        let error = Failure::Cluster.error(format!(
            "the members have not yet converted their data to the format of etcd {minor}"
        ));
        return Err(error.hint("`imgbuild status NAME` shows their state"));
    }
    task.done();
    Ok(())
}
