//! The prompts of `imgbuild init`. The recipe loader validates each answer together with the
//! earlier ones, and the prompt repeats until the answer is valid.

use super::args::InitArgs;
use super::ssh_keys;
use crate::failure::{PrintError, Result};
use crate::terminal::Terminal;
use imgbuild_base::{AnyError, Arch, Failure, NameError, NodeName, with_causes};
use imgbuild_recipe::draft::{Draft, DraftNode, DraftWifi, Source, address, number_nodes, subnet};
use imgbuild_recipe::resolved::Board;
use imgbuild_recipe::values::{HostPath, Ssid, ValueError};
use ipnet::IpNet;
use std::net::{IpAddr, Ipv4Addr};
use std::path::{Path, PathBuf};

/// Returns the default node count. With etcd, it is the smallest that tolerates one failure.
const fn default_nodes(args: &InitArgs) -> u16 {
    if args.no_etcd { 1 } else { 3 }
}

/// The answer for "no name servers", as accepted by `--dns`.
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
    draft: Draft,
}

/// Applies an answer to the draft. On error, the message is shown and the prompt repeats.
type ApplyAnswer<'a> = &'a dyn Fn(&mut Draft, &str) -> Result<(), String>;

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
        let mut draft = placeholder(args)?;
        draft.ssh_keys = ssh_keys.concat();
        Ok(Self {
            terminal,
            args,
            prompting,
            missing: Vec::new(),
            draft,
        })
    }

    /// Prompts for the remaining values and returns the draft.
    pub(super) fn draft(mut self) -> Result<Draft> {
        let args = self.args;
        self.number(args.nodes.unwrap_or(1))?;
        self.draft.wifi = flagged_wifi(args, &self.draft)?;
        if self.prompting == Prompting::Ask {
            // Report conflicting flags now, so that they are not blamed on an answer.
            imgbuild_recipe::load(&self.draft.text(), "the new recipe")?;
        }
        self.name()?;
        self.machine()?;
        self.network()?;
        self.name_servers()?;
        self.nodes()?;
        self.wifi()?;
        self.ssh_keys()?;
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

    fn name(&mut self) -> Result<()> {
        let args = self.args;
        if args.name.is_some() {
            return Ok(());
        }
        let free = |name: &str| {
            let file = usual_file(name);
            let taken = args.out.is_none() && !args.force && file.exists();
            if taken {
                Err(format!("{} already exists", file.display()))
            } else {
                Ok(())
            }
        };
        let take: ApplyAnswer<'_> = &|draft, answer| {
            draft.name = answer.parse().map_err(text)?;
            free(answer)
        };
        self.settle("--name", "Cluster name", None, take)
    }

    fn machine(&mut self) -> Result<()> {
        let args = self.args;
        if args.board.is_none() {
            let take: ApplyAnswer<'_> = &|draft, answer| {
                draft.board = answer
                    .parse()
                    .map_err(|why| Board::instead_of(answer).unwrap_or_else(|| text(why)))?;
                draft.arch = args.arch.unwrap_or_else(|| usual_arch(draft.board));
                draft.source = source(args, draft.arch);
                Ok(())
            };
            let default = Some(Board::Vm.to_string());
            self.settle("--board", "Machines: vm or raspberry-pi", default, take)?;
        }
        let archs = self.draft.board.archs();
        if args.arch.is_none() && self.prompting == Prompting::Ask && archs.len() > 1 {
            let words: Vec<&str> = archs.iter().map(|arch| arch.debian()).collect();
            let question = format!("Architecture: {}", words.join(" or "));
            let take: ApplyAnswer<'_> = &|draft, answer| {
                draft.arch = answer.parse().map_err(text)?;
                draft.source = source(args, draft.arch);
                Ok(())
            };
            let default = Some(self.draft.arch.to_string());
            self.settle("--arch", &question, default, take)?;
        }
        Ok(())
    }

    fn network(&mut self) -> Result<()> {
        if self.args.subnet.is_some() {
            return Ok(());
        }
        let question = "Subnet, such as 192.168.1.0/24";
        self.settle("--subnet", question, None, &|draft, answer| {
            draft.subnet = subnet(answer).map_err(text)?;
            renumber(draft, 1)
        })?;
        if self.args.gateway.is_none() {
            self.ask_optional("Gateway address", &|draft, answer| {
                draft.gateway = Some(address(answer).map_err(text)?);
                renumber(draft, 1)
            })?;
        }
        Ok(())
    }

    /// Determines the name servers. The default is the gateway, since most routers also serve DNS.
    fn name_servers(&mut self) -> Result<()> {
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
                    .map(|one| address(one).map_err(text))
                    .collect::<Result<_, _>>()?,
            };
            Ok(())
        };
        self.ask("Name servers", Some(&default), take)
    }

    fn nodes(&mut self) -> Result<()> {
        if !self.args.node.is_empty() {
            return Ok(());
        }
        if self.args.nodes.is_none() {
            let take: ApplyAnswer<'_> = &|draft, answer| {
                let count = answer.parse().ok().filter(|count| (1..=99).contains(count));
                renumber(draft, count.ok_or("expected a number from 1 to 99")?)
            };
            let default = Some(default_nodes(self.args).to_string());
            self.settle("--nodes or --node", "Number of nodes", default, take)?;
        }
        if self.prompting != Prompting::Ask {
            return Ok(());
        }
        let known = |of: &dyn Fn(&DraftNode) -> String, nodes: &[DraftNode]| {
            Some(nodes.iter().map(of).collect::<Vec<_>>().join(" "))
        };
        let names = known(&|node| node.name.to_string(), &self.draft.nodes);
        self.settle("--node", "Node names", names, &|draft, answer| {
            let names = words(answer, draft.nodes.len(), "name")?;
            for (node, name) in draft.nodes.iter_mut().zip(names) {
                node.name = name.parse::<NodeName>().map_err(text)?;
            }
            Ok(())
        })?;
        let addresses = known(&|node| node.address.to_string(), &self.draft.nodes);
        self.settle("--node", "Node addresses", addresses, &|draft, answer| {
            let addresses = words(answer, draft.nodes.len(), "address")?;
            for (node, given) in draft.nodes.iter_mut().zip(addresses) {
                node.address = address(given).map_err(text)?;
            }
            Ok(())
        })
    }

    fn wifi(&mut self) -> Result<()> {
        let args = self.args;
        if args.wifi.is_some() {
            // The file is named after the cluster, so it can be determined only now.
            self.draft.wifi = flagged_wifi(args, &self.draft)?;
            return Ok(());
        }
        if self.draft.board != Board::RaspberryPi || self.prompting != Prompting::Ask {
            return Ok(());
        }
        let question = "Wi-Fi network (SSID)";
        let mut ssid: Option<Ssid> = None;
        loop {
            let answer = self.answer(&format!("{question} [none: wired]: "))?;
            if answer.is_empty() {
                break;
            }
            match answer.parse() {
                Ok(found) => {
                    ssid = Some(found);
                    break;
                }
                Err(why) => self.terminal.report(&text(why)),
            }
        }
        let Some(ssid) = ssid else {
            return Ok(());
        };
        let question = "Two-letter country code, such as DE";
        let take: ApplyAnswer<'_> = &|draft, answer| {
            draft.wifi = Some(DraftWifi {
                ssid: ssid.clone(),
                country: answer.to_ascii_uppercase().parse().map_err(text)?,
                passphrase_file: passphrase_file(args, draft).map_err(text)?,
            });
            Ok(())
        };
        self.settle("--wifi-country", question, None, take)
    }

    fn ssh_keys(&mut self) -> Result<()> {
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
    fn number(&mut self, count: u16) -> Result<()> {
        if self.args.node.is_empty() && renumber(&mut self.draft, count).is_err() {
            let subnet = self.draft.subnet;
            let error = Failure::Recipe.error(format!("{subnet} is too small for {count} nodes"));
            return Err(error.hint("pass a larger --subnet, or fewer --nodes"));
        }
        Ok(())
    }

    /// Determines a required value. If it is missing, records its flag.
    fn settle(
        &mut self,
        flag: &'static str,
        question: &str,
        default: Option<String>,
        take: ApplyAnswer<'_>,
    ) -> Result<()> {
        match (self.prompting, default) {
            (Prompting::Ask, default) => self.ask(question, default.as_deref(), take),
            (Prompting::Defaults, Some(default)) => {
                let taken = take(&mut self.draft, &default);
                // Only the default node count can conflict with the other settings.
                taken.or_else(|_| self.number(default_nodes(self.args)))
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
            Prompting::Ask => self.ask(&format!("{question} [none]"), Some(""), take),
            Prompting::Defaults | Prompting::FlagsOnly => Ok(()),
        }
    }

    /// Prompts until the answer is valid. A default of "" makes the value optional.
    fn ask(&mut self, question: &str, default: Option<&str>, take: ApplyAnswer<'_>) -> Result<()> {
        let question = match default {
            Some("") | None => format!("{question}: "),
            Some(default) => format!("{question} [{default}]: "),
        };
        loop {
            let answer = self.answer(&question)?;
            let answer = match (answer.as_str(), default) {
                ("", Some("")) => return Ok(()),
                ("", Some(default)) => default,
                ("", None) => continue,
                (answer, _) => answer,
            };
            let mut with = self.draft.clone();
            match take(&mut with, answer).and_then(|()| fits(&with)) {
                Ok(()) => {
                    self.draft = with;
                    return Ok(());
                }
                Err(why) => self.terminal.report(&format!("  {why}")),
            }
        }
    }

    fn answer(&self, question: &str) -> Result<String> {
        let answer = self.terminal.ask(question).map_err(PrintError::Ask)?;
        answer.ok_or_else(answers_ended)
    }
}

fn answers_ended() -> AnyError {
    Failure::Other.error("the input ended before all questions were answered")
}

/// Returns the default path of the recipe.
pub(super) fn usual_file(name: &str) -> PathBuf {
    Path::new("recipes").join(format!("{name}.toml"))
}

/// Builds a draft from the flags, with compatible placeholders for the rest, so that it can be
/// validated before it is complete.
fn placeholder(args: &InitArgs) -> Result<Draft> {
    let goes = |board: &Board| {
        let arch = args.arch.is_none_or(|arch| board.archs().contains(&arch));
        arch && (args.wifi.is_none() || *board == Board::RaspberryPi)
    };
    let board = args
        .board
        .or(Board::ALL.into_iter().find(goes))
        .unwrap_or(Board::Vm);
    let arch = args.arch.unwrap_or_else(|| usual_arch(board));
    let known = args
        .gateway
        .or(args.node.first().map(|node| node.address))
        .unwrap_or(IpAddr::V4(Ipv4Addr::new(192, 0, 2, 1)));
    let length = if known.is_ipv4() { 24 } else { 64 };
    let subnet = match args.subnet {
        Some(subnet) => subnet,
        None => IpNet::new(known, length)
            .map_err(|_| answers_ended())?
            .trunc(),
    };
    let name = match &args.name {
        Some(name) => name.clone(),
        None => "new"
            .parse()
            .map_err(|error: NameError| Failure::Other.error(with_causes(&error)))?,
    };
    Ok(Draft {
        name,
        board,
        arch,
        source: source(args, arch),
        subnet,
        gateway: args.gateway,
        dns: args.dns.iter().filter_map(|one| one.address()).collect(),
        wifi: None,
        ssh_keys: Vec::new(),
        nodes: args.node.clone(),
    })
}

/// Returns the etcd source, or `None` with `--no-etcd`.
fn source(args: &InitArgs, arch: Arch) -> Option<Source> {
    let source = || args.source.unwrap_or_else(|| Source::usual(arch));
    (!args.no_etcd).then(source)
}

/// Returns the Wi-Fi settings given by flags.
fn flagged_wifi(args: &InitArgs, draft: &Draft) -> Result<Option<DraftWifi>> {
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

fn passphrase_file(args: &InitArgs, draft: &Draft) -> Result<HostPath, ValueError> {
    match &args.wifi_passphrase_file {
        Some(file) => Ok(file.clone()),
        None => format!("{}.passphrase", draft.name).parse(),
    }
}

/// Returns a board's default architecture.
fn usual_arch(board: Board) -> Arch {
    board.archs().first().copied().unwrap_or(Arch::Amd64)
}

/// Replaces the draft's nodes with `count` nodes that have default names and addresses.
fn renumber(draft: &mut Draft, count: u16) -> Result<(), String> {
    let name = match draft.source {
        Some(_) => "etcd",
        None => "node",
    };
    let nodes = number_nodes(name, draft.subnet, draft.gateway, count);
    draft.nodes = nodes.ok_or_else(|| {
        let nodes = imgbuild_base::counted(count, "node");
        format!("{} is too small for {nodes}", draft.subnet)
    })?;
    Ok(())
}

/// Validates a draft with the recipe loader.
fn fits(draft: &Draft) -> Result<(), String> {
    let errors = match imgbuild_recipe::load(&draft.text(), "the new recipe") {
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
fn words<'a>(answer: &'a str, count: usize, what: &str) -> Result<Vec<&'a str>, String> {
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

fn text(why: impl ToString) -> String {
    why.to_string()
}
