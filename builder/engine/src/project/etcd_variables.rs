//! Finds `ETCD_*` variables in the recipe's files that would not reach etcd's configuration.
//!
//! They are refused rather than applied: nodes that already have them have never used them, and one may
//! name an empty data directory.

use super::Project;
use imgbuild_base::{AnyError, Kind, TreePath};
use imgbuild_cluster::{ContentResolver, RecipeFiles, Scope};
use imgbuild_recipe::NodeFileError;
use imgbuild_recipe::etcd_options::{self, EtcdOption, OptionKind, OptionOwner};
use imgbuild_recipe::resolved::{ConfigStyle, MemberNode, Node, RunMode};
use imgbuild_systemd::UnitFile;
use std::collections::BTreeMap;

const DROP_INS: &str = "etc/systemd/system/etcd.service.d";
/// Debian's own unit reads this, and ours does not.
const DEBIAN_DEFAULTS: &str = "etc/default/etcd";
/// etcd reads these directly, also if it has a configuration file.
const ALWAYS_READ: [&str; 3] = ["ETCD_CLIENT_DEBUG", "ETCD_UNSUPPORTED_ARCH", "ETCD_VERIFY"];

#[derive(Clone, Copy, PartialEq, Eq)]
enum Origin {
    /// `Environment=`, which every `EnvironmentFile=` overrides.
    DropIn,
    EnvironmentFile,
    UnreadFile,
}

pub(super) fn find_ignored(project: &Project, sources: &RecipeFiles) -> Option<AnyError> {
    project.recipe.nodes.iter().find_map(|node| {
        let member = node.member()?;
        let contents = ContentResolver::masked(sources, &project.recipe, Scope::Node(node));
        let found = check_node(member, &|root| read_files(&contents, node, root));
        Some(project.locate_node_errors(&node.name, &found)?.into())
    })
}

/// Returns the text of the node's own files at or below `root`.
pub(super) fn read_files(
    contents: &ContentResolver<'_>,
    node: &Node,
    root: &str,
) -> BTreeMap<TreePath, String> {
    let is_near = |path: &TreePath| {
        path.is_within(root) || TreePath::new(root).is_ok_and(|root| root.is_within(path.as_str()))
    };
    let files = node.system.files.iter().filter(|file| is_near(&file.path));
    let files = files.flat_map(|file| contents.entries(file).unwrap_or_default());
    let units = node.system.units.iter().filter_map(|unit| {
        let (path, content) = unit.file().filter(|(path, _)| path.is_within(root))?;
        let data = contents.resolve(content).ok()?;
        let mode = data.default_mode();
        Some(data.into_entry(path, mode))
    });
    let texts = files.chain(units).filter_map(|entry| match entry.kind {
        Kind::File(body) if entry.path.is_within(root) => Some((
            entry.path,
            String::from_utf8_lossy(body.bytes()).into_owned(),
        )),
        _ => None,
    });
    texts.collect()
}

fn check_node(
    node: MemberNode<'_>,
    read: &dyn Fn(&str) -> BTreeMap<TreePath, String>,
) -> Vec<NodeFileError> {
    let mut drop_ins = read(DROP_INS);
    drop_ins.retain(|path, _| path.name().ends_with(".conf"));
    let all = drop_ins
        .values()
        .map(String::as_str)
        .collect::<Vec<_>>()
        .join("\n");
    let unit = UnitFile::parse(&all);
    let command = unit.value("Service", "ExecStart");
    let mut files = BTreeMap::new();
    for (path, text) in read(DEBIAN_DEFAULTS) {
        files.insert(path, (Origin::UnreadFile, list_assignments(&text)));
    }
    for name in unit.values("Service", "EnvironmentFile") {
        for (path, text) in read(name.trim_start_matches(['-', '/'])) {
            files.insert(path, (Origin::EnvironmentFile, list_assignments(&text)));
        }
    }
    for (path, text) in drop_ins {
        let words = UnitFile::parse(&text).words("Service", "Environment");
        files.insert(path, (Origin::DropIn, words));
    }
    if let Some(error) = find_bare_command(node, command, &files) {
        return vec![error];
    }
    let check = |(path, (origin, assignments)): (TreePath, (Origin, Vec<String>))| {
        let is_ignored = |(name, _): &(&str, &str)| {
            // The owner's own commands may use it.
            let is_used =
                all.contains(&format!("${name}")) || all.contains(&format!("${{{name}}}"));
            name.starts_with("ETCD_")
                && (origin == Origin::UnreadFile
                    || !is_used && !takes_effect(node, command, origin, name))
        };
        let variables = assignments
            .iter()
            .filter_map(|assignment| assignment.split_once('='));
        let (names, advice): (Vec<_>, Vec<_>) = variables
            .filter(is_ignored)
            .map(|(name, value)| (name, suggest_setting(name, value)))
            .unzip();
        (!names.is_empty()).then(|| NodeFileError {
            problem: format!("etcd does not apply {} from /{path}", names.join(", ")),
            instead: format!(
                "delete those lines: running nodes have never used them. To apply a value:\n{}",
                advice.join("\n")
            ),
            path,
        })
    };
    files.into_iter().filter_map(check).collect()
}

/// Finds a drop-in that starts etcd without imgbuild's configuration, and without certificates of its own.
/// That etcd would form a cluster by itself, without TLS.
fn find_bare_command(
    node: MemberNode<'_>,
    command: Option<&str>,
    files: &BTreeMap<TreePath, (Origin, Vec<String>)>,
) -> Option<NodeFileError> {
    let command = command.filter(|_| node.etcd.config != ConfigStyle::Environment)?;
    let mut variables = files.values().flat_map(|(_, variables)| variables);
    let is_configured = command.contains("-config-file")
        || command.contains("-cert-file")
        || variables.any(|variable| variable.starts_with("ETCD_CERT_FILE="));
    let is_etcd = command.split(' ').next()?.rsplit('/').next() == Some("etcd");
    let (path, _) = files
        .iter()
        .rfind(|(_, (origin, _))| *origin == Origin::DropIn)?;
    (is_etcd && !is_configured).then(|| NodeFileError {
        path: path.clone(),
        problem: format!(
            "a drop-in starts `{command}`, without the node's members, certificates and data"
        ),
        instead: "remove its ExecStart= lines, and configure etcd in [etcd] and [etcd.options]"
            .to_owned(),
    })
}

fn list_assignments(text: &str) -> Vec<String> {
    let lines = text.trim_start_matches('\u{feff}').lines().map(str::trim);
    lines
        .map(|line| line.trim_start_matches("export ").replace(" =", "="))
        .collect()
}

fn find_option(variable: &str) -> Option<&'static EtcdOption> {
    etcd_options::find(
        &variable
            .strip_prefix("ETCD_")?
            .to_lowercase()
            .replace('_', "-"),
    )
}

/// `command` is the one with which a drop-in starts etcd instead.
fn takes_effect(node: MemberNode<'_>, command: Option<&str>, origin: Origin, name: &str) -> bool {
    let option = find_option(name);
    let is_unset = option.is_some_and(|option| {
        option.keeper == OptionOwner::Recipe && !node.tuning.options.contains_key(option.name)
    });
    node.etcd.run == RunMode::Service
        && match (command, node.etcd.config) {
            _ if ALWAYS_READ.contains(&name) => true,
            (Some(command), _) => !command.contains("-config-file"),
            (None, ConfigStyle::File) => false,
            // etcd exits if a variable is also a flag.
            (None, ConfigStyle::Flags) => is_unset,
            (None, ConfigStyle::Environment) => {
                is_unset || option.is_some() && origin == Origin::EnvironmentFile
            }
        }
}

fn suggest_setting(name: &str, value: &str) -> String {
    let Some(option) = find_option(name) else {
        return format!("{name}: etcd has no such option");
    };
    let value = value.trim().trim_matches(['"', '\'']);
    match option.keeper {
        OptionOwner::Key(key) => format!("{name}: set `{key}`"),
        OptionOwner::Builder(reason) => format!("{name}: {reason}"),
        OptionOwner::Recipe => {
            let value = match option.kind {
                OptionKind::Flag | OptionKind::Number(_) => value.to_lowercase(),
                OptionKind::List | OptionKind::Joined | OptionKind::Gates => {
                    toml::Value::from(value.split(',').collect::<Vec<_>>()).to_string()
                }
                _ => toml::Value::from(value).to_string(),
            };
            format!("{name}: set `{} = {value}` in [etcd.options]", option.name)
        }
    }
}
