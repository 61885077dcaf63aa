//! Reads `[kernel]` and `[node.kernel]`.

use crate::checker::{Located, LocatedPair, Reported, Table, error_at};
use crate::error::closest_match;
use crate::keys::kernel as keys;
use crate::resolved::KernelSettings;
use crate::values::{KernelArg, ModuleName, SysctlName, SysctlValue};
use std::collections::BTreeMap;

/// Parameters managed by imgbuild, each with the reason.
const OWNED: [(&[&str], &str); 5] = [
    (
        &[
            "root",
            "rootfstype",
            "rootflags",
            "rootdelay",
            "ro",
            "rw",
            "nfsroot",
        ],
        "the initramfs assembles / from the layers on the boot partition",
    ),
    (
        &["init", "rdinit", "initrd", "noinitrd"],
        "imgbuild's initramfs starts systemd",
    ),
    (
        &["net.ifnames", "biosdevname"],
        "interfaces are named eth0, eth1, ...: select one with `network.interface`",
    ),
    (
        &["systemd.machine_id", "systemd.hostname"],
        "a node's identity is derived from `cluster.name` and `node.name`",
    ),
    (&["--"], "the kernel would ignore everything after it"),
];

/// Parameters that the initramfs supports (overlays/initramfs/init).
const INITRAMFS: [&str; 5] = [
    "imgbuild.boot",
    "imgbuild.state",
    "imgbuild.memory",
    "imgbuild.wait",
    "imgbuild.shell",
];

/// Strips the prefix up to the first dot, such as `imgbuild.`.
fn strip_namespace(word: &str) -> &str {
    word.split_once('.').map_or(word, |(_, bare)| bare)
}

/// Bytes available for a recipe's parameters. The command line on 32-bit ARM is limited to 1024
/// bytes (COMMAND_LINE_SIZE).
const MAX_ARGS_LEN: usize = 768;

/// The unresolved keys of one section.
struct KernelKeys {
    args: Option<Vec<Located<KernelArg>>>,
    modules: Option<Vec<Located<ModuleName>>>,
    blacklist: Option<Vec<Located<ModuleName>>>,
    sysctl: Vec<(Located<SysctlName>, Located<SysctlValue>)>,
}

fn read_keys(table: &Table<'_>) -> Result<KernelKeys, Reported> {
    let args = table
        .get_optional(&keys::ARGS)
        .and_then(|found| check_args(table, found));
    let modules = table.get_optional(&keys::MODULES);
    let blacklist = table.get_optional(&keys::BLACKLIST);
    let sysctl = table
        .get(&keys::SYSCTL)
        .and_then(|found| check_sysctl(table, found.value));
    Ok(KernelKeys {
        args: args?,
        modules: modules?.map(|found| found.value),
        blacklist: blacklist?.map(|found| found.value),
        sysctl: sysctl?,
    })
}

pub(super) fn read(table: &Table<'_>) -> Result<KernelSettings, Reported> {
    read_node(table, Ok(&KernelSettings::default()))
}

/// Reads a node's kernel settings, falling back to the cluster's.
pub(super) fn read_node(
    table: &Table<'_>,
    cluster: Result<&KernelSettings, Reported>,
) -> Result<KernelSettings, Reported> {
    let given = read_keys(table);
    let cluster = cluster?;
    let given = given?;
    let mut sysctl: BTreeMap<SysctlName, SysctlValue> = cluster.sysctl.clone();
    sysctl.extend(
        given
            .sysctl
            .iter()
            .map(|(name, value)| (name.value.clone(), value.value.clone())),
    );
    let kernel = KernelSettings {
        args: distinct_values(given.args.as_deref()).unwrap_or_else(|| cluster.args.clone()),
        modules: distinct_values(given.modules.as_deref())
            .unwrap_or_else(|| cluster.modules.clone()),
        blacklist: distinct_values(given.blacklist.as_deref())
            .unwrap_or_else(|| cluster.blacklist.clone()),
        sysctl,
    };
    check_blacklist(table, &given, &kernel)?;
    Ok(kernel)
}

fn distinct_values<T: Clone + PartialEq>(found: Option<&[Located<T>]>) -> Option<Vec<T>> {
    let mut values = Vec::new();
    for found in found? {
        if !values.contains(&found.value) {
            values.push(found.value.clone());
        }
    }
    Some(values)
}

fn check_args(
    table: &Table<'_>,
    found: Option<Located<Vec<Located<KernelArg>>>>,
) -> Result<Option<Vec<Located<KernelArg>>>, Reported> {
    let Some(all) = found else {
        return Ok(None);
    };
    let path = table.key_path(&keys::ARGS);
    let mut wrong = None;
    for arg in &all.value {
        let key = arg.value.key();
        let report = |message: String, label: &str, help: String| {
            let found = error_at(arg.span.clone(), message).label(label).help(help);
            table.checker().report(found)
        };
        if let Some((_, why)) = OWNED.iter().find(|(keys, _)| keys.contains(&key)) {
            wrong = Some(report(
                format!("`{path}`: {key} is set by imgbuild"),
                "not allowed in a recipe",
                (*why).to_owned(),
            ));
        } else if key.starts_with("imgbuild.") && !INITRAMFS.contains(&key) {
            let known = INITRAMFS.join(", ");
            wrong = Some(report(
                format!("`{path}`: unknown initramfs option {key}"),
                "unknown",
                match closest_match(strip_namespace(key), INITRAMFS.map(strip_namespace)) {
                    Some(near) => format!("did you mean imgbuild.{near}?"),
                    None => format!("valid options are {known}"),
                },
            ));
        }
    }
    let length: usize = all
        .value
        .iter()
        .map(|arg| arg.value.as_str().len() + 1)
        .sum();
    if length > MAX_ARGS_LEN {
        wrong = Some(
            table.checker().report(
                error_at(
                    all.span.clone(),
                    format!("`{path}`: {length} bytes is too long"),
                )
                .label(format!("expected at most {MAX_ARGS_LEN} bytes in total"))
                .help("the kernel truncates a longer command line"),
            ),
        );
    }
    wrong.map_or(Ok(Some(all.value)), Err)
}

fn check_sysctl(
    table: &Table<'_>,
    found: Vec<LocatedPair<SysctlName, SysctlValue>>,
) -> Result<Vec<LocatedPair<SysctlName, SysctlValue>>, Reported> {
    let mut wrong = None;
    for (at, (name, _)) in found.iter().enumerate() {
        let path = format!("{}.{}", table.key_path(&keys::SYSCTL), name.value);
        if matches!(name.value.as_str(), "kernel.hostname" | "kernel.domainname") {
            wrong = Some(
                table.checker().report(
                    error_at(name.span.clone(), format!("`{path}` is set by imgbuild"))
                        .label("not allowed in a recipe")
                        .help("set the host name with `node.name`"),
                ),
            );
        }
        let first = found
            .iter()
            .take(at)
            .find(|(first, _)| first.value == name.value);
        if let Some((first, _)) = first {
            wrong = Some(
                table.checker().report(
                    error_at(name.span.clone(), format!("`{path}` is set twice"))
                        .label("again")
                        .also(first.span.clone(), "first here")
                        .help("remove one of them"),
                ),
            );
        }
    }
    wrong.map_or(Ok(found), Err)
}

/// Rejects a module that is both loaded and blacklisted, pointing at its entry in this section.
fn check_blacklist(
    table: &Table<'_>,
    given: &KernelKeys,
    kernel: &KernelSettings,
) -> Result<(), Reported> {
    let written = given.blacklist.iter().chain(&given.modules).flatten();
    for found in written {
        if kernel.modules.contains(&found.value) && kernel.blacklist.contains(&found.value) {
            let message = format!(
                "`{}`: {} is also in the list of modules to load",
                table.key_path(&keys::BLACKLIST),
                found.value
            );
            return Err(table.checker().report(
                error_at(found.span.clone(), message)
                    .label("loaded and blacklisted")
                    .help("remove it from `modules` or `blacklist`"),
            ));
        }
    }
    Ok(())
}
