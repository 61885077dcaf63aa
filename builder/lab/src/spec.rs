//! The specification of a lab.

use crate::accel::Accelerator;
use crate::gateway::{ForwardRule, ForwardedPort, NetworkHost, NodePorts};
use crate::machine::{LabDisk, MachineKind};
use crate::switch::{GuestAddress, NetworkRules};
use crate::unlock::UnlockMethod;
use imgbuild_base::NodeName;
use ipnet::IpNet;
use std::net::{IpAddr, SocketAddr};
use std::path::PathBuf;

#[derive(Clone, Debug)]
pub struct LabNode {
    pub name: NodeName,
    pub is_member: bool,
    /// The address configured in the image.
    pub address: IpAddr,
    /// The MAC address, if the image expects a specific one.
    pub mac: Option<[u8; 6]>,
    /// The VLAN of the node's address.
    pub vlan: Option<u16>,
    pub router: Option<IpAddr>,
    /// A client address that the firewall allows, if it does not allow the whole subnet.
    pub client: Option<IpAddr>,
    /// Ports to forward in addition to those of etcd and ssh.
    pub forwards: Vec<ForwardRule>,
    /// The node's image, which is never modified.
    pub image: PathBuf,
    /// Whether the image needs extra space to boot because it is built for a larger medium, as Pi
    /// images are.
    pub needs_larger_disk: bool,
    pub data_disks: Vec<LabDisk>,
    /// The machine that the node runs on.
    pub machine: MachineKind,
    pub machine_name: &'static str,
    /// `None` if the node's state is not encrypted.
    pub unlock: Option<UnlockMethod>,
}

/// etcd's client port.
const CLIENT_PORT: u16 = 2379;

pub(crate) const SSH_PORT: u16 = 22;

impl LabNode {
    /// Returns the MAC address that the image expects, or else one derived from the node's name.
    pub(crate) fn mac(&self) -> [u8; 6] {
        self.mac.unwrap_or_else(|| self.name.mac())
    }

    pub(crate) fn network_host(&self) -> NetworkHost {
        NetworkHost {
            mac: self.mac(),
            address: self.address,
            router: self.router,
        }
    }

    /// Returns the node's addresses on its network. `gateway` is used if it has no router
    /// configured.
    pub(crate) fn guest_address(&self, gateway: IpAddr) -> GuestAddress {
        GuestAddress {
            mac: self.mac(),
            address: self.address,
            gateway: self.router.unwrap_or(gateway),
        }
    }

    /// Returns all of the node's forwards: etcd's, the ssh server's, and the requested ones.
    pub(crate) fn all_forwards(&self, has_ssh: bool) -> impl Iterator<Item = ForwardRule> {
        let ports = [
            self.is_member.then_some(CLIENT_PORT),
            has_ssh.then_some(SSH_PORT),
        ];
        let standard = ports.into_iter().flatten().map(|port| ForwardRule {
            to: SocketAddr::new(self.address, port),
            from: self.client,
            local: None,
        });
        standard.chain(self.forwards.iter().copied())
    }

    /// Takes one loopback port for each of [`Self::all_forwards`].
    pub(crate) fn allocate_ports(
        &self,
        has_ssh: bool,
        loopback: &mut impl Iterator<Item = u16>,
    ) -> NodePorts {
        let client = self.is_member.then(|| loopback.next()).flatten();
        let ssh = has_ssh.then(|| loopback.next()).flatten();
        let others = self
            .forwards
            .iter()
            .zip(loopback)
            .map(|(forward, loopback)| ForwardedPort {
                loopback,
                node: forward.to.port(),
            });
        NodePorts {
            client,
            ssh,
            others: others.collect(),
        }
    }
}

/// The configuration of a lab.
pub struct LabSpec {
    pub nodes: Vec<LabNode>,
    /// `None` if each node has its own network.
    pub subnet: Option<IpNet>,
    pub rules: NetworkRules,
    /// Whether the nodes have an ssh server.
    pub ssh: bool,
    /// The admin bundle used to query members.
    pub admin: PathBuf,
    /// Memory per node in MiB, overriding the machine's default.
    pub memory: Option<u32>,
    /// Processors per node. One is best on a busy host: a kernel that patches its own code spins
    /// until all its CPUs have stopped, and if the host does not run them simultaneously, that takes
    /// long enough for units to time out.
    pub cpus: u16,
    /// The accelerator to use, or `None` to detect it.
    pub accelerator: Option<Accelerator>,
    /// Clock value at power-on. Defaults to the host's time.
    pub clock: Option<String>,
    /// Size of each disk in bytes. `None` uses the default for the image.
    pub disk_size: Option<u64>,
    /// The directory for disks, consoles and sockets. Its path must be short: unix sockets
    /// allow 107 bytes.
    pub work: PathBuf,
}
