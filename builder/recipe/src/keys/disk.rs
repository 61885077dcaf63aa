//! Keys of `[[disk]]`, and a node's `disks`.

use super::file::NODES;
use super::forms::DISK_ID;
use super::suggest;
use crate::checker::{Key, LocatedPair, Optional, Required};
use crate::keys::texts::AbsolutePath;
use crate::language::{MapSection, Section, TextForm};
use crate::values::DiskId;
use imgbuild_base::HostName;

pub(crate) static DISK: Section = Section {
    name: "disk",
    doc: "A whole disk for data, with ext4. It is formatted only if it is blank, and encrypted if \
          /var is. While it is missing, nothing can write to its path.",
    overrides: None,
    own: &[&NAME.spec, &PATH.spec, &NODES.spec],
};

static DISK_NAME: TextForm = TextForm {
    what: "disk name",
    pattern: "^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$",
    example: "data",
    mend: suggest::host,
};

pub(crate) static NAME: Key<HostName, Required> = Key::required(
    "name",
    &DISK_NAME,
    "Its name. The disk's UUID is derived from the names of the cluster, the node and the disk, so a \
     new name needs a new disk.",
)
.aliases(&["label"]);

pub(crate) static PATH: Key<AbsolutePath, Required> = Key::required(
    "path",
    &TextForm {
        what: "path below /var or /srv",
        pattern: "^/(var|srv)/[A-Za-z0-9/._+@-]+$",
        example: "/srv/data",
        mend: suggest::path,
    },
    "Its mount point.",
)
.aliases(&["mount", "mountpoint", "mount_point", "where"]);

pub(crate) static SELECTORS: Key<Vec<LocatedPair<HostName, DiskId>>, Optional> = Key::optional(
    "disks",
    &MapSection {
        doc: "The serial number, WWID or device name of each `[[disk]]`, by its name.",
        names: &DISK_NAME,
        values: &DISK_ID,
    },
    "the only blank disk",
    "Selects the blank disk to format for a `[[disk]]`. After that, the node finds the disk by its UUID.",
);
