//! Recovers the short commit hash that upstream's script injects at link time.
//!
//! With `-trimpath`, a binary's build information omits the linker flags. The linker stores the
//! value of a `-X` variable as a NUL-terminated string in the read-only data, so we search for it
//! there.

use std::collections::BTreeSet;

/// Possible lengths of a short git hash: at least 7 digits, more in large repositories.
const LENGTHS: std::ops::RangeInclusive<usize> = 7..=12;

/// Finds the short hash in `program`. If the full hash `revision` is known, looks for a prefix of
/// it. Otherwise looks for the only candidate that is absent from `other`, a binary that does not
/// use the variable. Returns `None` unless exactly one candidate matches.
pub(super) fn find(program: &[u8], other: &[u8], revision: Option<&str>) -> Option<String> {
    let found = find_candidates(program);
    let mut fit: Vec<String> = match revision {
        Some(revision) => found
            .into_iter()
            .filter(|text| revision.starts_with(text.as_str()))
            .collect(),
        None => {
            let others = find_candidates(other);
            let own = found.into_iter().filter(|text| !others.contains(text));
            // Decimal numbers also match, and only about one hash in thirty has no letter.
            own.filter(|text| text.bytes().any(|byte| byte.is_ascii_lowercase()))
                .filter(|text| text.bytes().any(|byte| byte.is_ascii_digit()))
                .collect()
        }
    };
    match fit.len() {
        1 => fit.pop(),
        _ => None,
    }
}

/// Returns every NUL-terminated hex string with the length of a short hash.
fn find_candidates(program: &[u8]) -> BTreeSet<String> {
    let hex = |byte: &u8| matches!(byte, b'0'..=b'9' | b'a'..=b'f');
    let mut found = BTreeSet::new();
    let mut digits = 0;
    for (at, byte) in program.iter().enumerate() {
        if hex(byte) {
            digits += 1;
            continue;
        }
        if *byte == 0 && LENGTHS.contains(&digits) {
            let text = &program[at - digits..at];
            found.insert(String::from_utf8_lossy(text).into_owned());
        }
        digits = 0;
    }
    found
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn distinguishes_the_hash_from_other_strings() {
        let other = b"-ed25519\0 1048576\0";
        let program = b"-ed25519\0 1048576\0 2097152\0 b342331\0 b3423317262dc086\0 b34233\0";
        assert_eq!(find(program, other, None).as_deref(), Some("b342331"));
        let revision = "b3423317262dc086f41c54f9c3a469eb8f3b2741";
        let found = find(program, other, Some(revision));
        assert_eq!(found.as_deref(), Some("b342331"));
        assert_eq!(find(program, other, Some("0000000000")), None);
        let two = [&program[..], b"abcdef0\0"].concat();
        assert_eq!(find(&two, other, None), None);
        assert_eq!(
            find(&two, other, Some(revision)).as_deref(),
            Some("b342331")
        );
    }

    proptest! {
        #[test]
        fn finds_the_hash_at_any_offset(
            before in "[ -~]{0,20} ",
            sha in "[a-f][0-9][0-9a-f]{5,10}",
            behind in proptest::collection::vec(any::<u8>(), 0..40),
        ) {
            let program = [before.as_bytes(), sha.as_bytes(), b"\0", &behind].concat();
            prop_assert!(find_candidates(&program).contains(&sha));
            let revision = format!("{sha:0<40}");
            let _ = find(&program, &behind, Some(&revision));
        }
    }
}
