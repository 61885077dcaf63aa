//! The script that fits etcd to its machine before every start, `overlays/etcd/limits`, and its
//! settings. It chooses each limit that the recipe does not set. `overlays/etcd/reclaim` then keeps
//! the history of keys within these limits.

use crate::layer::{LayerTree, Owner};
use crate::option_names::{variable_name, yaml_key};
use crate::template::{Template, overlay};
use crate::{ComposeNodeError, budget, data_dir};
use imgbuild_base::{Arch, ByteSize};
use imgbuild_recipe::Recipe;
use imgbuild_recipe::etcd_options::EtcdSeries;
use imgbuild_recipe::resolved::{MemberNode, Tuning};
use imgbuild_recipe::values::AutoCompaction;
use minijinja::context;

const SCRIPT: &str = include_str!("../../../overlays/etcd/limits");
const RECLAIM: &str = include_str!("../../../overlays/etcd/reclaim");
const RECLAIM_UNIT: &str = include_str!("../../../overlays/etcd/reclaim.service");
const TEMPLATE: Template = overlay!("etcd/limits.conf");

/// Root-relative path of the script.
pub const PROGRAM: &str = "usr/local/lib/imgbuild/etcd-limits";
pub(crate) const SETTINGS: &str = "usr/local/lib/imgbuild/etcd-limits.conf";
/// The directory of the script's results. A copy of a file has the original's path below it.
pub(crate) const OUTPUT: &str = "/run/imgbuild-etcd";

pub(crate) const QUOTA: &str = "quota-backend-bytes";
pub(crate) const SNAPSHOT_COUNT: &str = "snapshot-count";
const CATCH_UP: &str = "snapshot-catchup-entries";
const OLD_CATCH_UP: &str = "experimental-snapshot-catchup-entries";
const HEAP: &str = "GOMEMLIMIT";

/// The way in which etcd gets the limits.
#[derive(Clone, Copy)]
pub(crate) enum LimitsTarget<'a> {
    Environment,
    /// A copy of the configuration file at this root-relative path.
    File(&'a str),
    /// A copy of the pod's manifest at this root-relative path.
    Pod(&'a str),
}

/// Adds the scripts and their settings to a member's layer.
pub(crate) fn add(
    layer: &mut LayerTree,
    recipe: &Recipe,
    node: MemberNode<'_>,
    target: LimitsTarget<'_>,
) -> Result<(), ComposeNodeError> {
    let tuning = &node.tuning;
    let name_unless = |is_set: bool, flag| match target {
        _ if is_set => String::new(),
        LimitsTarget::File(_) => yaml_key(flag).1.to_owned(),
        LimitsTarget::Environment | LimitsTarget::Pod(_) => variable_name(flag),
    };
    let has_option = |flag| tuning.options.contains_key(flag);
    let catch_up = match node.etcd.series() {
        Some(EtcdSeries::V3_5) => OLD_CATCH_UP,
        _ => CATCH_UP,
    };
    let has_heap = tuning.environment.keys().any(|name| name.as_str() == HEAP);
    let (format, source) = match target {
        LimitsTarget::Environment => ("environment", String::new()),
        LimitsTarget::File(path) => ("file", format!("/{path}")),
        LimitsTarget::Pod(path) => ("pod", format!("/{path}")),
    };
    let data = data_dir::persistent_path(&node.etcd.data_dir)?;
    let log_home = data_dir::directories(node.etcd).last();
    let snapshot_dir = recipe.snapshots.as_ref().map(data_dir::snapshot_dir);
    let settings = TEMPLATE.render(context! {
        log => data_dir::resolve_log_dir(node.etcd),
        log_home => data_dir::persistent_path(log_home.unwrap_or(&node.etcd.data_dir))?,
        data,
        binaries => imgbuild_base::quoted(node.etcd.bin_dir.absolute()),
        output => OUTPUT,
        format,
        source,
        quota_name => name_unless(tuning.quota.is_some(), QUOTA),
        max_wals_name => name_unless(has_option(budget::MAX_WALS), budget::MAX_WALS),
        snapshot_count_name => name_unless(tuning.snapshot_count.is_some(), SNAPSHOT_COUNT),
        catch_up_name => name_unless(has_option(CATCH_UP) || has_option(OLD_CATCH_UP), catch_up),
        heap_name => if has_heap { "" } else { HEAP },
        max_quota => max_quota(recipe, node).get(),
        quota_ceiling => has_32_bit_member(recipe).then_some(Tuning::LARGEST_QUOTA_32.get()),
        max_wals => budget::max_wals(node).unwrap_or(0),
        snapshots => snapshot_dir.transpose()?.unwrap_or_default(),
        may_compact => if tuning.auto_compaction == AutoCompaction::Off { "" } else { "yes" },
        budget => budget::FIGURES,
    })?;
    layer.add_file(PROGRAM, 0o755, Owner::ROOT, SCRIPT)?;
    layer.add_text(SETTINGS, settings)?;
    // It would compact and defragment the members that were set up by hand, too.
    if !recipe.cluster.is_taking_over {
        add_reclaim_service(layer)?;
    }
    Ok(())
}

fn add_reclaim_service(layer: &mut LayerTree) -> Result<(), ComposeNodeError> {
    let program = "usr/local/lib/imgbuild/etcd-reclaim";
    let unit = "/etc/systemd/system/etcd-reclaim.service";
    layer.add_file(program, 0o755, Owner::ROOT, RECLAIM)?;
    layer.add_text(&unit[1..], RECLAIM_UNIT.to_owned())?;
    let link = "etc/systemd/system/etcd.service.wants/etcd-reclaim.service";
    layer.add_link(link, unit)
}

/// Returns the quota of a member with enough disk and memory.
pub fn max_quota(recipe: &Recipe, node: MemberNode<'_>) -> ByteSize {
    node.tuning.quota.unwrap_or_else(|| largest_quota(recipe))
}

/// Returns etcd's default, or what leaves space in a 32-bit address space. Every member holds all
/// data, so one such member limits the others.
fn largest_quota(recipe: &Recipe) -> ByteSize {
    ByteSize::mib(if has_32_bit_member(recipe) { 512 } else { 2048 })
}

fn has_32_bit_member(recipe: &Recipe) -> bool {
    let mut members = recipe.members();
    members.any(|node| node.machine().arch == Arch::Armhf)
}
