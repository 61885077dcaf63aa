//! Threshold secret sharing with Shamir's scheme ("How to share a secret", Communications of the
//! ACM 22, 1979) over GF(256).
//!
//! Each byte of the secret is the value at 0 of a random polynomial whose number of terms equals
//! the threshold. A part holds the polynomials' values at its own x-coordinate. The field is the
//! one used by libgfshare (modulo x⁸+x⁴+x³+x²+1), and the tests check the arithmetic against its
//! `gfcombine`. It is implemented here because the only maintained crate, blahaj, would change the
//! features that most of the workspace is compiled with.

use crate::fingerprint::SecretFingerprint;
use crate::secret::tagged_checksum;
use crate::{ClusterSecret, PrivateText, SecretError};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use zeroize::{Zeroize, Zeroizing};

/// Prefix of a part's line. The number is the format version.
const TAG: &str = "imgbuild-secret-part-1";
/// Like [`TAG`], for a secret that has replaced others. They are split with it, so the share is longer.
const HISTORY_TAG: &str = "imgbuild-secret-part-2";

const fn choose_tag(share: &[u8]) -> &'static str {
    if share.len() == 32 { TAG } else { HISTORY_TAG }
}

/// Length of a part's header: the threshold, the x-coordinate and the secret's fingerprint.
const HEAD: usize = 2 + SecretFingerprint::LENGTH;

/// One share of a secret. Fewer parts than the threshold reveal nothing about it.
#[derive(Clone)]
pub struct SecretPart {
    needed: u8,
    /// The x-coordinate. Never 0, since the value there is the secret.
    place: u8,
    of: SecretFingerprint,
    share: Zeroizing<Vec<u8>>,
}

/// An error splitting or reconstructing a secret.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum PartError {
    #[error(
        "cannot split into {parts} parts with {needed} needed: expected at least 2 needed, and no more than there are parts"
    )]
    Numbers {
        /// The threshold.
        needed: u8,
        parts: u8,
    },
    #[error(transparent)]
    Random(#[from] SecretError),
    #[error("not a part of a secret, or damaged: expected a line that starts with \"{TAG}\"")]
    Format,
    #[error("this version of imgbuild does not read the part's format: upgrade imgbuild")]
    Newer,
    #[error("the parts do not belong together")]
    Mixed,
    #[error("{needed} different parts are needed, but only {given} were given")]
    TooFew {
        /// The threshold.
        needed: u8,
        /// Number of distinct parts.
        given: usize,
    },
}

impl SecretPart {
    /// Parses a part file, ignoring blank lines and lines that start with `#`.
    pub fn parse(text: &str) -> Result<Self, PartError> {
        let mut lines = text
            .trim_start_matches('\u{feff}')
            .lines()
            .map(str::trim)
            .filter(|line| !line.is_empty() && !line.starts_with('#'));
        let (Some(line), None) = (lines.next(), lines.next()) else {
            return Err(PartError::Format);
        };
        let (tag, encoded) = line.split_at_checked(TAG.len()).ok_or(PartError::Format)?;
        if crate::secret::is_later_tag(tag, HISTORY_TAG) {
            return Err(PartError::Newer);
        }
        let bytes = STANDARD
            .decode(encoded.trim())
            .map(Zeroizing::new)
            .map_err(|_| PartError::Format)?;
        Self::from_bytes(tag, &bytes).ok_or(PartError::Format)
    }

    fn from_bytes(tag: &str, bytes: &[u8]) -> Option<Self> {
        let (content, sum) = bytes.split_last_chunk()?;
        let (&[needed, place], rest) = content.split_first_chunk()?;
        let (of, share) = rest.split_first_chunk()?;
        let is_intact = tag == choose_tag(share) && tagged_checksum(tag, content) == *sum;
        let good = is_intact && needed > 1 && place > 0;
        let share = Zeroizing::new(share.to_vec());
        good.then_some(Self {
            needed,
            place,
            of: SecretFingerprint::from_bytes(*of),
            share,
        })
    }

    /// Returns the content of the part's file.
    pub fn to_text(&self) -> PrivateText {
        let tag = choose_tag(&self.share);
        let mut bytes = Zeroizing::new(Vec::with_capacity(HEAD + self.share.len() + 4));
        bytes.extend([self.needed, self.place]);
        bytes.extend(self.of.as_bytes());
        bytes.extend(self.share.iter());
        let sum = tagged_checksum(tag, &bytes);
        bytes.extend(sum);
        let encoded = Zeroizing::new(STANDARD.encode(&*bytes));
        PrivateText::new(Zeroizing::new(format!(
            "# Part {} of the secret {} of an etcd cluster. Any {} different parts restore it:\n\
             # imgbuild secret join PART PART… --out FILE\n{tag} {}\n",
            self.place, self.of, self.needed, *encoded
        )))
    }
}

impl ClusterSecret {
    /// Splits the secret into `parts` parts, any `needed` of which can reconstruct it. The parts
    /// are randomised, so each call gives different ones.
    ///
    /// # Errors
    /// Returns [`PartError`] if `needed` is less than two or greater than `parts`.
    pub fn split(&self, needed: u8, parts: u8) -> Result<Vec<SecretPart>, PartError> {
        if needed < 2 || parts < needed {
            return Err(PartError::Numbers { needed, parts });
        }
        // The coefficients, from the highest degree down. The constant term is the secret.
        let (mut terms, content) = (Vec::with_capacity(usize::from(needed)), self.encode());
        let length = content.len();
        for _ in 1..needed {
            let mut term = Zeroizing::new(vec![0; length]);
            getrandom::fill(&mut term).map_err(|error| SecretError::Random(error.to_string()))?;
            terms.push(term);
        }
        terms.push(content);
        let of = self.fingerprint();
        let part = |place| {
            let mut share = Zeroizing::new(vec![0; length]);
            for term in &terms {
                for (value, term) in share.iter_mut().zip(term.iter()) {
                    *value = gf_multiply(*value, place) ^ term;
                }
            }
            SecretPart {
                needed,
                place,
                of,
                share,
            }
        };
        Ok((1..=parts).map(part).collect())
    }

    /// Reconstructs a secret from its parts.
    ///
    /// # Errors
    /// Returns [`PartError`] if there are too few parts or they come from different splits.
    pub fn join(parts: &[SecretPart]) -> Result<Self, PartError> {
        let first = parts.first().ok_or(PartError::TooFew {
            needed: 2,
            given: 0,
        })?;
        let same = |part: &SecretPart| part.of == first.of && part.needed == first.needed;
        if !parts.iter().all(same) {
            return Err(PartError::Mixed);
        }
        let mut used: Vec<&SecretPart> = Vec::new();
        for part in parts {
            if !(used.iter().any(|other| other.place == part.place)) {
                used.push(part);
            }
        }
        if used.len() < usize::from(first.needed) {
            return Err(PartError::TooFew {
                needed: first.needed,
                given: used.len(),
            });
        }
        used.truncate(usize::from(first.needed));
        let mut secret = Zeroizing::new(vec![0; first.share.len()]);
        for part in &used {
            let mut weight = lagrange_basis_at_zero(part.place, &used);
            for (byte, share) in secret.iter_mut().zip(part.share.iter()) {
                *byte ^= gf_multiply(*share, weight);
            }
            weight.zeroize();
        }
        let secret = Self::decode(&secret).filter(|secret| secret.fingerprint() == first.of);
        secret.ok_or(PartError::Mixed)
    }
}

/// Evaluates the Lagrange basis polynomial for `place` at 0.
fn lagrange_basis_at_zero(place: u8, all: &[&SecretPart]) -> u8 {
    all.iter()
        .map(|part| part.place)
        .filter(|other| *other != place)
        .fold(1, |value, other| {
            gf_multiply(value, gf_multiply(other, gf_inverse(other ^ place)))
        })
}

/// Multiplies in GF(256), in constant time.
fn gf_multiply(mut one: u8, other: u8) -> u8 {
    const MODULUS: u8 = 0x1d;
    let mut product = 0;
    for bit in 0..8 {
        product ^= one & 0_u8.wrapping_sub(other >> bit & 1);
        one = one << 1 ^ MODULUS & 0_u8.wrapping_sub(one >> 7);
    }
    product
}

/// Returns the multiplicative inverse of a nonzero `value`.
fn gf_inverse(value: u8) -> u8 {
    (0..254).fold(1, |product, _| gf_multiply(product, value))
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use std::assert_matches;
    use std::process::Command;

    fn parts(texts: &[&SecretPart]) -> Vec<SecretPart> {
        texts
            .iter()
            .map(|part| part.to_text())
            .map(|text| SecretPart::parse(text.expose()).unwrap())
            .collect()
    }

    #[test]
    fn any_subset_that_meets_the_threshold_recovers_the_secret() {
        let secret = ClusterSecret::from_bytes([7; 32]);
        let all = secret.split(3, 5).unwrap();
        for chosen in 0_u32..32 {
            let chosen: Vec<&SecretPart> = (0..5)
                .filter(|at| chosen >> at & 1 == 1)
                .map(|at| &all[at])
                .collect();
            let joined = ClusterSecret::join(&parts(&chosen));
            match joined {
                Ok(joined) => {
                    assert!(chosen.len() >= 3);
                    assert_eq!(joined.to_text().expose(), secret.to_text().expose());
                }
                Err(error) => {
                    assert!(chosen.len() < 3, "{error}");
                    assert_matches!(error, PartError::TooFew { .. });
                }
            }
        }
    }

    #[test]
    fn rejects_duplicate_parts_and_parts_from_different_splits() {
        let secret = ClusterSecret::from_bytes([7; 32]);
        let (one, two) = (secret.split(2, 2).unwrap(), secret.split(2, 2).unwrap());
        let join = |parts: &[&SecretPart]| {
            let parts: Vec<_> = parts.iter().map(|part| (*part).clone()).collect();
            ClusterSecret::join(&parts).err()
        };
        let few = PartError::TooFew {
            needed: 2,
            given: 1,
        };
        assert_eq!(join(&[&one[0], &one[0]]), Some(few));
        assert_eq!(join(&[&one[0], &two[1]]), Some(PartError::Mixed));
        let other = ClusterSecret::from_bytes([8; 32]).split(2, 2).unwrap();
        assert_eq!(join(&[&one[0], &other[1]]), Some(PartError::Mixed));
        assert_eq!(join(&[&one[1], &one[0]]), None);
        for (needed, parts) in [(0, 3), (1, 3), (4, 3)] {
            let error = secret.split(needed, parts).err();
            assert_eq!(error, Some(PartError::Numbers { needed, parts }));
        }
        assert_eq!(secret.split(255, 255).unwrap().len(), 255);
    }

    /// The shares are compatible with libgfshare.
    #[test]
    fn gfcombine_recovers_the_secret() {
        let dir = tempfile::tempdir().unwrap();
        let secret = ClusterSecret::from_bytes(*b"0123456789abcdefghijklmnopqrstuv");
        let parts = secret.split(3, 200).unwrap();
        let mut command = Command::new("gfcombine");
        command.arg("-o").arg(dir.path().join("joined"));
        for part in [&parts[0], &parts[99], &parts[199]] {
            let file = dir.path().join(format!("part.{:03}", part.place));
            fs_err::write(&file, &*part.share).unwrap();
            command.arg(file);
        }
        assert!(command.status().unwrap().success());
        let joined = fs_err::read(dir.path().join("joined")).unwrap();
        assert_eq!(joined, b"0123456789abcdefghijklmnopqrstuv");
    }

    #[test]
    fn rejects_corrupt_parts() {
        let part = &ClusterSecret::from_bytes([7; 32]).split(2, 3).unwrap()[1];
        let text = part.to_text();
        let line = text.expose().lines().last().unwrap();
        assert!(SecretPart::parse(&format!("\u{feff}{line}\r\n")).is_ok());
        for bad in [
            "",
            TAG,
            &line[..line.len() - 4],
            &format!("{line}\n{line}"),
            &line.replace("part-1", "part-2"),
        ] {
            assert_eq!(SecretPart::parse(bad).err(), Some(PartError::Format));
        }
        let start = TAG.len() + 1;
        for at in start..line.len() {
            let mut changed = line.as_bytes().to_vec();
            changed[at] = if changed[at] == b'A' { b'B' } else { b'A' };
            let changed = String::from_utf8(changed).unwrap();
            assert!(SecretPart::parse(&changed).is_err(), "character {at}");
        }
    }

    proptest! {
        #[test]
        fn gf256_satisfies_the_field_axioms(a: u8, b: u8, c: u8) {
            prop_assert_eq!(gf_multiply(a, b), gf_multiply(b, a));
            prop_assert_eq!(gf_multiply(gf_multiply(a, b), c), gf_multiply(a, gf_multiply(b, c)));
            prop_assert_eq!(gf_multiply(a, b ^ c), gf_multiply(a, b) ^ gf_multiply(a, c));
            prop_assert_eq!(gf_multiply(a, gf_inverse(a)), u8::from(a != 0));
        }
    }
}
