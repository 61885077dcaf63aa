//! The machines that `run` imitates, and how they are named: `KIND`, or `NODE=KIND`.

use clap::builder::{PossibleValue, StringValueParser, TypedValueParser};
use clap::{Arg, Command, Error};
use imgbuild_base::Arch;
use imgbuild_lab::{Profile, profile};
use imgbuild_recipe::resolved::Board;
use std::ffi::OsStr;

/// A machine, and the node that it is for, if it is for one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct MachineChoice {
    /// All nodes for which no other is named, where it is none.
    pub(crate) node: Option<String>,
    /// The machine.
    pub(crate) machine: ImitatedMachine,
}

/// What `run` imitates.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ImitatedMachine {
    /// What QEMU runs fastest.
    Fast,
    /// QEMU's model of the Pi: the SD card, the board's own devices; slow.
    Board,
    /// A platform's virtual machine.
    Platform(&'static Profile),
}

impl ImitatedMachine {
    /// All that there are.
    fn all() -> impl Iterator<Item = Self> {
        let platforms = profile::PROFILES.iter().map(Self::Platform);
        [Self::Fast, Self::Board].into_iter().chain(platforms)
    }

    /// Its name.
    pub(crate) const fn name(self) -> &'static str {
        match self {
            Self::Fast => "fast",
            Self::Board => "board",
            Self::Platform(profile) => profile.name,
        }
    }

    /// What it is, in a line.
    pub(super) fn about(self) -> String {
        match self {
            Self::Fast => "what QEMU runs fastest, for every image".to_owned(),
            Self::Board => "QEMU's model of a Raspberry Pi, with its SD card; slow".to_owned(),
            Self::Platform(profile) => format!("{}: {}", profile.platform, profile.summary()),
        }
    }

    /// The names of those that start images for this board and architecture.
    pub(crate) fn fitting(board: Board, arch: Arch) -> Vec<&'static str> {
        let fits = |machine: &Self| match machine {
            Self::Fast => true,
            Self::Board => board == Board::RaspberryPi,
            Self::Platform(profile) => board == Board::Vm && profile.hardware.board.arch() == arch,
        };
        Self::all().filter(fits).map(Self::name).collect()
    }

    /// The names of all.
    pub(super) fn names() -> impl Iterator<Item = (&'static str, String)> {
        Self::all().map(|machine| (machine.name(), machine.about()))
    }
}

/// Reads `KIND` and `NODE=KIND`.
#[derive(Clone)]
pub(super) struct MachineParser;

impl TypedValueParser for MachineParser {
    type Value = MachineChoice;

    fn parse_ref(
        &self,
        command: &Command,
        arg: Option<&Arg>,
        value: &OsStr,
    ) -> Result<MachineChoice, Error> {
        let parser = StringValueParser::new().try_map(|text| {
            let (node, name) = match text.split_once('=') {
                Some((node, name)) => (Some(node.to_owned()), name),
                None => (None, text.as_str()),
            };
            let machine = ImitatedMachine::all().find(|machine| machine.name() == name);
            let machine = machine.ok_or_else(|| {
                let names: Vec<&str> = ImitatedMachine::names().map(|(name, _)| name).collect();
                format!("expected one of {}", names.join(", "))
            })?;
            Ok::<_, String>(MachineChoice { node, machine })
        });
        parser.parse_ref(command, arg, value)
    }

    fn possible_values(&self) -> Option<Box<dyn Iterator<Item = PossibleValue> + '_>> {
        let named =
            ImitatedMachine::names().map(|(name, about)| PossibleValue::new(name).help(about));
        Some(Box::new(named))
    }
}
