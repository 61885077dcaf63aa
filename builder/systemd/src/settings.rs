//! The settings that systemd accepts in each section.

use imgbuild_base::find_closest;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::LazyLock;

const TABLE: &str = include_str!("settings.txt");

/// Maps setting names to their value format. An empty format accepts any text.
type SettingForms = BTreeMap<&'static str, &'static str>;

/// Known settings, by file type and section.
static KNOWN: LazyLock<BTreeMap<(&str, &str), SettingForms>> = LazyLock::new(|| {
    let mut known: BTreeMap<(&str, &str), SettingForms> = BTreeMap::new();
    let mut inside: Vec<(&str, &str)> = Vec::new();
    for line in TABLE.lines().filter(|line| !line.starts_with('#')) {
        let header = line.strip_circumfix('[', ']');
        if let Some((file, sections)) = header.and_then(|header| header.split_once(' ')) {
            inside = sections.split(',').map(|section| (file, section)).collect();
            continue;
        }
        for word in line.split_whitespace() {
            let (name, form) = word.split_once(':').unwrap_or((word, ""));
            for place in &inside {
                known.entry(*place).or_default().insert(name, form);
            }
        }
    }
    known
});

/// Returns the sections allowed in a file type.
pub(crate) fn allowed_sections(file: &str) -> BTreeSet<&'static str> {
    KNOWN
        .keys()
        .filter(|(of, _)| *of == file)
        .map(|(_, section)| *section)
        .collect()
}

/// Returns a setting's value format, or `None` if the section has no such setting.
pub(crate) fn value_format(file: &str, section: &str, name: &str) -> Option<&'static str> {
    KNOWN.get(&(file, section))?.get(name).copied()
}

/// Suggests a fix for an unknown setting: the same name in a different section, or a similar name.
pub(crate) fn suggest_setting(
    file: &str,
    section: &str,
    name: &str,
    others: &[&str],
) -> Option<String> {
    let elsewhere = |other: &&&str| value_format(file, other, name).is_some();
    if let Some(other) = others.iter().find(elsewhere) {
        return Some(format!("{name}= belongs in the section [{other}]"));
    }
    let names = |section: &str| {
        KNOWN
            .iter()
            .filter(move |((of, own), _)| *of == file && *own == section)
            .flat_map(|(_, settings)| settings.keys().copied())
            .collect::<Vec<_>>()
    };
    if let Some(near) = nearest(name, names(section)) {
        return Some(format!("did you mean {near}=?"));
    }
    others.iter().find_map(|other| {
        let near = nearest(name, names(other))?;
        Some(format!("did you mean {near}= in the section [{other}]?"))
    })
}

/// Returns the candidate closest to a misspelt `word`, if any is close enough.
pub(crate) fn nearest<'a>(
    word: &str,
    candidates: impl IntoIterator<Item = &'a str>,
) -> Option<&'a str> {
    find_closest(word, candidates, 1 + word.len() / 6)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn suggests_corrections_for_misspelt_settings() {
        let of_service = |name| suggest_setting("unit", "Service", name, &["Unit", "Install"]);
        for (name, expected) in [
            ("After", "After= belongs in the section [Unit]"),
            ("Enviroment", "did you mean Environment=?"),
            ("execstart", "did you mean ExecStart=?"),
            (
                "Wantedby",
                "did you mean WantedBy= in the section [Install]?",
            ),
        ] {
            assert_eq!(of_service(name).as_deref(), Some(expected));
        }
        assert_eq!(of_service("Colour"), None);
        assert_eq!(value_format("unit", "Service", "Restart"), Some("restart"));
        assert_eq!(value_format("network", "Network", "DHCP"), Some(""));
    }
}
