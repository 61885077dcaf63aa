//! Maps built images to the virtual machines that run them.

use super::clients::{choose_client_address, choose_client_for_port};
use crate::cli::args::{AcceleratorArg, FirmwareArg, ImitatedMachine, NetworkOptions, RunArgs};
use crate::failure::Result;
use imgbuild_base::Failure;
use imgbuild_cluster::disks::derive_test_serial;
use imgbuild_engine::built::BuildOutput;
use imgbuild_engine::project::request::BuildRequest;
use imgbuild_lab::gateway::ForwardRule;
use imgbuild_lab::switch::{NetworkRules, Reach};
use imgbuild_lab::{self as lab, Accelerator, Emulation, FirmwareKeys, Hardware};
use imgbuild_lab::{LabDisk, LabNode, LabSpec, MachineKind, UnlockMethod};
use imgbuild_pki::state_key;
use imgbuild_recipe::resolved::{
    Addressing, Board, DiskSize, Encryption, Firmware, ImageFormat, Machine, Node,
};
use imgbuild_recipe::values::{MacAddress, VlanId};
use std::net::SocketAddr;
use std::path::PathBuf;

/// Returns the lab specification for the given options.
pub(super) fn lab_spec(
    args: &RunArgs,
    request: &BuildRequest,
    built: &BuildOutput,
    work: PathBuf,
) -> Result<LabSpec> {
    let recipe = &built.recipe;
    let accelerator = match args.accelerator {
        AcceleratorArg::Auto => None,
        AcceleratorArg::Kvm => Some(Accelerator::Kvm),
        AcceleratorArg::Tcg => Some(Accelerator::Tcg),
    };
    let nodes: Vec<(&Node, PathBuf)> = built
        .images
        .iter()
        .filter(|image| image.format == ImageFormat::Img)
        .filter_map(|image| {
            let node = recipe
                .nodes
                .iter()
                .find(|node| image.belongs_to(&node.name))?;
            Some((node, image.path.clone()))
        })
        .collect();
    let mut rules = network_rules(args, request);
    if recipe.subnet.is_none() && rules.reach == Reach::Flat {
        rules.reach = Reach::Subnets;
    }
    Ok(LabSpec {
        nodes: nodes
            .into_iter()
            .map(|(node, image)| lab_node(args, request, node, image, rules.reach))
            .collect::<Result<_, _>>()?,
        rules,
        subnet: recipe.subnet,
        ssh: recipe.any_ssh(),
        admin: built.admin.clone(),
        memory: args.memory,
        cpus: args.cpus,
        accelerator,
        clock: args.clock.clone(),
        disk_size: args.disk_size.map(imgbuild_base::ByteSize::get),
        work,
    })
}

/// Returns a node's machine: the last `--machine` for that node, otherwise the last one for all
/// nodes. The latter is skipped if it fits only other nodes.
fn chosen_machine(args: &RunArgs, request: &BuildRequest, node: &Node) -> ImitatedMachine {
    let last_first = || args.machine.iter().rev();
    let own = last_first().find(|choice| choice.node.as_deref() == Some(node.name.as_str()));
    let applies =
        |choice: ImitatedMachine| applies_to(request, node, |machine| choice.can_boot(machine));
    let shared = || last_first().find(|choice| choice.node.is_none() && applies(choice.machine));
    own.or_else(shared)
        .map_or(ImitatedMachine::Fast, |choice| choice.machine)
}

/// Whether an option for all nodes applies to `node`. One that fits no node applies to each, so
/// that it is reported.
fn applies_to(request: &BuildRequest, node: &Node, fits: impl Fn(Machine) -> bool) -> bool {
    fits(node.machine()) || !request.nodes().iter().any(|other| fits(other.machine()))
}

fn machine_kind(args: &RunArgs, request: &BuildRequest, node: &Node) -> Result<MachineKind> {
    let Machine { board, arch } = node.machine();
    let machine = chosen_machine(args, request, node);
    let asked = args.firmware.filter(|asked| {
        !matches!(asked, FirmwareArg::Bios) || applies_to(request, node, |one| one == Machine::PC)
    });
    let firmware_or = |usual| match asked {
        None | Some(FirmwareArg::SecureBoot)
            if request.project.recipe.image.secure_boot.is_own() =>
        {
            lab::MachineFirmware::Uefi(FirmwareKeys::Own)
        }
        asked => asked.map_or(usual, to_firmware),
    };
    let found = match (machine, board) {
        (ImitatedMachine::Platform(profile), Board::Vm)
            if profile.hardware.board.arch() == arch =>
        {
            Some(MachineKind::Virtual(Hardware {
                firmware: firmware_or(profile.hardware.firmware),
                ..profile.hardware
            }))
        }
        (ImitatedMachine::Platform(_), _) => None,
        (ImitatedMachine::Fast | ImitatedMachine::Board, Board::Vm) => MachineKind::for_vm(
            arch,
            firmware_or(lab::MachineFirmware::Uefi(FirmwareKeys::None)),
        ),
        (ImitatedMachine::Fast, Board::RaspberryPi) => MachineKind::for_pi(arch, Emulation::Fast),
        (ImitatedMachine::Board, Board::RaspberryPi) => MachineKind::for_pi(arch, Emulation::Board),
    };
    found.ok_or_else(|| {
        let image = match board {
            Board::Vm => "virtual machine",
            Board::RaspberryPi => "Raspberry Pi",
        };
        let error = Failure::Cluster.error(format!(
            "the machine {} cannot run {}: its image is for a {image} ({arch})",
            machine.name(),
            node.name
        ));
        let fitting = ImitatedMachine::names_for(node.machine()).join(", ");
        error.hint(format!("pass --machine with one of {fitting}"))
    })
}

/// Returns the network rules of the nodes' platform. Nodes on different platforms share a plain
/// Ethernet.
fn network_rules(args: &RunArgs, request: &BuildRequest) -> NetworkRules {
    let mut all =
        request
            .nodes()
            .into_iter()
            .map(|node| match chosen_machine(args, request, node) {
                ImitatedMachine::Platform(profile) => profile.network,
                ImitatedMachine::Fast | ImitatedMachine::Board => NetworkRules::default(),
            });
    let first = all.next().unwrap_or_default();
    let rules = if all.all(|rules| rules == first) {
        first
    } else {
        NetworkRules::default()
    };
    let reach = args.network.map(|network| match network {
        NetworkOptions::Flat => Reach::Flat,
        NetworkOptions::Routed => Reach::Routed,
        NetworkOptions::Alone => Reach::Alone,
    });
    NetworkRules {
        reach: reach.unwrap_or(rules.reach),
        ..rules
    }
}

fn to_firmware(start: FirmwareArg) -> lab::MachineFirmware {
    match start {
        FirmwareArg::Uefi => lab::MachineFirmware::Uefi(FirmwareKeys::None),
        FirmwareArg::SecureBoot => lab::MachineFirmware::Uefi(FirmwareKeys::Microsoft),
        FirmwareArg::Bios => lab::MachineFirmware::Bios,
    }
}

/// Rejects configurations that cannot run, before anything is built.
pub(in crate::cli) fn check(args: &RunArgs, request: &BuildRequest) -> Result<()> {
    let nodes = request.nodes();
    let machines = args
        .machine
        .iter()
        .filter_map(|choice| Some(("--machine", choice.node.as_ref()?)));
    let forwards = args.forward.iter().map(|it| ("--forward", &it.node));
    let is_run = |name: &str| nodes.iter().any(|node| node.name.as_str() == name);
    if let Some((option, name)) = machines.chain(forwards).find(|(_, name)| !is_run(name)) {
        let error = Failure::Cluster.error(format!(
            "{option} refers to the node {name:?}, which is not among the nodes to run"
        ));
        let nodes: Vec<&str> = nodes.iter().map(|node| node.name.as_str()).collect();
        return Err(error.hint(format!("pass one of {}", nodes.join(", "))));
    }
    for node in nodes {
        let machine = machine_kind(args, request, node)?;
        let MachineKind::Virtual(hardware) = machine else {
            continue;
        };
        match hardware.firmware {
            lab::MachineFirmware::Bios if node.image.firmware != Firmware::Hybrid => {
                let text = format!("the image of {} cannot boot from a BIOS", node.name);
                return Err(Failure::Cluster.error(text).hint(
                    "set image.firmware = \"hybrid\" and lock the recipe again, or omit --firmware",
                ));
            }
            lab::MachineFirmware::Uefi(FirmwareKeys::Microsoft)
                if !request.lock.has_secure_boot(node.machine()) =>
            {
                let text = "the lock has no boot loader that Secure Boot accepts";
                return Err(Failure::Cluster
                    .error(text)
                    .hint("for a `vm`, run `imgbuild lock` again to add one; or omit --firmware"));
            }
            lab::MachineFirmware::Bios | lab::MachineFirmware::Uefi(_) => {}
        }
    }
    Ok(())
}

/// Converts a recipe node to a lab node.
fn lab_node(
    args: &RunArgs,
    request: &BuildRequest,
    node: &Node,
    image: PathBuf,
    reach: Reach,
) -> Result<LabNode> {
    let (recipe, network) = (&request.project.recipe, &node.network);
    let name = &node.name;
    if let Some(wifi) = &network.wifi
        && wifi.interface == network.interface
    {
        let text = format!("{name} uses Wi-Fi, which QEMU does not emulate");
        return Err(Failure::Cluster.error(text).hint(
            "try the recipe without [network.wifi]: only the node's layer and the packages differ",
        ));
    }
    if network.addressing == Addressing::Dhcp && node.address.is_ipv6() {
        let text = format!("{name} gets an IPv6 address from a DHCP server");
        return Err(Failure::Cluster.error(text).hint(
            "the network of `imgbuild run` provides DHCP for IPv4 only: try it with mode = \"static\"",
        ));
    }
    let router = match network.addressing {
        Addressing::Static { gateway } => gateway,
        Addressing::Dhcp => None,
    };
    let routed = router.is_some() || network.addressing == Addressing::Dhcp;
    let client = choose_client_address(recipe, node, routed).ok_or_else(|| {
        let text =
            format!("the firewall of {name} allows no client network that the node can reach");
        Failure::Cluster.error(text).hint(
            "add a network to `clients` of [firewall]; one outside the subnet needs a `gateway`",
        )
    })?;
    // A routed network always needs a router. It defaults to the subnet's first address.
    let first = || recipe.subnet?.hosts().next();
    let router = router.or_else(|| (reach == Reach::Routed).then(first)?);
    let requested = args.forward.iter().filter(|it| it.node == name.as_str());
    let forwards = requested.map(|forward| ForwardRule {
        to: SocketAddr::new(node.address, forward.port),
        from: choose_client_for_port(recipe, node, routed, forward.port).unwrap_or(client),
        local: forward.local,
    });
    let data_disks = node.system.disks.iter().map(|disk| LabDisk {
        name: disk.name.to_string(),
        serial: derive_test_serial(recipe, node, disk),
    });
    Ok(LabNode {
        name: node.name.clone(),
        is_member: node.member().is_some(),
        address: node.address,
        mac: network.first_mac().map(MacAddress::octets),
        vlan: network.vlan.map(VlanId::get),
        router,
        client,
        forwards: forwards.collect(),
        image,
        needs_larger_disk: node.machine().is_raspberry_pi() || node.image.size == DiskSize::Fit,
        data_disks: data_disks.collect(),
        machine: machine_kind(args, request, node)?,
        machine_name: chosen_machine(args, request, node).name(),
        unlock: unlock_method(request, node)?,
    })
}

fn unlock_method(request: &BuildRequest, node: &Node) -> Result<Option<UnlockMethod>> {
    Ok(match node.image.encrypt {
        Encryption::No => None,
        Encryption::Tpm2 => Some(UnlockMethod::Tpm),
        Encryption::Key => {
            let secret = request.secret().read(None, &request.events)?;
            let key = state_key(&secret, request.lock.keys().authority, &node.name);
            Some(UnlockMethod::Key(key.into()))
        }
    })
}
