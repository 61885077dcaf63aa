//! Mounts, as fstab lines (fstab(5)) and mount units (systemd.mount(5)) describe them.

use crate::syntax::UnitFile;

/// Prefixes that name a local block device.
const DEVICE_PREFIXES: [&str; 6] = ["/dev/", "LABEL=", "UUID=", "PARTLABEL=", "PARTUUID=", "ID="];

/// A file system or swap space. Values that are not set are empty.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Mount {
    pub source: String,
    /// The mount point, as written.
    pub target: String,
    pub file_system: String,
    pub options: String,
}

impl Mount {
    /// Returns the entries of an fstab file that have at least a source and a target.
    pub fn list_fstab(text: &str) -> impl Iterator<Item = Self> {
        let lines = text.lines();
        let entries = lines.filter(|line| !line.trim_start().starts_with('#'));
        entries.filter_map(|line| {
            let mut fields = line.split_whitespace().map(|it| it.replace("\\040", " "));
            Some(Self {
                source: fields.next()?,
                target: fields.next()?,
                file_system: fields.next().unwrap_or_default(),
                options: fields.next().unwrap_or_default(),
            })
        })
    }

    /// Reads a mount unit or a swap unit.
    pub fn from_unit(file: &UnitFile) -> Self {
        let is_swap = file.has("Swap");
        let section = if is_swap { "Swap" } else { "Mount" };
        let read_key = |key| file.value(section, key).unwrap_or_default().to_owned();
        Self {
            source: read_key("What"),
            target: read_key("Where"),
            file_system: if is_swap {
                "swap".to_owned()
            } else {
                read_key("Type")
            },
            options: read_key("Options"),
        }
    }

    pub fn has_option(&self, option: &str) -> bool {
        self.options.split(',').any(|it| it == option)
    }

    pub fn is_swap(&self) -> bool {
        self.file_system == "swap"
    }

    pub fn is_on_block_device(&self) -> bool {
        let mut prefixes = DEVICE_PREFIXES.iter();
        prefixes.any(|prefix| self.source.starts_with(prefix))
    }
}
