//! Wi-Fi: wpa_supplicant's configuration (wpa_supplicant.conf(5)) and unit.

use crate::ComposeNodeError;
use crate::layer::{LayerTree, Owner};
use crate::template::{Template, overlay};
use hmac::{Hmac, KeyInit, Mac};
use imgbuild_recipe::resolved::{Node, PassphraseSource, Wifi, WifiSecurity};
use imgbuild_recipe::values::Ssid;
use minijinja::context;
use sha1::Sha1;
use std::collections::BTreeMap;
use zeroize::Zeroizing;

const CONFIGURATION: Template = overlay!("node/wpa_supplicant.conf");
const OVERRIDE: &str = include_str!("../../../../overlays/node/wpa_supplicant.override.conf");

/// The passphrase of a wireless network: 8 to 63 printable ASCII characters (IEEE 802.11 J.4). It
/// is zeroed on drop and redacted in `Debug` output.
#[derive(Clone)]
pub struct Passphrase(Zeroizing<String>);

/// The passphrases of a recipe's wireless networks, keyed by their source.
pub type Passphrases = BTreeMap<PassphraseSource, Passphrase>;

/// An invalid passphrase. The error never includes the text.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum PassphraseError {
    #[error("it has {0} characters: expected 8 to 63")]
    Length(usize),
    #[error("character {0} is not printable ASCII, as required for passphrases")]
    Character(usize),
}

impl Passphrase {
    /// Parses a passphrase, ignoring trailing line breaks.
    pub fn new(text: &str) -> Result<Self, PassphraseError> {
        let text = text.trim_end_matches(['\r', '\n']);
        let plain = |letter: char| matches!(letter, ' '..='~');
        if let Some(at) = text.chars().position(|letter| !plain(letter)) {
            return Err(PassphraseError::Character(at + 1));
        }
        match text.len() {
            8..=63 => Ok(Self(Zeroizing::new(text.to_owned()))),
            length => Err(PassphraseError::Length(length)),
        }
    }

    /// Derives the WPA2 key for `ssid`, in hex, using PBKDF2 with HMAC-SHA1 and 4096 rounds (IEEE
    /// 802.11 J.4, RFC 8018 5.2). The key is only valid for that network.
    pub fn network_key(&self, ssid: &Ssid) -> Zeroizing<String> {
        let mut key = Zeroizing::new(String::new());
        // 256 bits take one SHA-1 block and part of a second.
        for block in [1_u8, 2] {
            key.push_str(&Zeroizing::new(hex::encode(self.pbkdf2_block(ssid, block))));
        }
        key.truncate(64);
        key
    }

    fn pbkdf2_block(&self, ssid: &Ssid, number: u8) -> [u8; 20] {
        // HMAC accepts keys of any length.
        let Ok(keyed) = Hmac::<Sha1>::new_from_slice(self.0.as_bytes()) else {
            return [0; 20];
        };
        let hash = |parts: [&[u8]; 2]| -> [u8; 20] {
            let mut hmac = keyed.clone();
            parts.into_iter().for_each(|part| hmac.update(part));
            hmac.finalize().into_bytes().into()
        };
        let mut last = hash([ssid.as_str().as_bytes(), &[0, 0, 0, number]]);
        let mut block = last;
        for _ in 1..4096 {
            last = hash([&last, &[]]);
            block
                .iter_mut()
                .zip(last)
                .for_each(|(all, one)| *all ^= one);
        }
        block
    }
}

impl std::fmt::Debug for Passphrase {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Passphrase(..)")
    }
}

/// Adds the files that connect the node to its wireless network.
pub(super) fn add(
    layer: &mut LayerTree,
    node: &Node,
    wifi: &Wifi,
    passphrases: &Passphrases,
) -> Result<(), ComposeNodeError> {
    let passphrase = passphrases
        .get(&wifi.passphrase)
        .ok_or_else(|| ComposeNodeError::NoPassphrase(node.name.clone()))?;
    let interface = &wifi.interface;
    layer.add_file(
        &format!("etc/wpa_supplicant/wpa_supplicant-{interface}.conf"),
        0o600,
        Owner::ROOT,
        render_supplicant_config(node, wifi, passphrase)?,
    )?;
    let unit = format!("wpa_supplicant@{interface}.service");
    layer.add_text(
        &format!("etc/systemd/system/{unit}.d/imgbuild.conf"),
        OVERRIDE.to_owned(),
    )?;
    layer.add_link(
        &format!("etc/systemd/system/multi-user.target.wants/{unit}"),
        "/usr/lib/systemd/system/wpa_supplicant@.service",
    )?;
    // Set the kernel's regulatory domain before anything requests a channel.
    let country = wifi.country;
    layer.add_text(
        "etc/modprobe.d/imgbuild-wifi.conf",
        format!("options cfg80211 ieee80211_regdom={country}\n"),
    )
}

fn render_supplicant_config(
    node: &Node,
    wifi: &Wifi,
    passphrase: &Passphrase,
) -> Result<String, ComposeNodeError> {
    let clear = passphrase.0.as_str();
    // Protected management frames are required for WPA3 and optional on a mixed network.
    let (key_mgmt, pmf, key) = match wifi.security {
        WifiSecurity::Wpa2 => {
            let key = passphrase.network_key(&wifi.ssid);
            ("WPA-PSK", None, format!("psk={}", key.as_str()))
        }
        WifiSecurity::Wpa2Wpa3 => {
            let key = format!("psk=\"{clear}\"");
            ("WPA-PSK WPA-PSK-SHA256 SAE", Some(1), key)
        }
        WifiSecurity::Wpa3 => ("SAE", Some(2), format!("sae_password=\"{clear}\"")),
    };
    CONFIGURATION.render(context! {
        node => node.name.as_str(),
        country => wifi.country.to_string(),
        ssid => format_ssid(&wifi.ssid),
        hidden => wifi.hidden,
        sae => wifi.security != WifiSecurity::Wpa2,
        key_mgmt,
        pmf,
        key,
    })
}

/// Formats an SSID for wpa_supplicant: quoted if it needs no escaping, and in hex otherwise.
fn format_ssid(name: &Ssid) -> String {
    let text = name.as_str();
    let plain = |byte: u8| matches!(byte, b' '..=b'~') && !matches!(byte, b'"' | b'\\');
    if text.bytes().all(plain) {
        format!("\"{text}\"")
    } else {
        text.bytes().map(|byte| format!("{byte:02x}")).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_match_the_ieee_test_vectors() {
        // The three test vectors from IEEE 802.11 J.4.2.
        let long = "Z".repeat(32);
        for (passphrase, ssid, key) in [
            (
                "password",
                "IEEE",
                "f42c6fc52df0ebef9ebb4b90b38a5f902e83fe1b135a70e23aed762e9710a12e",
            ),
            (
                "ThisIsAPassword",
                "ThisIsASSID",
                "0dc0d6eb90555ed6419756b9a15ec3e3209b63df707dd508d14581f8982721af",
            ),
            (
                "aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa",
                &long,
                "becb93866bb8c3832cb777c2f559807c8c59afcb6eae734885001300a981cc62",
            ),
        ] {
            let passphrase = Passphrase::new(passphrase).unwrap();
            assert_eq!(*passphrase.network_key(&ssid.parse().unwrap()), key);
        }
    }

    #[test]
    fn passphrases_are_validated_and_redacted() {
        let right = Passphrase::new("correct horse\n").unwrap();
        assert_eq!(format!("{right:?}"), "Passphrase(..)");
        let error = |text: &str| Passphrase::new(text).unwrap_err();
        assert_eq!(error("seven77\n"), PassphraseError::Length(7));
        assert_eq!(error(&"x".repeat(64)), PassphraseError::Length(64));
        assert_eq!(error("päss words"), PassphraseError::Character(2));
        assert_eq!(error("two\nlines"), PassphraseError::Character(4));
    }

    #[test]
    fn ssids_with_special_characters_are_hex_encoded() {
        let shown = |text: &str| format_ssid(&text.parse().unwrap());
        assert_eq!(shown("my home"), "\"my home\"");
        assert_eq!(shown("a\"b"), "612262");
        assert_eq!(shown("é"), "c3a9");
    }
}
