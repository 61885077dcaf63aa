//! `imgbuild install`: writes a node's disk through a rescue system, and waits for the node.

use super::args::{GlobalArgs, InstallArgs};
use super::request::build_request;
use crate::failure::{PrintError, Result};
use crate::messages::Message;
use crate::messages::card::{Install, InstallDisk, InstallStage};
use crate::terminal::{Terminal, render_table};
use imgbuild_base::{ByteSize, Failure};
use imgbuild_engine::build;
use imgbuild_engine::images::node_disk::NodeDisk;
use imgbuild_engine::project::request::BuildRequest;
use imgbuild_media::install::{
    self, DiskSelection, DiskState, RemoteDisk, RemoteMachine, RescueSystem, UnverifiedHost,
    WriteConsent,
};
use imgbuild_operate::status::first_boot::{self, FirstBoot};
use imgbuild_recipe::resolved::Node;
use imgbuild_recipe::values::DiskId;
use std::time::Duration;

/// Runs `imgbuild install`.
pub(crate) fn install(terminal: &Terminal, global: &GlobalArgs, args: &InstallArgs) -> Result<()> {
    let build = args.keys.build_args(vec![args.node.clone()]);
    let build = build.with_expiry(args.expiry.policy());
    let request = build_request(terminal, global, &args.name, &build)?;
    if request
        .nodes()
        .iter()
        .any(|node| node.machine().is_raspberry_pi())
    {
        let error =
            Failure::Recipe.error("`install` is for PCs and servers, not for a Raspberry Pi");
        return Err(error.hint("write its card with `sudo imgbuild flash NAME NODE`"));
    }
    let installation = Installation {
        terminal,
        args,
        request: &request,
    };
    let system = installation.connect()?;
    match &build::node_disks(&request)?[..] {
        [image] => installation.run(system, image),
        _ => Err(Failure::Usage.error(format!("{} is not a single node", args.node))),
    }
}

struct Installation<'a> {
    terminal: &'a Terminal,
    args: &'a InstallArgs,
    request: &'a BuildRequest,
}

impl Installation<'_> {
    fn run(&self, system: RescueSystem, image: &NodeDisk<'_>) -> Result<()> {
        let (node, plan) = (image.node, image.install_plan()?);
        let machine = RemoteMachine::query(&system)?;
        machine.check_platform(node)?;
        let DiskSelection { disks, chosen } =
            DiskSelection::new(&system, &plan, self.wanted_disk(node))?;
        self.print_disks(&disks);
        let chosen = chosen?;
        let disk = &chosen.disk;
        let consent = self.consent_from_options(node, disk)?;
        self.check_hardware(&machine, image, disk)?;
        self.warn_about_other_disks(&disks, disk);

        let (written, stage) = if self.args.dry_run {
            let content = disk.describe_content();
            let text = format!(
                "would install {} on {}, which contains {content}",
                node.name, disk.name
            );
            self.terminal.print_summary(&text);
            (0, InstallStage::Checked)
        } else {
            let consent = consent.map_or_else(|| self.ask_to_erase(disk), Ok)?;
            let written = install::write(&system, &plan, &chosen, consent, &self.request.events)?;
            let size = ByteSize::bytes(written);
            self.terminal.print_summary(&match written {
                0 => format!("{} already contains the image of {}", disk.name, node.name),
                _ => format!(
                    "installed {} on {}: {size} written and verified",
                    node.name, disk.name
                ),
            });
            (written, self.boot_node(system, node)?)
        };
        self.terminal.print_json(&Message::Install(Install {
            node: node.name.to_string(),
            disk: disk.name.clone(),
            written,
            stage,
        }));
        Ok(())
    }

    fn wanted_disk<'a>(&'a self, node: &'a Node) -> Option<&'a str> {
        self.args
            .disk
            .as_deref()
            .or(node.install_disk.as_ref().map(DiskId::as_str))
    }

    /// Returns an empty answer at the end of input.
    fn ask_for_answer(&self, question: &str) -> Result<String> {
        Ok(self
            .terminal
            .ask(question)
            .map_err(PrintError::Ask)?
            .unwrap_or_default())
    }

    /// Confirms the host key first, because the image contains private keys.
    fn connect(&self) -> Result<RescueSystem> {
        let (name, expected) = (&self.args.destination, self.args.host_key.as_deref());
        let destination = UnverifiedHost::new(name, &self.args.ssh_option)?;
        let key = destination.host_key(expected)?;
        let fingerprint = &key.fingerprint;
        let source = format!(
            "your provider's, or with `ssh-keygen -lf /etc/ssh/ssh_host_{}_key.pub` on the machine's console",
            key.kind
        );
        let question = format!(
            "{name} has the host key {fingerprint}\nCompare it with {source}.\nDoes it match? [y/N] "
        );
        if expected.is_some()
            || self.terminal.can_ask()
                && matches!(self.ask_for_answer(&question)?.as_str(), "y" | "Y" | "yes")
        {
            return Ok(destination.trust(key));
        }
        let error = Failure::Verify.error(format!("the host key of {name} is not confirmed"));
        Err(error.hint(format!(
            "compare this fingerprint with {source}, then pass --host-key {fingerprint}"
        )))
    }

    fn print_disks(&self, disks: &[RemoteDisk]) {
        let message = |disk: &RemoteDisk| InstallDisk {
            name: disk.name.clone(),
            id: disk.id.clone(),
            model: disk.model.clone(),
            size: disk.size.get(),
            has_data: disk.state.has_data(),
            refusal: disk.refusal.clone(),
        };
        let row = |disk: &RemoteDisk| {
            vec![
                disk.name.clone(),
                disk.id.clone().unwrap_or_default(),
                disk.size.to_string(),
                disk.model.clone(),
                disk.refusal
                    .clone()
                    .unwrap_or_else(|| disk.describe_content()),
            ]
        };
        self.terminal
            .print_json(&Message::InstallDisks(disks.iter().map(message).collect()));
        let rows: Vec<_> = disks.iter().map(row).collect();
        self.terminal.print_result(&render_table(
            &["disk", "serial number", "size", "model", "content"],
            &rows,
        ));
    }

    /// Returns `None` if the user must be asked. `--erase` counts only for a disk that the user has
    /// identified, because device names change between boots.
    fn consent_from_options(&self, node: &Node, disk: &RemoteDisk) -> Result<Option<WriteConsent>> {
        let is_identified = self
            .wanted_disk(node)
            .is_some_and(|wanted| disk.is_identified_by(wanted));
        if self.args.erase && is_identified {
            Ok(Some(WriteConsent::Erase))
        } else if !disk.state.has_data() {
            Ok(Some(WriteConsent::BlankOnly))
        } else if self.terminal.can_ask() || self.args.dry_run {
            Ok(None)
        } else {
            let text = format!(
                "/dev/{} is not blank: it contains {}",
                disk.name,
                disk.describe_content()
            );
            let hint = format!(
                "to destroy all data on it, pass {} --erase",
                disk.select_option()
            );
            Err(Failure::Device.error(text).hint(hint))
        }
    }

    fn ask_to_erase(&self, disk: &RemoteDisk) -> Result<WriteConsent> {
        let (name, content) = (&disk.name, disk.describe_content());
        if self.ask_for_answer(&format!(
            "{name} contains {content}.\nTo destroy all data on it, type its name: "
        ))? == *name
        {
            return Ok(WriteConsent::Erase);
        }
        let error = Failure::Device.error(format!("/dev/{name} was not changed"));
        Err(error.hint("to use a different disk, pass its serial number with --disk"))
    }

    fn check_hardware(
        &self,
        machine: &RemoteMachine,
        image: &NodeDisk<'_>,
        disk: &RemoteDisk,
    ) -> Result<()> {
        let (spec, drivers) = (&self.request.project.recipe.image, image.drivers()?);
        machine.check_disk(&disk.name, spec, &drivers)?;
        let mut warnings = machine.check_network(image.node, spec, &drivers)?;
        warnings.extend(machine.warnings(spec, image.node));
        for warning in warnings {
            self.request.events.warn(warning);
        }
        Ok(())
    }

    fn warn_about_other_disks(&self, disks: &[RemoteDisk], chosen: &RemoteDisk) {
        for other in disks {
            if other.name != chosen.name
                && other.state == DiskState::Data
                && other.partitions.is_some()
            {
                self.request.events.warn(format!(
                    "if {} contains an operating system, the firmware may boot that instead of the node",
                    other.name
                ));
            }
        }
    }

    /// Reboots into the node, and follows it as far as possible.
    fn boot_node(&self, system: RescueSystem, node: &Node) -> Result<InstallStage> {
        let name = &node.name;
        let booted = |next: String| {
            (
                InstallStage::Booted,
                format!("{name} has booted\nnext: {next}"),
            )
        };
        let (stage, text) = if self.args.no_reboot {
            (
                InstallStage::Written,
                "next: reboot the machine, then run `imgbuild status NAME`".to_owned(),
            )
        } else if node.access.deploy {
            let timeout = Duration::from_secs(self.args.timeout);
            match first_boot::reboot_and_wait(self.request, node, timeout, || system.reboot())? {
                FirstBoot::Healthy => (InstallStage::Healthy, format!("{name} is healthy")),
                FirstBoot::AwaitsNodes(others) => booted(format!(
                    "install or start {}, then run `imgbuild status NAME`",
                    others.join(", ")
                )),
                FirstBoot::AwaitsReplacement => {
                    booted(format!("`imgbuild member NAME replace {name}`"))
                }
                FirstBoot::AwaitsAddition => booted(format!("`imgbuild member NAME add {name}`")),
            }
        } else {
            system.reboot()?;
            (
                InstallStage::Rebooting,
                format!("{name} is rebooting\nnext: `imgbuild status NAME`"),
            )
        };
        self.terminal.print_summary(&text);
        Ok(stage)
    }
}
