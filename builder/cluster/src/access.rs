//! Login access: ssh with keys, and the console with or without a password.

use crate::layer::{LayerTree, Owner};
use crate::layout::IssueContext;
use crate::lower_layers::LowerLayers;
use crate::sshd::{AGENT, ROOT_KEYS};
use crate::{ComposeNodeError, HostKeyGenerations};
use imgbuild_base::{Arch, TreePath};
use imgbuild_pki::{ClusterSecret, HostKey, KeptKey, KeyLabel};
use imgbuild_recipe::resolved::{Board, ConsoleAccess, Machine, Node, Ssh};
use imgbuild_recipe::values::PasswordHash;
use std::collections::{BTreeMap, BTreeSet};

pub use crate::sshd::HOST_KEY;

const SSHD_PROGRAM: &str = "usr/sbin/sshd";
pub const SHADOW: &str = "etc/shadow";

/// Adds the ssh, password and console files to a node's layer.
pub(crate) fn add(
    layer: &mut LayerTree,
    node: &Node,
    issuing: &IssueContext<'_>,
    below: &LowerLayers,
) -> Result<(), ComposeNodeError> {
    match &node.access.ssh {
        Some(ssh) => add_ssh(layer, node, issuing, ssh)?,
        // If the recipe installs openssh-server directly, it also configures it. Only add the host
        // key.
        None if below.kind(&TreePath::new(SSHD_PROGRAM)?).is_some() => {
            add_host_key(layer, node, issuing)?;
        }
        None => {}
    }
    add_passwords(layer, node, below)?;
    match &node.access.console {
        ConsoleAccess::Log => Ok(()),
        ConsoleAccess::Shell => console_ports(node).into_iter().try_for_each(|port| {
            let unit = "/etc/systemd/system/imgbuild-shell@.service";
            start_on_port(layer, port, "imgbuild-shell", unit)
        }),
        ConsoleAccess::Login { .. } => {
            console_ports(node).into_iter().try_for_each(|port| {
                // The screen uses the kernel's virtual terminal, not a serial line.
                let getty = if port == SCREEN {
                    "getty"
                } else {
                    "serial-getty"
                };
                let unit = format!("/usr/lib/systemd/system/{getty}@.service");
                start_on_port(layer, port, getty, &unit)
            })
        }
    }
}

/// The first virtual terminal.
const SCREEN: &str = "tty1";

/// Returns all console ports of a machine: the screen, the serial ports, and any set in the recipe.
fn console_ports(node: &Node) -> BTreeSet<&str> {
    let named = node.system.kernel.args.iter().filter_map(|word| {
        let port = word.as_str().strip_prefix("console=")?.split(',').next()?;
        let is_plain = !port.is_empty() && port.bytes().all(|byte| byte.is_ascii_alphanumeric());
        // `tty0` is the active virtual terminal and `ttyN` are the others, all on the screen.
        let is_screen = port
            .strip_prefix("tty")
            .is_some_and(|rest| rest.bytes().all(|byte| byte.is_ascii_digit()));
        (is_plain && !is_screen).then_some(port)
    });
    serial_ports(node.machine())
        .iter()
        .copied()
        .chain([SCREEN])
        .chain(named)
        .collect()
}

/// Returns the serial ports that may carry a console. A VM has a UART or a virtio console (Cloud
/// Hypervisor). A Pi uses the UART that is routed to its pins, which is the mini UART (ttyS1) if
/// the other one serves Bluetooth. A Pi 5 also has a dedicated connector (ttyAMA10). Listing a port
/// that a board lacks is harmless.
pub fn serial_ports(machine: Machine) -> &'static [&'static str] {
    match (machine.board, machine.arch) {
        (Board::Vm, Arch::Amd64) => &["ttyS0", "hvc0"],
        (Board::Vm, Arch::Arm64 | Arch::Armhf) => &["ttyAMA0", "hvc0"],
        (Board::RaspberryPi, Arch::Arm64) => &["ttyAMA0", "ttyAMA10", "ttyS1"],
        (Board::RaspberryPi, _) => &["ttyAMA0", "ttyS1"],
    }
}

/// Starts an instance of a template unit when its port appears, so a board without the port never
/// waits for it.
fn start_on_port(
    layer: &mut LayerTree,
    port: &str,
    template: &str,
    unit: &str,
) -> Result<(), ComposeNodeError> {
    let dir = format!("etc/systemd/system/dev-{port}.device.wants");
    layer.add_link(&format!("{dir}/{template}@{port}.service"), unit)
}

/// A hash that matches no password. `!` would lock the account, which the ssh server rejects.
pub(crate) const NO_PASSWORD: &str = "*";

/// Returns the password hashes of a node's users, by name.
pub(crate) fn password_hashes(node: &Node) -> BTreeMap<&str, &str> {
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

/// Copies shadow(5) from the lower layers and sets the node's passwords in it.
fn add_passwords(
    layer: &mut LayerTree,
    node: &Node,
    below: &LowerLayers,
) -> Result<(), ComposeNodeError> {
    let mut hashes = password_hashes(node);
    let Some(first) = hashes.keys().next().map(|&name| name.to_owned()) else {
        return Ok(());
    };
    let unknown = |name: &str| ComposeNodeError::User(name.to_owned(), String::new());
    let text = below.read_text(SHADOW).ok_or_else(|| unknown(&first))?;
    let meta = below
        .meta(&TreePath::new(SHADOW)?)
        .ok_or_else(|| unknown(&first))?;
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
    layer.add_file(SHADOW, meta.mode, owner, lines.concat())
}

/// Returns the `known_hosts` lines that accept the node's host keys for `names`.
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

pub(crate) fn host_key(
    secret: &ClusterSecret,
    node: &Node,
    generation: u32,
) -> Result<HostKey, ComposeNodeError> {
    let mut label = KeyLabel::new(["ssh-host", node.name.as_str()]);
    // Released versions derived the first key without a generation number.
    if generation > 0 {
        label = label.with(generation.to_string());
    }
    let secret = secret.source_of(&KeptKey::HostKey(generation));
    HostKey::derive(secret, &label, &format!("root@{}", node.hostname))
        .map_err(|error| ComposeNodeError::HostKey(node.name.to_string(), error))
}

/// Derives the key that `imgbuild deploy` and related commands use to connect to nodes.
///
/// # Errors
/// Returns [`ComposeNodeError::DeployKey`] if the key cannot be encoded.
pub fn deploy_key(secret: &ClusterSecret) -> Result<HostKey, ComposeNodeError> {
    let label = KeyLabel::new(["deploy"]);
    HostKey::derive(secret, &label, "imgbuild deploy").map_err(ComposeNodeError::DeployKey)
}

/// Returns the authorized_keys line of the deploy key, if the node accepts deploys.
pub(crate) fn authorized_deploy_key(
    node: &Node,
    secret: &ClusterSecret,
) -> Result<Option<String>, ComposeNodeError> {
    let key = node.access.deploy.then(|| deploy_key(secret)).transpose()?;
    Ok(key.map(|key| format!("restrict,command=\"{AGENT}\" {}\n", key.public())))
}

fn add_host_key(
    layer: &mut LayerTree,
    node: &Node,
    issuing: &IssueContext<'_>,
) -> Result<(), ComposeNodeError> {
    let key = host_key(issuing.secret, node, issuing.issuance.keys.ssh.current)?;
    layer.add_issued(|layer| {
        layer.add_private_key(HOST_KEY, Owner::ROOT, key.private())?;
        layer.add_text(&format!("{HOST_KEY}.pub"), format!("{}\n", key.public()))
    })
}

fn add_ssh(
    layer: &mut LayerTree,
    node: &Node,
    issuing: &IssueContext<'_>,
    ssh: &Ssh,
) -> Result<(), ComposeNodeError> {
    add_host_key(layer, node, issuing)?;
    layer.add_directory("root", 0o700, Owner::ROOT)?;
    layer.add_directory("root/.ssh", 0o700, Owner::ROOT)?;
    let keys: Vec<String> = ssh
        .keys
        .iter()
        .map(|key| format!("{}\n", key.line()))
        .collect();
    layer.add_file(ROOT_KEYS, 0o600, Owner::ROOT, keys.concat())?;
    layer.enable_unit("ssh.service", "/usr/lib/systemd/system")
}
