//! The lab, which combines the nodes, the switch and the gateway.

use crate::accel::{self, Accelerator};
use crate::disk::{medium_size_for, working_copy};
use crate::gateway::{ForwardRule, Gateway, NetworkHost, NodePorts};
use crate::hardware::Screen;
use crate::health::HealthProbe;
use crate::journal::{self, AgentQuery};
use crate::machine::{Machine, MachineKind};
use crate::qemu::{Qemu, QemuExit};
use crate::spec::{LabNode, LabSpec};
use crate::status::{BootPhase, ConsoleLog, NodeStatus, member_phase, non_member_phase};
use crate::switch::{MAX_SOCKET_PATH, PortId, Switch, socket_path};
use crate::unlock::{TPM_SOCKET, UnlockMethod, start_tpm};
use crate::watch::HealthWatch;
use imgbuild_base::{AnyError, Failure, NodeName, Tree};
use imgbuild_formats::fat;
use imgbuild_formats::partitions::Partitions;
use imgbuild_formats::source::SourceRange;
use imgbuild_media::medium::Medium;
use imgbuild_operate::process::ChildProcess;
use nix::errno::Errno;
use nix::fcntl::{Flock, FlockArg};
use std::io;
use std::os::unix::fs::FileTypeExt as _;
use std::path::{Path, PathBuf};

struct NodeInstance {
    node: LabNode,
    machine: Machine,
    port: PortId,
    ports: NodePorts,
    qemu: Option<Qemu>,
    tpm: Option<ChildProcess>,
    /// Polls the node's health, if it is a member.
    watch: Option<HealthWatch>,
    /// Length of the console log at the last power-on. Anything before that is from earlier boots.
    said_before: u64,
    /// Number of journal requests so far.
    asked: u32,
}

impl NodeInstance {
    fn power_on(&mut self) -> Result<(), AnyError> {
        let boot = boot_partition(&self.machine, &self.node.image)?;
        let arguments = self.machine.arguments(boot.as_ref()).map_err(|error| {
            error.while_doing(format!("preparing the machine of {}", self.node.name))
        })?;
        let (program, package) = self.machine.kind.qemu_program();
        fresh_socket(self.machine.console_socket.clone())?;
        let console = fs_err::metadata(&self.machine.console);
        self.said_before = console.map_or(0, |console| console.len());
        if let Some(UnlockMethod::Tpm) = self.machine.unlock {
            self.tpm = None;
            fresh_socket(self.machine.scratch.join(TPM_SOCKET))?;
            self.tpm = Some(start_tpm(&self.machine.scratch)?);
        }
        let qemu = Qemu::start(program, arguments, &self.machine.scratch).map_err(|error| {
            AnyError::from(error).while_doing(format!(
                "{program} cannot be started: install the package {package}"
            ))
        })?;
        self.qemu = Some(qemu);
        self.set_watched(true);
        Ok(())
    }

    fn power_off(&mut self) {
        self.set_watched(false);
        self.qemu = None;
        self.tpm = None;
    }

    fn set_watched(&self, on: bool) {
        if let Some(watch) = &self.watch {
            watch.set_powered(on);
        }
    }

    fn phase(&self, console: &ConsoleLog) -> BootPhase {
        match &self.watch {
            _ if self.qemu.is_none() => BootPhase::Off,
            Some(watch) => member_phase(watch.last_health(), console),
            None => non_member_phase(console),
        }
    }
}

/// Running nodes with their network and gateway. Dropping it stops everything.
pub struct Lab {
    nodes: Vec<NodeInstance>,
    switch: Switch,
    accelerator: Accelerator,
    gateway: Gateway,
    /// Held for the lifetime of the lab.
    _lock: Flock<std::fs::File>,
}

impl Lab {
    /// Creates the disks, network and gateway without starting any node.
    pub fn prepare(spec: LabSpec) -> Result<Self, AnyError> {
        fs_err::create_dir_all(&spec.work)?;
        let lock = lock_work_dir(&spec.work)?;
        let probe = HealthProbe::new(&spec.admin)?;
        let arch = accel::accelerated_arch(spec.nodes.iter().map(|node| node.machine.arch()));
        let choose = || arch.map_or(Accelerator::Tcg, |arch| accel::choose(arch, &spec.work));
        let accelerator = spec.accelerator.unwrap_or_else(choose);
        let switch = Switch::new(spec.rules);
        let hosts: Vec<NetworkHost> = spec.nodes.iter().map(LabNode::network_host).collect();
        let forwards: Vec<ForwardRule> = spec
            .nodes
            .iter()
            .flat_map(|node| node.all_forwards(spec.ssh))
            .collect();
        let gateway = Gateway::start(&switch, spec.subnet, &hosts, &forwards)
            .map_err(|error| error.while_doing("setting up the gateway to this machine"))?;
        let mut forwarded = gateway.ports().iter().copied();
        let mut nodes = Vec::new();
        for node in spec.nodes {
            let ports = node.allocate_ports(spec.ssh, &mut forwarded);
            let scratch = spec.work.join(node.name.as_str());
            fs_err::create_dir_all(&scratch)?;
            let network = fresh_socket(socket_path(&spec.work, node.name.as_str()))?;
            let port = switch.listen(&network)?;
            switch.set_vlan(port, node.vlan);
            switch.set_guest(port, node.guest_address(gateway.address()));
            let machine = Machine {
                kind: node.machine,
                accelerator: if Some(node.machine.arch()) == arch {
                    accelerator
                } else {
                    Accelerator::Tcg
                },
                disk: scratch.join("disk.img"),
                data_disks: node.data_disks.clone(),
                memory: spec.memory.unwrap_or(node.machine.default_memory_mib()),
                cpus: spec.cpus,
                mac: node.mac(),
                network,
                mtu: spec.rules.mtu(),
                console: scratch.join("console.log"),
                console_socket: fresh_socket(scratch.join("console"))?,
                journal: scratch.join("journal"),
                scratch,
                clock: spec.clock.clone(),
                unlock: node.unlock.clone(),
            };
            journal::create_fifos(&machine.journal)?;
            if !machine.disk.exists() {
                let image = fs_err::metadata(&node.image)?.len();
                let usual = if node.needs_larger_disk {
                    medium_size_for(image)
                } else {
                    image
                };
                // Cards have outgrown sizes that scripts pass, and QEMU needs a power of two.
                let is_vm = matches!(node.machine, MachineKind::Virtual(_));
                let size = spec.disk_size.filter(|size| is_vm || *size > image);
                let size = size.unwrap_or(usual);
                working_copy(&node.image, &machine.disk, size)?;
            }
            nodes.push(NodeInstance {
                node,
                machine,
                port,
                qemu: None,
                tpm: None,
                watch: ports
                    .client
                    .map(|port| HealthWatch::start(probe.clone(), port)),
                ports,
                said_before: 0,
                asked: 0,
            });
        }
        Ok(Self {
            nodes,
            switch,
            accelerator,
            gateway,
            _lock: lock,
        })
    }

    /// Returns the accelerator of the nodes with this machine's architecture. Others are emulated.
    pub fn accelerator(&self) -> Accelerator {
        self.accelerator
    }

    pub fn node_names(&self) -> impl Iterator<Item = &NodeName> {
        self.nodes.iter().map(|node| &node.node.name)
    }

    /// Returns the path of a node's console log.
    pub fn console_path(&self, name: &str) -> Result<&Path, AnyError> {
        let at = self.node_index(name)?;
        Ok(&self.nodes[at].machine.console)
    }

    /// Returns the tail of a node's journal for the current boot, optionally for one unit.
    pub fn journal(&mut self, name: &str, unit: Option<&str>) -> Result<String, AnyError> {
        let at = self.node_index(name)?;
        let node = &mut self.nodes[at];
        if !node.machine.kind.has_journal() {
            return Err(Failure::Cluster.error(format!(
                "logs are available only from virtual machines: see `console {name}` instead"
            )));
        }
        node.asked += 1;
        let answer = match node.qemu {
            Some(_) => {
                journal::request_tail(&node.machine.journal, node.asked, unit.unwrap_or_default())?
            }
            None => None,
        };
        answer.ok_or_else(|| no_response_error(name))
    }

    /// Whether [`Self::query_agent`] works for this node. Only virtual machines have the port for
    /// it.
    pub fn can_query_agent(&self, name: &str) -> bool {
        let at = self.node_index(name);
        at.is_ok_and(|at| self.nodes[at].machine.kind.has_journal())
    }

    /// Returns the output of a node's agent. It needs no ssh server.
    pub fn query_agent(&mut self, name: &str, query: AgentQuery<'_>) -> Result<String, AnyError> {
        let at = self.node_index(name)?;
        let node = &mut self.nodes[at];
        node.asked += 1;
        let answer = match node.qemu {
            Some(_) => journal::query_agent(&node.machine.journal, node.asked, query)?,
            None => None,
        };
        answer.ok_or_else(|| no_response_error(name))
    }

    /// Saves a screenshot of a node to `picture`, with the extension of the image format. Also
    /// returns the text on the screen if the node has booted far enough to report it.
    pub fn screenshot(
        &mut self,
        name: &str,
        picture: &Path,
    ) -> Result<(PathBuf, Option<String>), AnyError> {
        let at = self.node_index(name)?;
        let node = &mut self.nodes[at];
        let MachineKind::Virtual(hardware) = node.machine.kind else {
            return Err(no_screen_error(name));
        };
        if hardware.screen == Screen::None {
            return Err(no_screen_error(name));
        }
        let Some(qemu) = &mut node.qemu else {
            return Err(no_response_error(name));
        };
        let picture = qemu.screenshot(picture)?;
        node.asked += 1;
        let text = journal::request_tail(&node.machine.journal, node.asked, journal::SCREEN)?;
        Ok((picture, text))
    }

    /// Powers on a node, unless it is already running.
    pub fn start(&mut self, name: &str) -> Result<(), AnyError> {
        let at = self.node_index(name)?;
        if self.nodes[at].qemu.is_none() {
            self.nodes[at].power_on()?;
        }
        Ok(())
    }

    /// Cuts a node's power.
    pub fn kill(&mut self, name: &str) -> Result<(), AnyError> {
        let at = self.node_index(name)?;
        self.nodes[at].power_off();
        Ok(())
    }

    /// Disconnects a node from the network, or reconnects it.
    pub fn set_cut(&mut self, name: &str, cut: bool) -> Result<(), AnyError> {
        let at = self.node_index(name)?;
        self.switch.set_cut(self.nodes[at].port, cut);
        Ok(())
    }

    /// Returns the current status of every node without blocking, since members are polled
    /// concurrently in the background.
    pub fn status(&mut self) -> Vec<NodeStatus> {
        self.nodes
            .iter_mut()
            .map(|node| {
                let console = ConsoleLog::read(&node.machine.console, node.said_before);
                if let Some((loopback, port)) = node.ports.ssh.zip(console.ssh_port()) {
                    self.gateway.redirect(loopback, port);
                }
                NodeStatus {
                    name: node.node.name.clone(),
                    machine: node.node.machine_name,
                    is_raspberry_pi: !matches!(node.machine.kind, MachineKind::Virtual(_)),
                    phase: node.phase(&console),
                    cut: self.switch.is_cut(node.port),
                    ports: node.ports.clone(),
                    report: console.report,
                    failed: console.failed,
                }
            })
            .collect()
    }

    /// Restarts machines that rebooted and records those that powered off. Call this periodically.
    /// Fails if a QEMU process exited unexpectedly.
    pub fn reap_and_update(&mut self) -> Result<(), AnyError> {
        for node in &mut self.nodes {
            let Some(qemu) = &mut node.qemu else { continue };
            match qemu.exit_reason()? {
                None => {}
                Some(QemuExit::Restart) => node.power_on()?,
                Some(QemuExit::PowerOff) => node.power_off(),
                Some(QemuExit::Fault(message)) => {
                    return Err(Failure::Cluster.error(format!(
                        "QEMU for {} exited unexpectedly: {}",
                        node.node.name,
                        message.trim()
                    )));
                }
            }
        }
        Ok(())
    }

    fn node_index(&self, name: &str) -> Result<usize, AnyError> {
        self.nodes
            .iter()
            .position(|node| node.node.name.as_str() == name)
            .ok_or_else(|| Failure::Cluster.error(format!("no such node: {name:?}")))
    }
}

fn no_response_error(node: &str) -> AnyError {
    Failure::Cluster.error(format!(
        "{node} does not respond: it is off or still booting; see `console {node}`"
    ))
}

fn no_screen_error(node: &str) -> AnyError {
    Failure::Cluster.error(format!(
        "the machine of {node} has no screen: `console {node}` shows its serial port"
    ))
}

/// Locks the work directory until the lab exits, even abnormally.
fn lock_work_dir(work: &Path) -> Result<Flock<std::fs::File>, AnyError> {
    let mut options = fs_err::OpenOptions::new();
    let file = options.append(true).create(true).open(work.join("lock"))?;
    match Flock::lock(file.into_parts().0, FlockArg::LockExclusiveNonblock) {
        Ok(lock) => Ok(lock),
        Err((_, Errno::EWOULDBLOCK)) => Err(Failure::Cluster.error(format!(
            "another `imgbuild run` is using {}: stop it first, or use another directory with --work-dir",
            work.display()
        ))),
        Err((_, error)) => Err(io::Error::from(error).into()),
    }
}

/// Prepares the path for a new socket, removing any that an earlier lab left behind.
fn fresh_socket(path: PathBuf) -> Result<PathBuf, AnyError> {
    let length = path.as_os_str().len();
    if length > MAX_SOCKET_PATH {
        return Err(Failure::Cluster.error(format!(
            "the socket path {} is {length} bytes long, but the limit is {MAX_SOCKET_PATH}: use a \
             shorter directory for --work-dir (or TMPDIR)",
            path.display()
        )));
    }
    match fs_err::symlink_metadata(&path) {
        Ok(found) if found.file_type().is_socket() => fs_err::remove_file(&path)?,
        Ok(_) => {
            let text = format!("{} already exists and is not a socket", path.display());
            let hint = "rename it, or choose another directory with --work-dir";
            return Err(Failure::Storage.error(text).hint(hint));
        }
        Err(error) if error.kind() == io::ErrorKind::NotFound => {}
        Err(error) => return Err(error.into()),
    }
    Ok(path)
}

/// Returns the files on a Pi's boot partition, which the node may have changed. Returns `None` for
/// machines that boot from their own firmware.
fn boot_partition(machine: &Machine, image: &Path) -> Result<Option<Tree>, AnyError> {
    match machine.kind {
        MachineKind::Virtual(_) => return Ok(None),
        MachineKind::PiOnVirt(_) | MachineKind::Raspi2b | MachineKind::Raspi3b => {}
    }
    // Power may have been cut during a write. The firmware tolerates that better than our reader,
    // and the initramfs repairs it, so use the image's files for this boot.
    let files = boot_files(&machine.disk).or_else(|_| boot_files(image))?;
    Ok(Some(files))
}

/// Reads the files on the first partition of a disk.
fn boot_files(disk: &Path) -> Result<Tree, AnyError> {
    let bad = |reason: &dyn std::fmt::Display| {
        let disk = disk.display();
        Failure::Cluster.error(format!("reading the boot partition of {disk}: {reason}"))
    };
    let disk = Medium::open_raw(disk)?;
    let table = Partitions::primary(&disk).map_err(|error| bad(&error))?;
    let volume = table.ranges().into_iter().next();
    let volume = volume.and_then(|range| SourceRange::new(&disk, range).ok());
    let volume =
        volume.ok_or_else(|| bad(&"its partition table has no partition inside the image"))?;
    fat::read_source(&volume).map_err(|error| bad(&error))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn work_directory_allows_only_one_lab() {
        let dir = tempfile::tempdir().unwrap();
        let first = lock_work_dir(dir.path()).unwrap();
        let second = lock_work_dir(dir.path()).unwrap_err();
        assert!(second.to_string().contains("is using"), "{second:?}");
        drop(first);
        lock_work_dir(dir.path()).unwrap();
    }

    #[test]
    fn removes_stale_sockets_and_rejects_long_paths() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("a");
        fs_err::write(&path, "the user's").unwrap();
        fresh_socket(path.clone()).unwrap_err();
        fs_err::remove_file(&path).unwrap();
        std::os::unix::net::UnixListener::bind(&path).unwrap();
        assert_eq!(fresh_socket(path.clone()).unwrap(), path);
        assert!(!path.exists());
        let room = MAX_SOCKET_PATH - dir.path().as_os_str().len() - 1;
        fresh_socket(dir.path().join("a".repeat(room))).unwrap();
        let error = fresh_socket(dir.path().join("a".repeat(room + 1))).unwrap_err();
        assert!(error.to_string().contains("107"), "{error:?}");
    }
}
