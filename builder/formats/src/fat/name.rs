//! File names. Every file has an uppercase 8.3 name, plus a long name if its real name differs.

use std::collections::{BTreeMap, BTreeSet};

/// The number of UTF-16 code units per long-name entry.
pub(super) const UNITS: usize = 13;

/// The on-disk form of a name.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct StoredName {
    /// The 8.3 name, space-padded and without the dot.
    pub(super) short: [u8; 11],
    /// The long name in UTF-16, or empty if the short name is sufficient.
    pub(super) long: Vec<u16>,
}

impl StoredName {
    /// Returns the number of directory entries that the name occupies.
    pub(super) fn entry_count(&self) -> usize {
        1 + self.long.len().div_ceil(UNITS)
    }
}

/// Returns the reason that `name` is invalid on FAT, if any.
pub(super) fn find_name_problem(name: &str) -> Option<&'static str> {
    let bad = |c: char| c < ' ' || c == '\x7f' || "\"*/:<>?\\|".contains(c);
    if name.chars().any(bad) {
        return Some("it must not contain \" * / : < > ? \\ | or control characters");
    }
    if name.ends_with(['.', ' ']) || name.starts_with(' ') {
        return Some("it must not end with a dot, or start or end with a space");
    }
    (name.encode_utf16().count() > 255).then_some("it is longer than 255 UTF-16 units")
}

/// Case-folds a name for comparison, since FAT is case-insensitive.
pub(super) fn fold_case(name: &str) -> String {
    name.to_uppercase()
}

/// Assigns stored names within one directory. Names that are valid 8.3 apart from case are assigned
/// first and keep that form as their alias. The rest get `BASIS~N`, numbered in input order.
pub(super) fn assign_stored_names(names: &[&str]) -> Vec<StoredName> {
    let mut taken = BTreeSet::new();
    let plain: Vec<Option<[u8; 11]>> = names
        .iter()
        .map(|name| as_short_name(name).filter(|short| taken.insert(*short)))
        .collect();
    let mut next: BTreeMap<(Vec<u8>, Vec<u8>), u32> = BTreeMap::new();
    let mut numbered = |name: &str| {
        let (base, extension) = alias_basis(name);
        let count = next.entry((base.clone(), extension.clone())).or_insert(0);
        loop {
            *count += 1;
            let tail = format!("~{count}");
            let keep = base.len().min(8 - tail.len().min(8));
            let stem = [&base[..keep], tail.as_bytes()].concat();
            let short = pack_short_name(&stem, &extension);
            if taken.insert(short) {
                return short;
            }
        }
    };
    names
        .iter()
        .zip(plain)
        .map(|(name, plain)| {
            let short = plain.unwrap_or_else(|| numbered(name));
            let same = plain.is_some() && !name.bytes().any(|byte| byte.is_ascii_lowercase());
            let long = if same {
                Vec::new()
            } else {
                name.encode_utf16().collect()
            };
            StoredName { short, long }
        })
        .collect()
}

fn short_byte(byte: u8) -> bool {
    byte.is_ascii_uppercase() || byte.is_ascii_digit() || b"!#$%&'()-@^_`{}~".contains(&byte)
}

fn pack_short_name(base: &[u8], extension: &[u8]) -> [u8; 11] {
    let mut short = [b' '; 11];
    for (to, from) in short[..8].iter_mut().zip(base) {
        *to = *from;
    }
    for (to, from) in short[8..].iter_mut().zip(extension) {
        *to = *from;
    }
    short
}

/// Returns the 8.3 form of a name, if the conversion changes only its case.
fn as_short_name(name: &str) -> Option<[u8; 11]> {
    let upper = name.to_ascii_uppercase();
    let (base, extension) = upper.split_once('.').unwrap_or((&upper, ""));
    let fits = (1..=8).contains(&base.len())
        && extension.len() <= 3
        && base.bytes().chain(extension.bytes()).all(short_byte)
        && (extension.is_empty() != name.contains('.'));
    fits.then(|| pack_short_name(base.as_bytes(), extension.as_bytes()))
}

/// Returns the stem (up to 6 bytes) and extension (up to 3) for a numbered alias.
fn alias_basis(name: &str) -> (Vec<u8>, Vec<u8>) {
    let clean = |part: &str, length| -> Vec<u8> {
        part.chars()
            .filter(|c| !matches!(c, ' ' | '.'))
            .map(|c| u8::try_from(c.to_ascii_uppercase()).unwrap_or(b'_'))
            .map(|byte| if short_byte(byte) { byte } else { b'_' })
            .take(length)
            .collect()
    };
    let inner = name.trim_start_matches('.');
    let (stem, extension) = inner.rsplit_once('.').unwrap_or((inner, ""));
    let mut base = clean(stem, 6);
    if base.is_empty() {
        base.push(b'_');
    }
    (base, clean(extension, 3))
}

/// Computes the checksum that links long-name entries to their short name.
pub(super) fn short_name_checksum(short: &[u8; 11]) -> u8 {
    short
        .iter()
        .fold(0_u8, |sum, &byte| sum.rotate_right(1).wrapping_add(byte))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn aliases(names: &[&str]) -> Vec<String> {
        let show = |stored: StoredName| String::from_utf8(stored.short.to_vec()).unwrap();
        assign_stored_names(names).into_iter().map(show).collect()
    }

    #[test]
    fn generates_expected_short_aliases() {
        let names = [
            "BOOTX64.EFI",
            "config.txt",
            "00-base-abc.squashfs",
            "00-base-def.squashfs",
            "bcm2711-rpi-4-b.dtb",
            "longfi~1.txt",
            "longfile.name.txt",
            ".hidden",
            "naïve file",
            "été",
            "a+b",
        ];
        let expected = [
            "BOOTX64 EFI",
            "CONFIG  TXT",
            "00-BAS~1SQU",
            "00-BAS~2SQU",
            "BCM271~1DTB",
            "LONGFI~1TXT",
            "LONGFI~2TXT",
            "HIDDEN~1   ",
            "NA_VEF~1   ",
            "_T_~1      ",
            "A_B~1      ",
        ];
        assert_eq!(aliases(&names), expected);
        assert!(assign_stored_names(&names)[0].long.is_empty());
        assert_eq!(
            assign_stored_names(&names)[1].long,
            "config.txt".encode_utf16().collect::<Vec<_>>()
        );
    }

    #[test]
    fn similar_names_get_unique_aliases() {
        let names: Vec<String> = (0..1200).map(|n| format!("a long name {n}")).collect();
        let names: Vec<&str> = names.iter().map(String::as_str).collect();
        let aliases = aliases(&names);
        assert_eq!(aliases.iter().collect::<BTreeSet<_>>().len(), 1200);
        assert_eq!(aliases[1199], "ALO~1200   ");
    }

    #[test]
    fn rejects_invalid_names() {
        for bad in ["a:b", "a.", "a ", " a", "a\nb", "a\\b", &"é".repeat(256)] {
            assert!(find_name_problem(bad).is_some(), "{bad:?}");
        }
        assert_eq!(find_name_problem("a b.c+d"), None);
    }

    #[test]
    fn checksum_matches_known_value() {
        // Computed by hand for "A", which is 0x41 followed by ten spaces.
        let by_hand = (0..10).fold(0x41_u8, |sum, _| sum.rotate_right(1).wrapping_add(0x20));
        assert_eq!(short_name_checksum(b"A          "), by_hand);
    }
}
