//! The key of a node's encrypted state partition.

use crate::{ClusterSecret, KeptKey, KeyLabel, PrivateText};
use imgbuild_base::NodeName;
use zeroize::Zeroizing;

/// The "modhex" alphabet, whose letters are in the same position on most keyboards. A console only
/// supports the US layout.
const LETTERS: &[u8; 16] = b"cbdefghijklnrtuv";

/// Derives a 160-bit key, formatted as eight groups of five letters. This text, including the
/// dashes, is the LUKS passphrase. `authority` is the generation of the members' CA: nodes switch to the
/// key of a new secret together with its CA.
pub fn state_key(secret: &ClusterSecret, authority: u32, node: &NodeName) -> PrivateText {
    let secret = secret.source_of(&KeptKey::Authority(authority));
    let bytes = secret.expand::<40>("state", &KeyLabel::new([node.as_str()]));
    let mut text = Zeroizing::new(String::with_capacity(47));
    for (at, byte) in bytes.iter().enumerate() {
        if at > 0 && at % 5 == 0 {
            text.push('-');
        }
        text.push(LETTERS[usize::from(byte & 15)].into());
    }
    PrivateText::new(text)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Changing the derivation would lock users out of their nodes.
    #[test]
    fn key_is_stable_and_differs_between_nodes() {
        let secret = ClusterSecret::from_bytes([7; 32]);
        let key = |node: &str| state_key(&secret, 1, &node.parse().unwrap());
        assert_eq!(
            key("a").expose(),
            "dcbni-urlbb-rirkg-frfvd-tchfj-nlfre-krgrb-jhldf"
        );
        assert_ne!(key("a").expose(), key("b").expose());
    }
}
