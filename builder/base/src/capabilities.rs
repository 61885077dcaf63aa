//! File capabilities (capabilities(7), "File capabilities").

/// Flag in the attribute's first word that makes the capabilities effective on exec.
const EFFECTIVE: u32 = 1;
/// `VFS_CAP_REVISION_2`, the format without a user namespace (linux/capability.h).
const REVISION_2: u32 = 0x0200_0000;

/// Privileges granted to a program when it is executed. In each set, bit N stands for capability N.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, serde::Serialize, serde::Deserialize)]
pub struct FileCapabilities {
    pub permitted: u64,
    /// Capabilities granted only if they are also in the calling process's inheritable set.
    pub inheritable: u64,
    /// Whether the capabilities are effective immediately on exec.
    pub effective: bool,
}

impl FileCapabilities {
    /// The extended attribute that stores file capabilities.
    pub const ATTRIBUTE: &str = "security.capability";

    pub fn encode(self) -> [u8; 20] {
        let [permitted, inheritable] = [self.permitted, self.inheritable].map(u64::to_le_bytes);
        let first = REVISION_2 | if self.effective { EFFECTIVE } else { 0 };
        let mut value = [0; 20];
        value[..4].copy_from_slice(&first.to_le_bytes());
        // The low halves of both sets come before the high ones.
        value[4..8].copy_from_slice(&permitted[..4]);
        value[8..12].copy_from_slice(&inheritable[..4]);
        value[12..16].copy_from_slice(&permitted[4..]);
        value[16..].copy_from_slice(&inheritable[4..]);
        value
    }

    /// Decodes the attribute's value. Returns `None` for other revisions and lengths.
    pub fn decode(value: &[u8]) -> Option<Self> {
        let value: [u8; 20] = value.try_into().ok()?;
        let word = |at: usize| {
            let [a, b, c, d] = [value[at], value[at + 1], value[at + 2], value[at + 3]];
            u32::from_le_bytes([a, b, c, d])
        };
        let set = |low, high| u64::from(word(high)) << 32 | u64::from(word(low));
        (word(0) & !EFFECTIVE == REVISION_2).then(|| Self {
            permitted: set(4, 12),
            inheritable: set(8, 16),
            effective: word(0) & EFFECTIVE != 0,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The expected value is from `setcap
    /// cap_net_raw,cap_checkpoint_restore+ep`, as shown by `getfattr -e hex`.
    #[test]
    fn encoding_matches_setcap() {
        let capabilities = FileCapabilities {
            permitted: 1 << 13 | 1 << 40,
            inheritable: 0,
            effective: true,
        };
        let mut value = [0; 20];
        value[..4].copy_from_slice(&[1, 0, 0, 2]);
        value[5] = 0x20;
        value[13] = 1;
        assert_eq!(capabilities.encode(), value);
        assert_eq!(FileCapabilities::decode(&value), Some(capabilities));
        assert_eq!(FileCapabilities::decode(&value[1..]), None);
        value[3] = 3;
        assert_eq!(FileCapabilities::decode(&value), None);
    }
}
