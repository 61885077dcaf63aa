//! Logging in: over ssh with keys, on the console with or without a password.

use crate::layer::{LayerTree, Owner};
use crate::layout::IssueContext;
use crate::lower_layers::LowerLayers;
use crate::{ComposeNodeError, HostKeyGenerations};
use imgbuild_base::{Arch, TreePath};
use imgbuild_pki::{ClusterSecret, HostKey, KeyLabel};
use imgbuild_recipe::resolved::{Board, ConsoleAccess, ImageSpec, Node, Ssh};
use imgbuild_recipe::values::PasswordHash;
use std::collections::{BTreeMap, BTreeSet};

const SSHD: &str = include_str!("../../../overlays/node/sshd.conf");
const SSHD_PROGRAM: &str = "usr/sbin/sshd";
/// The ssh host key in a node's layer. Its public half has the same name with `.pub`.
pub const HOST_KEY: &str = "etc/ssh/ssh_host_ed25519_key";
const SHADOW: &str = "etc/shadow";

/// Adds the files to a node's layer.
pub(crate) fn add(
    layer: &mut LayerTree,
    image: &ImageSpec,
    node: &Node,
    issuing: &IssueContext<'_>,
    below: &LowerLayers,
) -> Result<(), ComposeNodeError> {
    match &node.access.ssh {
        Some(ssh) => add_ssh(layer, node, issuing, ssh)?,
        // A recipe that names openssh-server itself sets it up itself; only its keys are made here.
        None if below.kind(&TreePath::new(SSHD_PROGRAM)?).is_some() => {
            add_host_key(layer, node, issuing)?;
        }
        None => {}
    }
    add_passwords(layer, node, below)?;
    match &node.access.console {
        ConsoleAccess::Log => Ok(()),
        ConsoleAccess::Shell => consoles(image, node).into_iter().try_for_each(|port| {
            let unit = "/etc/systemd/system/imgbuild-shell@.service";
            on(layer, port, "imgbuild-shell", unit)
        }),
        ConsoleAccess::Login { .. } => {
            consoles(image, node).into_iter().try_for_each(|port| {
                // A screen gets its characters from the kernel's own terminal.
                let getty = if port == SCREEN {
                    "getty"
                } else {
                    "serial-getty"
                };
                let unit = format!("/usr/lib/systemd/system/{getty}@.service");
                on(layer, port, getty, &unit)
            })
        }
    }
}

/// The screen's first terminal.
const SCREEN: &str = "tty1";

/// Every port of a machine that is a console: the screen, serial ports, and those that the recipe names.
fn consoles<'a>(image: &ImageSpec, node: &'a Node) -> BTreeSet<&'a str> {
    let named = node.system.kernel.args.iter().filter_map(|word| {
        let port = word.as_str().strip_prefix("console=")?.split(',').next()?;
        let is_plain = !port.is_empty() && port.bytes().all(|byte| byte.is_ascii_alphanumeric());
        // The kernel's names for the screen that is looked at, and for the terminals on it.
        let is_screen = port
            .strip_prefix("tty")
            .is_some_and(|rest| rest.bytes().all(|byte| byte.is_ascii_digit()));
        (is_plain && !is_screen).then_some(port)
    });
    let ports = serial_ports(image).iter().copied();
    ports.chain([SCREEN]).chain(named).collect()
}

/// The serial ports a console may be on. A VM has one, or that of virtio (Cloud Hypervisor). On a Pi it is
/// whichever of its UARTs the pins lead to (the mini UART, ttyS1, where the other serves Bluetooth), and on a
/// Pi 5 a plug of its own (ttyAMA10). A port that a board lacks does no harm.
#[must_use]
pub fn serial_ports(image: &ImageSpec) -> &'static [&'static str] {
    match (image.board, image.arch) {
        (Board::Vm, Arch::Amd64) => &["ttyS0", "hvc0"],
        (Board::Vm, Arch::Arm64 | Arch::Armhf) => &["ttyAMA0", "hvc0"],
        (Board::RaspberryPi, Arch::Arm64) => &["ttyAMA0", "ttyAMA10", "ttyS1"],
        (Board::RaspberryPi, _) => &["ttyAMA0", "ttyS1"],
    }
}

/// Starts an instance of a template when its port appears: a board that lacks the port waits
/// for nothing.
fn on(
    layer: &mut LayerTree,
    port: &str,
    template: &str,
    unit: &str,
) -> Result<(), ComposeNodeError> {
    let dir = format!("etc/systemd/system/dev-{port}.device.wants");
    layer.link(&format!("{dir}/{template}@{port}.service"), unit)
}

/// Nothing is its hash. The ssh server refuses accounts that are locked by `!`.
const NO_PASSWORD: &str = "*";

/// The passwords that a node's users have, by name.
fn passwords(node: &Node) -> BTreeMap<&str, &str> {
    let accounts = node.system.accounts.iter().map(|account| {
        let hash = account.password.as_ref().map(PasswordHash::expose);
        (account.name.as_str(), hash.unwrap_or(NO_PASSWORD))
    });
    let root = match &node.access.console {
        ConsoleAccess::Login { root_password } => Some(("root", root_password.expose())),
        ConsoleAccess::Log | ConsoleAccess::Shell => None,
    };
    accounts.chain(root).collect()
}

/// The shadow(5) of the layers below with these passwords in it.
fn add_passwords(
    layer: &mut LayerTree,
    node: &Node,
    below: &LowerLayers,
) -> Result<(), ComposeNodeError> {
    let mut hashes = passwords(node);
    let Some(first) = hashes.keys().next().map(|&name| name.to_owned()) else {
        return Ok(());
    };
    let unknown = |name: &str| ComposeNodeError::User(name.to_owned(), String::new());
    let text = below.text(SHADOW).ok_or_else(|| unknown(&first))?;
    let meta = below.meta(&TreePath::new(SHADOW)?);
    let meta = meta.ok_or_else(|| unknown(&first))?;
    let mut lines = Vec::new();
    for line in text.lines() {
        let mut fields = line.splitn(3, ':');
        let (name, rest) = (fields.next().unwrap_or_default(), fields.nth(1));
        lines.push(match (hashes.remove(name), rest) {
            (Some(hash), Some(rest)) => format!("{name}:{hash}:{rest}\n"),
            _ => format!("{line}\n"),
        });
    }
    if let Some(name) = hashes.keys().next() {
        return Err(unknown(name));
    }
    let owner = Owner {
        uid: meta.uid,
        gid: meta.gid,
    };
    layer.file(SHADOW, meta.mode, owner, lines.concat())
}

/// The lines of a `known_hosts` file that accept the node's host keys under these names.
pub fn known_hosts(
    secret: &ClusterSecret,
    node: &Node,
    generations: HostKeyGenerations,
    names: &[String],
) -> Result<String, ComposeNodeError> {
    generations
        .accepted()
        .map(|generation| Ok(host_key(secret, node, generation)?.known_hosts_line(names)))
        .collect()
}

fn host_key(
    secret: &ClusterSecret,
    node: &Node,
    generation: u32,
) -> Result<HostKey, ComposeNodeError> {
    let mut label = KeyLabel::new(["ssh-host", node.name.as_str()]);
    // Released versions derived the first key without a number.
    if generation > 0 {
        label = label.with(generation.to_string());
    }
    HostKey::derive(secret, &label, &format!("root@{}", node.hostname))
        .map_err(|error| ComposeNodeError::HostKey(node.name.to_string(), error))
}

/// What the deploy key may run.
const AGENT: &str = "/usr/lib/imgbuild/agent";

/// The key with which `imgbuild deploy` and its like reach the nodes.
///
/// # Errors
/// [`ComposeNodeError::DeployKey`] when it cannot be encoded.
pub fn deploy_key(secret: &ClusterSecret) -> Result<HostKey, ComposeNodeError> {
    let label = KeyLabel::new(["deploy"]);
    HostKey::derive(secret, &label, "imgbuild deploy").map_err(ComposeNodeError::DeployKey)
}

fn add_host_key(
    layer: &mut LayerTree,
    node: &Node,
    issuing: &IssueContext<'_>,
) -> Result<(), ComposeNodeError> {
    let key = host_key(issuing.secret, node, issuing.issuance.keys.ssh.current)?;
    layer.key(HOST_KEY, Owner::ROOT, key.private())?;
    layer.text(&format!("{HOST_KEY}.pub"), format!("{}\n", key.public()))
}

fn add_ssh(
    layer: &mut LayerTree,
    node: &Node,
    issuing: &IssueContext<'_>,
    ssh: &Ssh,
) -> Result<(), ComposeNodeError> {
    add_host_key(layer, node, issuing)?;
    layer.text("etc/ssh/sshd_config", SSHD.to_owned())?;
    layer.directory("root", 0o700, Owner::ROOT)?;
    layer.directory("root/.ssh", 0o700, Owner::ROOT)?;
    let mut keys: Vec<String> = ssh
        .keys
        .iter()
        .map(|key| format!("{}\n", key.line()))
        .collect();
    if node.access.deploy {
        let key = deploy_key(issuing.secret)?;
        keys.push(format!("restrict,command=\"{AGENT}\" {}\n", key.public()));
    }
    layer.file(
        "root/.ssh/authorized_keys",
        0o600,
        Owner::ROOT,
        keys.concat(),
    )?;
    layer.enable("ssh.service", "/usr/lib/systemd/system")
}
