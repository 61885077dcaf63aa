//! The combination of a board and an architecture.

use crate::values::{ValueError, value_error};
use imgbuild_base::Arch;
use serde::Serialize;
use std::fmt;
use std::str::FromStr;

/// A board with one of its architectures. Each machine of a recipe has its own locked packages.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize)]
pub struct Machine {
    pub board: Board,
    pub arch: Arch,
}

impl Machine {
    /// The only machine with a BIOS and with microcode.
    pub const PC: Self = Self {
        board: Board::Vm,
        arch: Arch::Amd64,
    };

    pub fn is_raspberry_pi(self) -> bool {
        self.board == Board::RaspberryPi
    }
}

impl fmt::Display for Machine {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.board, self.arch)
    }
}

impl FromStr for Machine {
    type Err = ValueError;

    fn from_str(text: &str) -> Result<Self, ValueError> {
        let of_board = |board: Board| board.archs().iter().map(move |&arch| Self { board, arch });
        let mut all = Board::ALL.into_iter().flat_map(of_board);
        all.find(|machine| machine.to_string() == text)
            .ok_or_else(|| value_error(text, "a machine, such as raspberry-pi/arm64"))
    }
}

/// A kind of board.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, strum::IntoStaticStr,
)]
#[serde(into = "&'static str")]
#[strum(const_into_str, serialize_all = "kebab-case")]
pub enum Board {
    /// A virtual machine, PC or server with a GPT disk: amd64, arm64.
    Vm,
    /// A Raspberry Pi with an MBR card: armhf (Pi 2, 3, Zero 2 W), arm64 (Pi 3, 4, Zero 2 W,
    /// CM4).
    RaspberryPi,
}

impl Board {
    pub const ALL: [Self; 2] = [Self::Vm, Self::RaspberryPi];

    /// Returns the name used in recipes.
    pub const fn as_str(self) -> &'static str {
        self.into_str()
    }

    /// Returns the supported architectures, default first.
    pub const fn archs(self) -> &'static [Arch] {
        match self {
            Self::Vm => &[Arch::Amd64, Arch::Arm64],
            Self::RaspberryPi => &[Arch::Arm64, Arch::Armhf],
        }
    }
}

impl FromStr for Board {
    type Err = ValueError;

    fn from_str(text: &str) -> Result<Self, ValueError> {
        Self::ALL
            .into_iter()
            .find(|board| board.as_str() == text)
            .ok_or_else(|| value_error(text, "a board: expected vm or raspberry-pi"))
    }
}

impl Board {
    /// Returns a hint for an unsupported board name, including the models that it covers.
    pub fn hint_for_unsupported(text: &str) -> Option<String> {
        let letters = text.to_ascii_lowercase().replace(['-', '_', ' ', '.'], "");
        let is = |words: &[&str]| words.iter().any(|word| letters.contains(word));
        // Debian 13's Linux 6.12 has no drivers for the Pi 5's I/O chip, but the backports kernel
        // does. The Pi 1 and Pi Zero are ARMv6, which Debian's armhf does not support.
        let message = match letters.trim_end_matches('b') {
            "pi5" | "rpi5" | "raspberrypi5" | "cm5" => {
                "a Raspberry Pi 5 needs a newer kernel than the default: start with \
                 `imgbuild init --from pi5-3node`"
            }
            "pi1" | "rpi1" | "raspberrypi1" | "pi0" | "pizero" | "rpizero" | "raspberrypizero" => {
                "Debian's armhf does not support the ARMv6 CPU of a Raspberry Pi 1 or Zero; \
                 raspberry-pi is for the Pi 2, 3, 4, Zero 2 W and CM4"
            }
            _ if is(&["rpi", "raspberry", "raspi"]) || letters.starts_with("pi") => {
                "did you mean \"raspberry-pi\"?"
            }
            _ if is(&["pc", "physical", "metal", "server", "nuc"]) => {
                "PCs and servers use the board \"vm\" with the hardware \"physical\""
            }
            _ if is(&["qemu", "kvm", "virt", "vmware", "cloud", "x86", "amd64"]) => {
                "did you mean \"vm\"?"
            }
            _ => return None,
        };
        Some(message.to_owned())
    }
}

impl fmt::Display for Board {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.as_str())
    }
}
