//! The prompts of `imgbuild init`. The recipe loader validates each answer together with the
//! earlier ones, and the prompt repeats until the answer is valid.

use super::args::InitArgs;
use super::init_draft::{
    default_arch, draft_from_flags, etcd_source, parse_hypervisor, parse_machine_kind,
    parse_pi_model, passphrase_file, renumber_nodes, widen_subnet, wifi_from_flags,
};
use super::ssh_keys;
use crate::failure::{PrintError, Result};
use crate::terminal::Terminal;
use imgbuild_base::{AnyError, Failure, NodeName};
use imgbuild_recipe::draft::{DraftNode, DraftWifi, RecipeDraft, parse_address, parse_subnet};
use imgbuild_recipe::resolved::Board;
use imgbuild_recipe::values::Ssid;
use std::path::{Path, PathBuf};

/// Returns the default node count. With etcd, it is the smallest that tolerates one failure.
const fn default_nodes(args: &InitArgs) -> u16 {
    if args.no_etcd { 1 } else { 3 }
}

/// The answer that leaves out an optional value.
const NONE: &str = "none";

/// The handling of a value that no flag provides.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Prompting {
    /// Prompt for it on the terminal.
    Ask,
    /// Use the default if there is one (`--yes`).
    Defaults,
    /// Fail, because there is no terminal.
    FlagsOnly,
}

/// Determines each value in turn from a flag, a prompt or a default.
pub(super) struct Interview<'a> {
    terminal: &'a Terminal,
    args: &'a InitArgs,
    prompting: Prompting,
    /// Required flags that were not passed.
    missing: Vec<&'static str>,
    draft: RecipeDraft,
}

/// Applies an answer to the draft. On error, the message is shown and the prompt repeats.
type ApplyAnswer<'a> = &'a dyn Fn(&mut RecipeDraft, &str) -> Result<(), String>;

impl<'a> Interview<'a> {
    /// Starts from the values given by flags.
    pub(super) fn new(terminal: &'a Terminal, args: &'a InitArgs) -> Result<Self> {
        let prompting = match (args.yes, terminal.can_ask()) {
            (true, _) => Prompting::Defaults,
            (false, true) => Prompting::Ask,
            (false, false) => Prompting::FlagsOnly,
        };
        let ssh_keys: Vec<Vec<_>> = args
            .ssh_key
            .iter()
            .map(|file| ssh_keys::read(file))
            .collect::<Result<_>>()?;
        let mut draft = draft_from_flags(args)?;
        draft.ssh_keys = ssh_keys.concat();
        Ok(Self {
            terminal,
            args,
            prompting,
            missing: Vec::new(),
            draft,
        })
    }

    /// Starts from the members of a running cluster in `args.node`. The answers that are missing without a
    /// terminal are assumed, because its owner gets a list to check.
    pub(super) fn for_cluster(terminal: &'a Terminal, args: &'a InitArgs) -> Result<Self> {
        let mut interview = Self::new(terminal, args)?;
        if interview.prompting == Prompting::FlagsOnly {
            interview.prompting = Prompting::Defaults;
        }
        if args.subnet.is_none() {
            interview.draft.subnet = interview
                .draft
                .subnet
                .map(|subnet| widen_subnet(subnet, &args.node));
        }
        Ok(interview)
    }

    /// Returns the file with the key of a running cluster's CA, if the owner names it.
    pub(super) fn ask_ca_key(&self) -> Result<Option<PathBuf>> {
        if self.args.cluster.ca_key.is_some() || self.prompting != Prompting::Ask {
            return Ok(self.args.cluster.ca_key.clone());
        }
        loop {
            match &*self.read_answer("File with the CA's private key [none]: ")? {
                "" | NONE => return Ok(None),
                file if Path::new(file).is_file() => return Ok(Some(file.into())),
                file => self
                    .terminal
                    .print_rejection(&format!("  {file} is not a file")),
            }
        }
    }

    /// Prompts for the remaining values and returns the draft.
    pub(super) fn complete_draft(mut self) -> Result<RecipeDraft> {
        let args = self.args;
        self.generate_nodes(args.nodes.unwrap_or(1))?;
        self.draft.wifi = wifi_from_flags(args, &self.draft)?;
        if self.prompting == Prompting::Ask {
            // Report conflicting flags now, so that they are not blamed on an answer.
            imgbuild_recipe::load(&self.draft.render(), "the new recipe")?;
        }
        self.ask_name()?;
        self.ask_machine()?;
        self.ask_hypervisor()?;
        self.ask_network()?;
        self.ask_name_servers()?;
        self.ask_nodes()?;
        self.ask_wifi()?;
        self.ask_ssh_keys()?;
        if !self.missing.is_empty() {
            let error = Failure::Usage.error(format!(
                "not a terminal, and required options are missing: {}",
                self.missing.join(", ")
            ));
            return Err(error.hint(match self.prompting {
                Prompting::FlagsOnly => format!(
                    "pass them; with --yes, --board defaults to {} and --nodes to {}",
                    Board::Vm,
                    default_nodes(self.args)
                ),
                Prompting::Ask | Prompting::Defaults => "these have no default".to_owned(),
            }));
        }
        Ok(self.draft)
    }

    fn ask_name(&mut self) -> Result<()> {
        let args = self.args;
        if args.name.is_some() {
            return Ok(());
        }
        let free = |name: &str| {
            let file = default_file(name);
            let taken = args.out.is_none() && !args.force && file.exists();
            if taken {
                Err(format!("{} already exists", file.display()))
            } else {
                Ok(())
            }
        };
        let take: ApplyAnswer<'_> = &|draft, answer| {
            draft.name = answer.parse().map_err(error_text)?;
            free(answer)
        };
        self.resolve_required("--name", "Cluster name", None, take)
    }

    fn ask_machine(&mut self) -> Result<()> {
        let args = self.args;
        if args.board.is_none() && args.hardware.is_none() && args.format.is_none() {
            let take: ApplyAnswer<'_> = &|draft, answer| {
                (draft.board, draft.hardware) = parse_machine_kind(answer)?;
                draft.arch = args.arch.unwrap_or_else(|| default_arch(draft.board));
                draft.source = etcd_source(args, draft.arch);
                Ok(())
            };
            let default = Some(Board::Vm.to_string());
            let question = "Machines: vm, physical (PCs and servers) or raspberry-pi";
            self.resolve_required("--board", question, default, take)?;
        }
        let archs = self.draft.board.archs();
        let is_open = args.arch.is_none() && self.prompting == Prompting::Ask;
        if is_open && self.draft.board == Board::RaspberryPi {
            let take: ApplyAnswer<'_> = &|draft, answer| {
                (draft.arch, draft.kernel) = parse_pi_model(answer)?;
                draft.source = etcd_source(args, draft.arch);
                Ok(())
            };
            let question = "Raspberry Pi model: 2, 3, 4, 400, 5, cm4 or zero2";
            self.ask_until_valid(question, Some("4"), take)?;
        } else if is_open && archs.len() > 1 {
            let words: Vec<&str> = archs.iter().map(|arch| arch.debian()).collect();
            let question = format!("Architecture: {}", words.join(" or "));
            let take: ApplyAnswer<'_> = &|draft, answer| {
                draft.arch = answer.parse().map_err(error_text)?;
                draft.source = etcd_source(args, draft.arch);
                Ok(())
            };
            let default = Some(self.draft.arch.to_string());
            self.resolve_required("--arch", &question, default, take)?;
        }
        Ok(())
    }

    fn ask_hypervisor(&mut self) -> Result<()> {
        let is_virtual = self.draft.board == Board::Vm && !self.draft.hardware.is_physical();
        if !is_virtual || self.args.format.is_some() || self.prompting != Prompting::Ask {
            return Ok(());
        }
        let question = "Hypervisor: proxmox, libvirt, utm, vmware, virtualbox, hyper-v or other";
        self.ask_until_valid(question, Some("proxmox"), &|draft, answer| {
            parse_hypervisor(answer).map(|format| draft.format = format)
        })
    }

    fn ask_network(&mut self) -> Result<()> {
        let args = self.args;
        let move_nodes = |draft: &mut RecipeDraft| match args.node[..] {
            [] => renumber_nodes(draft, args.nodes.unwrap_or(1)),
            _ => Ok(()),
        };
        if args.subnet.is_none() && self.draft.subnet.is_some() {
            let question = "Subnet, such as 192.168.1.0/24, or none if each node has its own";
            let guess = (args.cluster.from_cluster.as_ref())
                .and(self.draft.subnet.map(|subnet| subnet.to_string()));
            self.resolve_required("--subnet", question, guess, &|draft, answer| {
                draft.subnet = (answer != NONE)
                    .then(|| parse_subnet(answer))
                    .transpose()
                    .map_err(error_text)?;
                move_nodes(draft)
            })?;
        }
        let is_open = args.gateway.is_none() && self.prompting != Prompting::FlagsOnly;
        let Some(subnet) = self.draft.subnet.filter(|_| is_open) else {
            return Ok(());
        };
        let first = subnet.hosts().find(|host| *host != subnet.network());
        if self.prompting == Prompting::Defaults {
            let mut guessed = self.draft.clone();
            guessed.gateway = first;
            // The nodes may need that address themselves.
            let is_possible = move_nodes(&mut guessed).is_ok() && validate_draft(&guessed).is_ok();
            if let Some(first) = first.filter(|_| is_possible && args.subnet.is_some()) {
                self.draft = guessed;
                self.terminal.events().note(format!(
                    "assuming the gateway {first}; to change it, pass --gateway ADDRESS or --gateway none"
                ));
            }
            return Ok(());
        }
        let default = first.map_or_else(|| NONE.to_owned(), |first| first.to_string());
        self.ask_until_valid(
            "Gateway address, or none",
            Some(&default),
            &|draft, answer| {
                draft.gateway = (answer != NONE)
                    .then(|| parse_address(answer))
                    .transpose()
                    .map_err(error_text)?;
                move_nodes(draft)
            },
        )
    }

    /// Determines the name servers. The default is the gateway, since most routers also serve DNS.
    fn ask_name_servers(&mut self) -> Result<()> {
        if !self.args.dns.is_empty() {
            return Ok(());
        }
        let gateway = self.draft.gateway;
        if self.prompting != Prompting::Ask {
            self.draft.dns.extend(gateway);
            return Ok(());
        }
        let default = gateway.map_or_else(|| NONE.to_owned(), |gateway| gateway.to_string());
        let take: ApplyAnswer<'_> = &|draft, answer| {
            let all = answer.split([' ', ',']).filter(|one| !one.is_empty());
            draft.dns = match answer {
                NONE => Vec::new(),
                _ => all
                    .map(|one| parse_address(one).map_err(error_text))
                    .collect::<Result<_, _>>()?,
            };
            Ok(())
        };
        self.ask_until_valid("Name servers", Some(&default), take)
    }

    fn ask_nodes(&mut self) -> Result<()> {
        if !self.args.node.is_empty() {
            return Ok(());
        }
        if self.args.nodes.is_none() {
            let take: ApplyAnswer<'_> = &|draft, answer| {
                let count = answer.parse().ok().filter(|count| (1..=99).contains(count));
                renumber_nodes(draft, count.ok_or("expected a number from 1 to 99")?)
            };
            let default = Some(default_nodes(self.args).to_string());
            self.resolve_required("--nodes or --node", "Number of nodes", default, take)?;
        }
        if self.prompting != Prompting::Ask {
            return Ok(());
        }
        let known = |of: &dyn Fn(&DraftNode) -> String, nodes: &[DraftNode]| {
            Some(nodes.iter().map(of).collect::<Vec<_>>().join(" "))
        };
        let names = known(&|node| node.name.to_string(), &self.draft.nodes);
        self.resolve_required("--node", "Node names", names, &|draft, answer| {
            let names = split_answer(answer, draft.nodes.len(), "name")?;
            for (node, name) in draft.nodes.iter_mut().zip(names) {
                node.name = name.parse::<NodeName>().map_err(error_text)?;
            }
            Ok(())
        })?;
        let (question, addresses) = match self.draft.subnet {
            Some(_) => (
                "Node addresses",
                known(&|node| node.address.to_string(), &self.draft.nodes),
            ),
            None => (
                "Node addresses with gateways, such as 203.0.113.5/26@203.0.113.1",
                None,
            ),
        };
        self.resolve_required("--node", question, addresses, &|draft, answer| {
            let addresses = split_answer(answer, draft.nodes.len(), "address")?;
            for (node, given) in draft.nodes.iter_mut().zip(addresses) {
                *node = DraftNode::with_address(node.name.clone(), given).map_err(error_text)?;
            }
            Ok(())
        })
    }

    fn ask_wifi(&mut self) -> Result<()> {
        let args = self.args;
        if args.wifi.is_some() {
            // The file is named after the cluster, so it can be determined only now.
            self.draft.wifi = wifi_from_flags(args, &self.draft)?;
            return Ok(());
        }
        if self.draft.board != Board::RaspberryPi || self.prompting != Prompting::Ask {
            return Ok(());
        }
        let question = "Wi-Fi network (SSID)";
        let mut ssid: Option<Ssid> = None;
        loop {
            let answer = self.read_answer(&format!("{question} [none: wired]: "))?;
            if answer.is_empty() || answer == NONE {
                break;
            }
            match answer.parse() {
                Ok(found) => {
                    ssid = Some(found);
                    break;
                }
                Err(why) => self.terminal.print_rejection(&error_text(why)),
            }
        }
        let Some(ssid) = ssid else {
            return Ok(());
        };
        let question = "Two-letter country code, such as DE";
        let take: ApplyAnswer<'_> = &|draft, answer| {
            draft.wifi = Some(DraftWifi {
                ssid: ssid.clone(),
                country: answer.to_ascii_uppercase().parse().map_err(error_text)?,
                passphrase_file: passphrase_file(args, draft).map_err(error_text)?,
            });
            Ok(())
        };
        self.resolve_required("--wifi-country", question, None, take)
    }

    fn ask_ssh_keys(&mut self) -> Result<()> {
        if !self.args.ssh_key.is_empty() {
            return Ok(());
        }
        let question = "Public ssh key file for root logins, such as ~/.ssh/id_ed25519.pub";
        self.ask_optional(question, &|draft, answer| {
            draft.ssh_keys = ssh_keys::read(Path::new(answer)).map_err(|why| format!("{why:#}"))?;
            Ok(())
        })
    }

    /// Generates `count` nodes, unless flags list them.
    fn generate_nodes(&mut self, count: u16) -> Result<()> {
        if self.args.node.is_empty()
            && renumber_nodes(&mut self.draft, count).is_err()
            && let Some(subnet) = self.draft.subnet
        {
            let error = Failure::Recipe.error(format!("{subnet} is too small for {count} nodes"));
            return Err(error.hint("pass a larger --subnet, or fewer --nodes"));
        }
        Ok(())
    }

    /// Determines a required value. If it is missing, records its flag.
    fn resolve_required(
        &mut self,
        flag: &'static str,
        question: &str,
        default: Option<String>,
        take: ApplyAnswer<'_>,
    ) -> Result<()> {
        match (self.prompting, default) {
            (Prompting::Ask, default) => self.ask_until_valid(question, default.as_deref(), take),
            (Prompting::Defaults, Some(default)) => {
                let taken = take(&mut self.draft, &default);
                // Only the default node count can conflict with the other settings.
                taken.or_else(|_| self.generate_nodes(default_nodes(self.args)))
            }
            (Prompting::Defaults | Prompting::FlagsOnly, _) => {
                self.missing.push(flag);
                Ok(())
            }
        }
    }

    /// Prompts for an optional value. An empty answer skips it.
    fn ask_optional(&mut self, question: &str, take: ApplyAnswer<'_>) -> Result<()> {
        match self.prompting {
            Prompting::Ask => self.ask_until_valid(&format!("{question} [none]"), Some(""), take),
            Prompting::Defaults | Prompting::FlagsOnly => Ok(()),
        }
    }

    /// Prompts until the answer is valid. A default of "" makes the value optional.
    fn ask_until_valid(
        &mut self,
        question: &str,
        default: Option<&str>,
        take: ApplyAnswer<'_>,
    ) -> Result<()> {
        let question = match default {
            Some("") | None => format!("{question}: "),
            Some(default) => format!("{question} [{default}]: "),
        };
        loop {
            let answer = self.read_answer(&question)?;
            let answer = match (answer.as_str(), default) {
                ("" | NONE, Some("")) => return Ok(()),
                ("", Some(default)) => default,
                ("", None) => continue,
                (answer, _) => answer,
            };
            let mut with = self.draft.clone();
            match take(&mut with, answer).and_then(|()| validate_draft(&with)) {
                Ok(()) => {
                    self.draft = with;
                    return Ok(());
                }
                Err(why) => self.terminal.print_rejection(&format!("  {why}")),
            }
        }
    }

    fn read_answer(&self, question: &str) -> Result<String> {
        let answer = self.terminal.ask(question).map_err(PrintError::Ask)?;
        answer.ok_or_else(end_of_input_error)
    }
}

fn end_of_input_error() -> AnyError {
    Failure::Other.error("the input ended before all questions were answered")
}

/// Returns the default path of the recipe.
pub(super) fn default_file(name: &str) -> PathBuf {
    Path::new("recipes").join(format!("{name}.toml"))
}

/// Validates a draft with the recipe loader.
fn validate_draft(draft: &RecipeDraft) -> Result<(), String> {
    let errors = match imgbuild_recipe::load(&draft.render(), "the new recipe") {
        Ok(_) => return Ok(()),
        Err(errors) => errors,
    };
    let message = errors.mistakes().iter().map(|mistake| match &mistake.help {
        Some(help) => format!("{}; {help}", mistake.message),
        None => mistake.message.clone(),
    });
    Err(message.collect::<Vec<_>>().join("\n  "))
}

/// Splits an answer into exactly `count` words, one for each node.
fn split_answer<'a>(answer: &'a str, count: usize, what: &str) -> Result<Vec<&'a str>, String> {
    let words: Vec<&str> = answer
        .split([' ', ','])
        .filter(|word| !word.is_empty())
        .collect();
    if words.len() == count {
        Ok(words)
    } else {
        Err(format!(
            "expected {count} values separated by spaces, one {what} for each node"
        ))
    }
}

fn error_text(why: impl ToString) -> String {
    why.to_string()
}
