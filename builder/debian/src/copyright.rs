//! Extracts licences from a package's copyright file, if it follows Debian's "Machine-readable
//! debian/copyright file" format, version 1.0 (formerly DEP 5).

use crate::control;
use std::collections::BTreeSet;

/// Returns the licence synopses of all files in the package, such as `GPL-2+` or
/// `GPL-2+ or Artistic`. Returns `None` if the file is not machine-readable and needs manual
/// review.
pub fn licences(text: &[u8]) -> Option<BTreeSet<String>> {
    let text = control::text(text).ok()?;
    let mut stanzas = control::stanzas(text);
    let head = stanzas.next()?.ok()?;
    if !head.get("Format")?.contains("copyright-format") {
        return None;
    }
    let mut found = BTreeSet::new();
    for stanza in stanzas {
        let stanza = stanza.ok()?;
        // Stanzas without `Files` only contain the full text of licences referenced elsewhere.
        if stanza.get("Files").is_some() {
            let synopsis = stanza.get("License")?.lines().next()?.trim();
            if !synopsis.is_empty() {
                found.insert(synopsis.to_owned());
            }
        }
    }
    (!found.is_empty()).then_some(found)
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    const FORMAT: &str =
        "Format: https://www.debian.org/doc/packaging-manuals/copyright-format/1.0/\n";

    #[test]
    fn collects_licences_from_all_files_stanzas() {
        let text = format!(
            "{FORMAT}Upstream-Name: x\nLicense: Overall\n\nFiles: *\nCopyright: a\nLicense: GPL-2+ or \
             Artistic\n\nFiles: b\nCopyright: b\nLicense: Expat\n Permission is granted.\n .\n \
             More.\n\nLicense: Apache-2.0\n The text.\n"
        );
        let found = licences(text.as_bytes()).unwrap();
        let found: Vec<&str> = found.iter().map(String::as_str).collect();
        assert_eq!(found, ["Expat", "GPL-2+ or Artistic"]);
    }

    #[test]
    fn non_machine_readable_file_yields_none() {
        assert_eq!(licences(b"This package was debianized by a.\n"), None);
        assert_eq!(licences(b""), None);
        assert_eq!(licences(&[0xff]), None);
        let without_licence = format!("{FORMAT}\nFiles: *\nCopyright: a\n");
        assert_eq!(licences(without_licence.as_bytes()), None);
    }

    proptest! {
        #[test]
        fn synopses_are_never_empty_or_multiline(text in "(Format: copyright-format\n|Files: a\n|License: b\n| c\n|\n|.){0,12}") {
            if let Some(found) = licences(text.as_bytes()) {
                prop_assert!(found.iter().all(|one| !one.is_empty() && !one.contains('\n')));
            }
        }
    }
}
