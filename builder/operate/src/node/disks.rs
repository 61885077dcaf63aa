//! A node's data disks, as `overlays/node/disks` reports them.

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NodeDisk {
    pub name: String,
    pub path: String,
    pub state: DiskState,
    pub is_encrypted: bool,
    /// `None` unless the disk is mounted.
    pub usage: Option<DiskUsage>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DiskUsage {
    pub device: String,
    /// In bytes, like `free`.
    pub size: u64,
    pub free: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, strum::IntoStaticStr)]
#[strum(const_into_str, serialize_all = "kebab-case")]
pub enum DiskState {
    Mounted,
    /// The node has had the disk, and cannot find it.
    Missing,
    /// A new disk was formatted, and the next boot mounts it.
    Replaced,
    /// The journal of its unit has the reason.
    Failed,
    Unmounted,
}

impl DiskState {
    pub const fn as_str(self) -> &'static str {
        self.into_str()
    }
}

impl NodeDisk {
    /// Parses the words after `data-disk`.
    pub(super) fn parse_words(words: &[&str]) -> Option<Self> {
        use DiskState::{Failed, Missing, Mounted, Replaced, Unmounted};
        let [name, state, size, free, device, protection, path, ..] = *words else {
            return None;
        };
        let mut known = [Mounted, Missing, Replaced, Unmounted].into_iter();
        let state = known.find(|it| it.as_str() == state).unwrap_or(Failed);
        let usage = DiskUsage {
            device: device.to_owned(),
            size: size.parse().ok()?,
            free: free.parse().ok()?,
        };
        Some(Self {
            name: name.to_owned(),
            path: path.to_owned(),
            state,
            is_encrypted: protection == "encrypted",
            usage: (state == Mounted).then_some(usage),
        })
    }
}
