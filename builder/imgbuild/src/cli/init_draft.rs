//! Fills the draft of `imgbuild init` with flags, defaults and placeholders.

use super::args::{AddressOrNone, InitArgs};
use crate::failure::Result;
use imgbuild_base::{Arch, Failure, NameError, with_causes};
use imgbuild_recipe::draft::{
    DraftKernel, DraftNode, DraftWifi, RecipeDraft, Source, number_nodes,
};
use imgbuild_recipe::resolved::{Board, Hardware, ImageFormat};
use imgbuild_recipe::values::{HostPath, ValueError};
use ipnet::IpNet;
use std::net::{IpAddr, Ipv4Addr};

/// Stands in for addresses that are not known yet (RFC 5737).
const PLACEHOLDER: IpAddr = IpAddr::V4(Ipv4Addr::new(192, 0, 2, 1));

/// Builds a draft from the flags, with compatible placeholders for the rest, so that it can be
/// validated before it is complete.
pub(super) fn draft_from_flags(args: &InitArgs) -> Result<RecipeDraft> {
    let goes = |board: &Board| {
        let arch = args.arch.is_none_or(|arch| board.archs().contains(&arch));
        arch && (args.wifi.is_none() || *board == Board::RaspberryPi)
    };
    let board = args
        .board
        .or(args.format.map(|_| Board::Vm))
        .or(Board::ALL.into_iter().find(goes))
        .unwrap_or(Board::Vm);
    let arch = args.arch.unwrap_or_else(|| default_arch(board));
    let gateway = args.gateway.and_then(AddressOrNone::address);
    let known = gateway
        .or(args.node.first().map(|node| node.address))
        .unwrap_or(PLACEHOLDER);
    let subnet = match args.subnet {
        Some(subnet) => Some(subnet),
        None if args.node.iter().any(|node| node.gateway.is_some()) => None,
        None => default_network(known),
    };
    let name = match &args.name {
        Some(name) => name.clone(),
        None => "new"
            .parse()
            .map_err(|error: NameError| Failure::Other.error(with_causes(&error)))?,
    };
    Ok(RecipeDraft {
        name,
        board,
        arch,
        kernel: DraftKernel::Stable,
        hardware: args.hardware.unwrap_or(Hardware::Virtual),
        format: args.format,
        source: etcd_source(args, arch),
        subnet,
        gateway,
        dns: args.dns.iter().filter_map(|one| one.address()).collect(),
        wifi: None,
        ssh_keys: Vec::new(),
        nodes: args.node.clone(),
        takeover: None,
    })
}

/// Returns the network of the usual size around an address.
fn default_network(address: IpAddr) -> Option<IpNet> {
    let length = if address.is_ipv4() { 24 } else { 64 };
    Some(IpNet::new(address, length).ok()?.trunc())
}

/// Returns the smallest network around `subnet` that has all nodes.
pub(super) fn widen_subnet(subnet: IpNet, nodes: &[DraftNode]) -> IpNet {
    let mut wider = std::iter::successors(Some(subnet), IpNet::supernet);
    let found = wider.find(|wide| nodes.iter().all(|node| wide.contains(&node.address)));
    found.unwrap_or(subnet)
}

pub(super) fn parse_machine_kind(answer: &str) -> Result<(Board, Hardware), String> {
    if matches!(answer, "physical" | "pc" | "server") {
        return Ok((Board::Vm, Hardware::Physical));
    }
    let board = answer.parse().map_err(|_| {
        Board::hint_for_unsupported(answer)
            .unwrap_or_else(|| "expected vm, physical or raspberry-pi".to_owned())
    })?;
    Ok((board, Hardware::Virtual))
}

pub(super) fn parse_hypervisor(answer: &str) -> Result<Option<ImageFormat>, String> {
    match answer.to_ascii_lowercase().as_str() {
        "proxmox" | "libvirt" | "qemu" | "kvm" | "utm" => Ok(Some(ImageFormat::Qcow2)),
        "vmware" | "virtualbox" => Ok(Some(ImageFormat::Ova)),
        "hyper-v" | "hyperv" => Ok(Some(ImageFormat::Vhdx)),
        "other" => Ok(None),
        _ => Err("expected one of these names; other gives raw images".to_owned()),
    }
}

/// Returns the architecture and kernel that a Raspberry Pi needs. An architecture is accepted too.
pub(super) fn parse_pi_model(answer: &str) -> Result<(Arch, DraftKernel), String> {
    let word = answer.to_ascii_lowercase().replace([' ', '-'], "");
    let model = word
        .trim_start_matches("raspberry")
        .trim_start_matches("pi");
    match model.trim_end_matches(['+', 'b', 'w']) {
        "2" | "armhf" => Ok((Arch::Armhf, DraftKernel::Stable)),
        "3" | "4" | "400" | "cm4" | "zero2" | "arm64" => Ok((Arch::Arm64, DraftKernel::Stable)),
        "5" => Ok((Arch::Arm64, DraftKernel::Backports)),
        _ => Err("expected 2, 3, 4, 400, 5, cm4 or zero2; other models are not supported".into()),
    }
}

/// Returns the etcd source, or `None` with `--no-etcd`.
pub(super) fn etcd_source(args: &InitArgs, arch: Arch) -> Option<Source> {
    let source = || args.source.unwrap_or_else(|| Source::default_for(arch));
    (!args.no_etcd).then(source)
}

/// Returns the Wi-Fi settings given by flags.
pub(super) fn wifi_from_flags(args: &InitArgs, draft: &RecipeDraft) -> Result<Option<DraftWifi>> {
    let Some((ssid, country)) = args.wifi.clone().zip(args.wifi_country) else {
        return Ok(None);
    };
    Ok(Some(DraftWifi {
        ssid,
        country,
        passphrase_file: passphrase_file(args, draft)
            .map_err(|error| Failure::Other.error(with_causes(&error)))?,
    }))
}

pub(super) fn passphrase_file(
    args: &InitArgs,
    draft: &RecipeDraft,
) -> Result<HostPath, ValueError> {
    match &args.wifi_passphrase_file {
        Some(file) => Ok(file.clone()),
        None => format!("{}.passphrase", draft.name).parse(),
    }
}

/// Returns a board's default architecture.
pub(super) fn default_arch(board: Board) -> Arch {
    board.archs().first().copied().unwrap_or(Arch::Amd64)
}

/// Replaces the draft's nodes with `count` nodes that have default names and addresses.
pub(super) fn renumber_nodes(draft: &mut RecipeDraft, count: u16) -> Result<(), String> {
    let name = match draft.source {
        Some(_) => "etcd",
        None => "node",
    };
    // Without a subnet, the addresses and gateways are placeholders until they are asked for.
    let own_gateway = draft.subnet.is_none().then_some(PLACEHOLDER);
    let subnet = draft
        .subnet
        .or(default_network(PLACEHOLDER))
        .unwrap_or_default();
    let nodes = number_nodes(name, subnet, draft.gateway, count);
    draft.nodes = nodes.ok_or_else(|| {
        let nodes = imgbuild_base::counted(count, "node");
        format!("{subnet} is too small for {nodes}")
    })?;
    for node in &mut draft.nodes {
        node.gateway = own_gateway;
    }
    Ok(())
}
