//! Locates the differences between two binaries.

use object::{Object, ObjectSection};
use std::collections::BTreeMap;

/// The location at which two files differ.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FirstDifference {
    /// 0-based offset of the first differing byte.
    pub offset: u64,
    /// The section of the first file that contains the offset. `None` if it lies between sections
    /// or past the end.
    pub section: Option<String>,
    /// All sections that differ or exist in only one of the files.
    pub sections: Vec<String>,
}

/// Finds the first difference between two files, or `None` if they are identical. Non-ELF files
/// have no sections.
pub(super) fn find_first_difference(first: &[u8], second: &[u8]) -> Option<FirstDifference> {
    let mut bytes = first.iter().zip(second);
    let at = bytes.position(|(first, second)| first != second);
    let at = match at {
        None if first.len() == second.len() => return None,
        None => first.len().min(second.len()),
        Some(at) => at,
    };
    let offset = at as u64;
    let (one, two) = (read_sections(first), read_sections(second));
    let section = one.iter().find(|(_, (from, bytes))| {
        let len = bytes.len() as u64;
        (*from..from.saturating_add(len)).contains(&offset)
    });
    let content = |of: &BTreeMap<String, (u64, &[u8])>, name: &str| {
        of.get(name).map(|(_, bytes)| bytes.to_vec())
    };
    let mut names: Vec<&String> = one.keys().chain(two.keys()).collect();
    names.sort();
    names.dedup();
    Some(FirstDifference {
        offset,
        section: section.map(|(name, _)| name.clone()),
        sections: names
            .into_iter()
            .filter(|name| content(&one, name) != content(&two, name))
            .cloned()
            .collect(),
    })
}

/// Returns the offset and contents of every section that has data in the file.
fn read_sections(program: &[u8]) -> BTreeMap<String, (u64, &[u8])> {
    let Ok(file) = object::File::parse(program) else {
        return BTreeMap::new();
    };
    file.sections()
        .filter_map(|section| {
            let (from, _) = section.file_range()?;
            Some((
                section.name().ok()?.to_owned(),
                (from, section.data().ok()?),
            ))
        })
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn reports_the_offset_and_section_of_a_changed_byte() {
        let own = fs_err::read(std::env::current_exe().unwrap()).unwrap();
        assert_eq!(find_first_difference(&own, &own), None);
        let (from, text) = read_sections(&own)[".text"];
        let at = usize::try_from(from).unwrap() + text.len() / 2;
        let mut other = own.clone();
        other[at] ^= 1;
        let found = find_first_difference(&own, &other).unwrap();
        assert_eq!(found.offset, at as u64);
        assert_eq!(found.section.as_deref(), Some(".text"));
        assert_eq!(found.sections, [".text"]);
        other.truncate(at);
        assert_eq!(
            find_first_difference(&own, &other).unwrap().offset,
            at as u64
        );
    }

    proptest! {
        #[test]
        fn finds_the_first_difference_between_any_two_files(
            first in proptest::collection::vec(any::<u8>(), 0..80),
            second in proptest::collection::vec(any::<u8>(), 0..80),
        ) {
            let found = find_first_difference(&first, &second);
            prop_assert_eq!(found.is_none(), first == second);
            if let Some(FirstDifference { offset, .. }) = found {
                let at = usize::try_from(offset).unwrap();
                prop_assert_eq!(&first[..at], &second[..at]);
                prop_assert_ne!(first.get(at), second.get(at));
            }
        }
    }
}
