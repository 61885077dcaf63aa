//! The Raspberry Pi models that a card supports.

use super::device_trees::{PI_2, PI_2_V1_2};
use super::firmware::{is_same_file, unfiltered_lines};
use imgbuild_base::Tree;
use imgbuild_recipe::values::ConfigLine;
use std::fmt;

/// Model names, keyed by the device tree that the firmware loads for each model.
const MODELS: [(&str, &str); 9] = [
    (PI_2, "2"),
    (PI_2_V1_2, "2 v1.2"),
    ("bcm2837-rpi-3-b.dtb", "3"),
    ("bcm2711-rpi-4-b.dtb", "4"),
    ("bcm2711-rpi-400.dtb", "400"),
    ("bcm2712-rpi-5-b.dtb", "5"),
    ("bcm2712-d-rpi-5-b.dtb", "5 D0"),
    ("bcm2837-rpi-zero-2-w.dtb", "Zero 2 W"),
    ("bcm2711-rpi-cm4-io.dtb", "CM4"),
];

/// A list of supported models, displayed as `Raspberry Pi 2, 3 or Zero 2 W (not 4 or 5)`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PiBoards(Vec<&'static str>);

impl PiBoards {
    /// Returns the models supported by a card with this `config.txt` and these files, or `None` if
    /// there are none.
    pub fn from_card(config: &[u8], has_file: impl Fn(&str) -> bool) -> Option<Self> {
        let config = String::from_utf8_lossy(config);
        let lines: Vec<ConfigLine> = config.lines().flat_map(str::parse).collect();
        let setting = |key| {
            unfiltered_lines(&lines)
                .filter(|line| line.key() == key)
                .last()
                .map(ConfigLine::value)
        };
        let is_64_bit = setting("arm_64bit") == Some("1");
        let forced = setting("device_tree");
        let models: Vec<&str> = MODELS
            .into_iter()
            .filter(|(tree, _)| has_file(tree))
            .filter(|(tree, _)| forced.is_none_or(|forced| is_same_file(forced, tree)))
            // Debian's 32-bit kernel ships the Pi 4 device trees, but lacks the drivers for its
            // Ethernet and USB.
            .filter(|(tree, _)| is_64_bit || !tree.starts_with("bcm2711-"))
            .map(|(_, model)| model)
            .collect();
        let is_covered = |model: &str| {
            let whole = model.split_once(' ').map(|(whole, _)| whole);
            whole.is_some_and(|whole| models.contains(&whole))
        };
        let named: Vec<&str> = models
            .iter()
            .copied()
            .filter(|model| !is_covered(model))
            .collect();
        (!named.is_empty()).then_some(Self(named))
    }

    /// Returns the models supported by these boot files, or `None` if they are for a virtual
    /// machine.
    pub fn from_boot_files(files: &Tree) -> Option<Self> {
        Self::from_card(files.file("config.txt")?, |name| files.file(name).is_some())
    }
}

impl fmt::Display for PiBoards {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Raspberry Pi {}", join_with_or(&self.0))?;
        let excluded: Vec<&str> = ["4", "5"]
            .into_iter()
            .filter(|newer| !self.0.iter().any(|model| model.starts_with(newer)))
            .collect();
        if !excluded.is_empty() {
            write!(f, " (not {})", join_with_or(&excluded))?;
        }
        Ok(())
    }
}

fn join_with_or(models: &[&str]) -> String {
    match models {
        [first @ .., last] if !first.is_empty() => format!("{} or {last}", first.join(", ")),
        _ => models.concat(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn forced_device_tree_selects_a_single_model() {
        let named = |config: &str| {
            let config = format!("arm_64bit=1\n{config}");
            let boards = PiBoards::from_card(config.as_bytes(), |tree| tree != PI_2);
            boards.unwrap().to_string()
        };
        let line = "device_tree=bcm2712-d-rpi-5-b.dtb\n";
        assert_eq!(named(line), "Raspberry Pi 5 D0 (not 4)");
        assert_eq!(named(&format!("[pi4]\n[all]\n{line}")), named(line));
        assert_eq!(
            named(&format!("[pi5]\n{line}")),
            "Raspberry Pi 2 v1.2, 3, 4, 400, 5, Zero 2 W or CM4"
        );
    }
}
