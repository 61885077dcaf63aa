//! The machines that `run` emulates, selected with `KIND` or `NODE=KIND`.

use clap::builder::{PossibleValue, StringValueParser, TypedValueParser};
use clap::{Arg, Command, Error};
use imgbuild_lab::{Profile, profile};
use imgbuild_recipe::resolved::Machine;
use std::ffi::OsStr;

/// A machine kind, optionally for a specific node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct MachineChoice {
    /// If `None`, applies to all nodes that have no explicit choice.
    pub(crate) node: Option<String>,
    pub(crate) machine: ImitatedMachine,
}

/// A machine that `run` can emulate.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ImitatedMachine {
    /// The fastest QEMU configuration.
    Fast,
    /// QEMU's model of the Pi, with its SD card and on-board devices. Slow.
    Board,
    /// A platform's virtual machine.
    Platform(&'static Profile),
}

impl ImitatedMachine {
    fn all() -> impl Iterator<Item = Self> {
        let platforms = profile::PROFILES.iter().map(Self::Platform);
        [Self::Fast, Self::Board].into_iter().chain(platforms)
    }

    /// Returns the name used on the command line.
    pub(crate) const fn name(self) -> &'static str {
        match self {
            Self::Fast => "fast",
            Self::Board => "board",
            Self::Platform(profile) => profile.name,
        }
    }

    /// Returns a one-line description.
    pub(super) fn description(self) -> String {
        match self {
            Self::Fast => "QEMU's fastest machine; works with every image".to_owned(),
            Self::Board => "QEMU's model of a Raspberry Pi, with its SD card; slow".to_owned(),
            Self::Platform(profile) => format!("{}: {}", profile.platform, profile.summary()),
        }
    }

    /// Whether it can boot the images for `machine`.
    pub(crate) fn can_boot(self, machine: Machine) -> bool {
        match self {
            Self::Fast => true,
            Self::Board => machine.is_raspberry_pi(),
            Self::Platform(profile) => {
                !machine.is_raspberry_pi() && profile.hardware.board.arch() == machine.arch
            }
        }
    }

    /// Returns the names of those that can boot the images for `machine`.
    pub(crate) fn names_for(machine: Machine) -> Vec<&'static str> {
        Self::all()
            .filter(|one| one.can_boot(machine))
            .map(Self::name)
            .collect()
    }

    /// Returns the name and description of every machine.
    pub(super) fn names_and_descriptions() -> impl Iterator<Item = (&'static str, String)> {
        Self::all().map(|machine| (machine.name(), machine.description()))
    }
}

/// Parses `KIND` and `NODE=KIND`.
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
            let machine = ImitatedMachine::all()
                .find(|machine| machine.name() == name)
                .ok_or_else(|| {
                    let names: Vec<&str> = ImitatedMachine::names_and_descriptions()
                        .map(|(name, _)| name)
                        .collect();
                    format!("expected one of {}", names.join(", "))
                })?;
            Ok::<_, String>(MachineChoice { node, machine })
        });
        parser.parse_ref(command, arg, value)
    }

    fn possible_values(&self) -> Option<Box<dyn Iterator<Item = PossibleValue> + '_>> {
        let named = ImitatedMachine::names_and_descriptions()
            .map(|(name, about)| PossibleValue::new(name).help(about));
        Some(Box::new(named))
    }
}
