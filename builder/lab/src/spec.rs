//! What a lab is asked to be.

use crate::accel::Accelerator;
use crate::gateway::{Forward, Host};
use crate::machine::MachineKind;
use crate::switch::{GuestAddress, NetworkRules};
use crate::unlock::Unlock;
use imgbuild_base::NodeName;
use ipnet::IpNet;
use std::net::{IpAddr, SocketAddr};
use std::path::PathBuf;

#[derive(Clone, Debug)]
pub struct LabNode {
    pub name: NodeName,
    pub is_member: bool,
    /// Its address, as the image has it.
    pub address: IpAddr,
    /// The address of its network card, when the image looks for that one.
    pub mac: Option<[u8; 6]>,
    /// The VLAN that its address is on.
    pub vlan: Option<u16>,
    pub router: Option<IpAddr>,
    /// The client that its firewall lets in, when it does not let in any of the subnet.
    pub client: Option<IpAddr>,
    /// Its image; never written to.
    pub image: PathBuf,
    /// Whether the image is made for a larger medium, as a Pi's is, and needs more space to start.
    pub needs_larger_disk: bool,
    /// The machine that it runs in.
    pub machine: MachineKind,
    pub machine_name: &'static str,
    /// `None` if its state is not encrypted.
    pub unlock: Option<Unlock>,
}

/// The port etcd serves clients on.
pub(crate) const CLIENT_PORT: u16 = 2379;

/// The port an ssh server listens on.
pub(crate) const SSH_PORT: u16 = 22;

impl LabNode {
    /// Its network card's address: the one that the image looks for, or one of its name's.
    pub(crate) fn mac(&self) -> [u8; 6] {
        self.mac.unwrap_or_else(|| self.name.mac())
    }

    pub(crate) fn host(&self) -> Host {
        Host {
            mac: self.mac(),
            address: self.address,
            router: self.router,
        }
    }

    /// The node as its network knows it, where `gateway` is who serves those without their own router.
    pub(crate) fn guest(&self, gateway: IpAddr) -> GuestAddress {
        GuestAddress {
            mac: self.mac(),
            address: self.address,
            gateway: self.router.unwrap_or(gateway),
        }
    }

    pub(crate) fn loopback_port(&self, port: u16) -> Forward {
        Forward {
            to: SocketAddr::new(self.address, port),
            from: self.client,
        }
    }
}

/// What a lab is made of.
pub struct LabSpec {
    pub nodes: Vec<LabNode>,
    pub subnet: IpNet,
    pub rules: NetworkRules,
    /// Whether the nodes have an ssh server.
    pub ssh: bool,
    /// The admin bundle, with which members are asked.
    pub admin: PathBuf,
    /// Memory of each node in MiB, when not the machine's default.
    pub memory: Option<u32>,
    /// How guests are executed, when it was decided already.
    pub accelerator: Option<Accelerator>,
    /// What the clocks say at power-on, when not the host's time.
    pub clock: Option<String>,
    /// Size of each disk in bytes, when not the default for its image.
    pub disk_size: Option<u64>,
    /// The directory for disks, consoles and sockets. Its path must be short: unix sockets
    /// allow 107 bytes.
    pub work: PathBuf,
}
