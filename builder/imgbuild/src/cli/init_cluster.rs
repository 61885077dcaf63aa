//! `imgbuild init --from-cluster`: describes a running cluster, and lists the steps that move it.

use super::args::InitArgs;
use super::prompts::{Interview, default_file};
use crate::failure::Result;
use crate::terminal::Terminal;
use imgbuild_base::{Failure, Untrusted, input};
use imgbuild_engine::output::gitignore::{PrivateFile, keep_out_of_git};
use imgbuild_operate::api::{Credentials, Endpoint, EtcdClient};
use imgbuild_operate::progress::patience::with_progress;
use imgbuild_operate::takeover::{ClusterDescription, describe_cluster};
use imgbuild_recipe::draft::{DraftTakeover, RecipeDraft};
use imgbuild_recipe::values::UserFilePath;
use std::path::{Component, Path, PathBuf};

const OLD_FLAGS: &str = "the members' flags cannot be read. Compare them with [etcd] in `imgbuild reference`, above all \
    the quota, compaction, timeouts, and listeners without TLS";

/// Returns the recipe, and the text that tells its owner how to go on.
pub(super) fn describe(
    terminal: &Terminal,
    args: &InitArgs,
    at: &Endpoint,
) -> Result<(RecipeDraft, String)> {
    let files = &args.cluster;
    let [ca, certificate, key] =
        [&files.cacert, &files.cert, &files.key].map(|file| file.clone().unwrap_or_default());
    let client = EtcdClient::new(&Credentials {
        ca: input::read(&ca)?,
        certificate: input::read(certificate)?,
        key: input::read(key)?,
    })?;
    let found = with_progress("reading the cluster", &terminal.events(), || {
        describe_cluster(&client, at)
    });
    let found =
        found.map_err(
            |error| match error.downcast_ref::<imgbuild_operate::api::ApiError>() {
                Some(_) => error.hint(
                    "pass the URL and the three files with which etcdctl reaches the cluster",
                ),
                None => error,
            },
        )?;
    let args = &InitArgs {
        node: [&found.nodes[..], &args.node].concat(),
        ..args.clone()
    };
    let interview = Interview::for_cluster(terminal, args)?;
    let ca_key = interview.ask_ca_key()?;
    let mut draft = interview.complete_draft()?;
    let recipe = (args.out.clone()).unwrap_or_else(|| default_file(draft.name.as_str()));
    if let Some(key) = &ca_key {
        keep_out_of_git(PrivateFile::File(key), &terminal.events());
    }
    draft.takeover = Some(DraftTakeover {
        series: found.series.clone(),
        ca_cert: locate_from(&recipe, &ca)?,
        ca_key: ca_key.map(|key| locate_from(&recipe, &key)).transpose()?,
        rights: found.rights.clone(),
        members: found.members.clone(),
    });
    let gaps = list_gaps(&found, &draft, args, terminal.can_ask() && !args.yes);
    let name = if args.out.is_some() {
        imgbuild_base::quoted(&recipe)
    } else {
        draft.name.to_string()
    };
    let text = format!(
        "{}\n\n{}",
        format_list("Check the recipe:", &gaps),
        format_list(
            "Then, as in docs/existing-systems.md:",
            &list_steps(&found, &draft)
        )
        .replace("NAME", &name)
    );
    Ok((draft, text))
}

/// Returns the path of `file`, relative to the directory of `recipe`, which need not exist yet.
fn locate_from(recipe: &Path, file: &Path) -> Result<UserFilePath> {
    let dir = std::path::absolute(recipe)?.with_file_name("");
    let existing = dir
        .ancestors()
        .find(|parent| parent.exists())
        .unwrap_or(&dir);
    let dir = fs_err::canonicalize(existing)?.join(dir.trim_prefix(existing));
    let file = fs_err::canonicalize(file)?;
    let common = dir
        .components()
        .zip(file.components())
        .take_while(|(a, b)| a == b)
        .count();
    let up = dir.components().skip(common).map(|_| Component::ParentDir);
    let path: PathBuf = up.chain(file.components().skip(common)).collect();
    let path = path.to_string_lossy().parse();
    path.map_err(|error| Failure::Usage.error(error))
}

fn list_gaps(
    found: &ClusterDescription,
    draft: &RecipeDraft,
    args: &InitArgs,
    was_asked: bool,
) -> Vec<String> {
    let mut gaps = Vec::new();
    if draft
        .takeover
        .as_ref()
        .is_some_and(|ca| ca.ca_key.is_none())
    {
        gaps.push(
            "set `ca_key` in [pki]: builds sign the nodes' certificates with the CA's key"
                .to_owned(),
        );
    }
    if !was_asked && args.board.is_none() {
        gaps.push(format!(
            "the machines are assumed to be {} on {}",
            draft.board, draft.arch
        ));
    }
    if let Some(subnet) = draft.subnet.filter(|_| !was_asked && args.subnet.is_none()) {
        gaps.push(format!("the subnet is assumed to be {subnet}"));
    }
    if !was_asked && draft.gateway.is_none() && args.gateway.is_none() {
        gaps.push(
            "set `gateway` and `dns` in [network], or the nodes reach only their subnet".to_owned(),
        );
    }
    gaps.extend(found.gaps.iter().map(|gap| Untrusted(gap).to_string()));
    gaps.push(OLD_FLAGS.to_owned());
    gaps
}

fn list_steps(found: &ClusterDescription, draft: &RecipeDraft) -> Vec<String> {
    let mut steps = vec![
        "run `imgbuild lock NAME` and `imgbuild build NAME`".to_owned(),
        "save a snapshot first: `imgbuild snapshot NAME before.db`".to_owned(),
        "flashing erases everything else on a machine, such as Kubernetes: move that away, or back it up".to_owned(),
    ];
    if let Some(obstacle) = &found.obstacle {
        steps.push(Untrusted(format!("{}: {}", obstacle.finding, obstacle.remedy)).to_string());
        return steps;
    }
    if found.nodes.len() < 3 {
        let add = if draft.nodes.len() > found.nodes.len() {
            "flash the additional node"
        } else {
            "add a [[node]] for another machine, flash it"
        };
        steps.push(format!(
            "the cluster cannot spare a member: {add}, and run `imgbuild member NAME add NODE`. Without \
             another machine, move the data with the snapshot"
        ));
    }
    steps.push("run `imgbuild status NAME` before you erase a machine: it checks the certificates, and names each step".to_owned());
    steps
}

fn format_list(heading: &str, items: &[String]) -> String {
    let lines: String = items.iter().map(|item| format!("\n  - {item}")).collect();
    format!("{heading}{lines}")
}
