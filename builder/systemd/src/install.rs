//! `[Install]` sections (systemd.unit(5)).

use crate::name::{NameParts, UnitName};
use crate::syntax::UnitFile;

/// An error in a unit's `[Install]` section.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum InstallSectionError {
    #[error(
        "{text:?} in the [Install] section of {unit}: the only specifiers allowed are %i, %j, %n, %N, %p and %%"
    )]
    Specifier { unit: String, text: String },
    #[error("{name:?} in the [Install] section of {unit} is not a unit name")]
    Name { unit: String, name: String },
    /// The alias has a different unit type, or is a template while the unit is not.
    #[error(
        "{unit} cannot have the alias {alias}: expected a name of the same type, and a template name if \
         the unit is a template"
    )]
    Alias { unit: String, alias: String },
}

/// A parsed `[Install]` section.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Install {
    wanted_by: Vec<String>,
    required_by: Vec<String>,
    upheld_by: Vec<String>,
    aliases: Vec<String>,
    also: Vec<String>,
    default_instance: Option<String>,
}

/// Suffixes of the directories whose linked units are started along with another unit.
const DEPENDENCY_DIR_SUFFIXES: [&str; 3] = [".wants", ".requires", ".upholds"];

/// Whether units linked in this directory are started with the unit that it is named after.
pub fn is_starting_dir(name: &str) -> bool {
    DEPENDENCY_DIR_SUFFIXES
        .iter()
        .any(|end| name.ends_with(end))
}

const SECTION: &str = "Install";

impl Install {
    /// Parses a unit's `[Install]` section, or returns `None` if it is missing or empty.
    pub fn of(file: &UnitFile) -> Option<Self> {
        let words = |key: &str| file.words(SECTION, key);
        file.has(SECTION).then(|| Self {
            wanted_by: words("WantedBy"),
            required_by: words("RequiredBy"),
            upheld_by: words("UpheldBy"),
            aliases: words("Alias"),
            // This is the only list that an empty assignment does not reset.
            also: file
                .all_assignments(SECTION, "Also")
                .flat_map(crate::syntax::split_words)
                .collect(),
            default_instance: file.value(SECTION, "DefaultInstance").map(str::to_owned),
        })
    }

    /// Creates a section with only `WantedBy=`.
    pub fn wanted_by<'a>(by: impl IntoIterator<Item = &'a UnitName>) -> Self {
        Self {
            wanted_by: by.into_iter().map(ToString::to_string).collect(),
            ..Self::default()
        }
    }

    /// Whether a template can be enabled by its bare name.
    pub fn has_default_instance(&self) -> bool {
        self.default_instance.is_some()
    }

    /// Returns the units that are enabled along with `unit`.
    pub fn also(&self, unit: &str) -> Result<Vec<String>, InstallSectionError> {
        let specifiers = Specifiers { unit };
        self.also
            .iter()
            .map(|text| specifiers.expand_unit_name(text))
            .collect()
    }

    /// Returns the links to the unit's file that `systemctl enable` would create, relative to
    /// /etc/systemd/system. A bare template is enabled as its default instance. If it has none, no
    /// unit starts it.
    pub fn links(&self, unit: &str) -> Result<Vec<String>, InstallSectionError> {
        let parts = NameParts::of(unit);
        let template = parts.filter(NameParts::is_template);
        // The name to link under other units, which is never a bare template.
        let started = match (template, &self.default_instance) {
            (Some(parts), Some(instance)) => {
                Some(parts.with_instance(&Specifiers { unit }.expand(instance)?))
            }
            (Some(_), None) => None,
            (None, _) => Some(unit.to_owned()),
        };
        let mut links = Vec::new();
        for alias in &self.aliases {
            let alias = Specifiers { unit }.expand_unit_name(alias)?;
            if alias != unit {
                check_alias(unit, &alias)?;
                links.push(alias);
            }
        }
        let Some(started) = started else {
            return Ok(links);
        };
        let specifiers = Specifiers { unit: &started };
        let lists = [&self.wanted_by, &self.required_by, &self.upheld_by];
        for (by, end) in lists.into_iter().zip(DEPENDENCY_DIR_SUFFIXES) {
            for by in by {
                links.push(format!(
                    "{}{end}/{started}",
                    specifiers.expand_unit_name(by)?
                ));
            }
        }
        Ok(links)
    }
}

fn check_alias(unit: &str, alias: &str) -> Result<(), InstallSectionError> {
    let fits = match (NameParts::of(unit), NameParts::of(alias)) {
        (Some(unit), Some(alias)) => {
            unit.kind == alias.kind && (unit.instance.is_some() || alias.instance.is_none())
        }
        _ => false,
    };
    if fits {
        Ok(())
    } else {
        Err(InstallSectionError::Alias {
            unit: unit.to_owned(),
            alias: alias.to_owned(),
        })
    }
}

/// Expands the specifiers derived from a unit's name (systemd.unit(5), SPECIFIERS).
struct Specifiers<'a> {
    unit: &'a str,
}

impl Specifiers<'_> {
    fn expand(&self, text: &str) -> Result<String, InstallSectionError> {
        let refuse = || InstallSectionError::Specifier {
            unit: self.unit.to_owned(),
            text: text.to_owned(),
        };
        let parts = NameParts::of(self.unit).ok_or_else(refuse)?;
        let mut expanded = String::new();
        let mut letters = text.chars();
        while let Some(letter) = letters.next() {
            if letter != '%' {
                expanded.push(letter);
                continue;
            }
            match letters.next() {
                Some('i') => expanded.push_str(parts.instance.unwrap_or_default()),
                Some('j') => expanded.push_str(parts.prefix.rsplit('-').next().unwrap_or_default()),
                Some('n') => expanded.push_str(self.unit),
                Some('N') => {
                    let end = self.unit.len() - parts.kind.len() - 1;
                    expanded.push_str(self.unit.get(..end).unwrap_or_default());
                }
                Some('p') => expanded.push_str(parts.prefix),
                Some('%') => expanded.push('%'),
                _ => return Err(refuse()),
            }
        }
        Ok(expanded)
    }

    /// Expands `text` and checks that the result is a valid unit name.
    fn expand_unit_name(&self, text: &str) -> Result<String, InstallSectionError> {
        let name = self.expand(text)?;
        match name.parse::<UnitName>() {
            Ok(_) => Ok(name),
            Err(_) => Err(InstallSectionError::Name {
                unit: self.unit.to_owned(),
                name,
            }),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn install(text: &str) -> Option<Install> {
        Install::of(&UnitFile::parse(text))
    }

    #[test]
    fn generates_the_same_links_as_systemctl() {
        let own = install(
            "[Unit]\nWantedBy=no.target\n[Install]\n# WantedBy=no.target\nWantedBy=x.target y.target\n\
             RequiredBy=z.target\nUpheldBy=%N-up.service\nAlias=%p-too.service a.service\nAlso=b@.service\n",
        )
        .unwrap();
        assert_eq!(
            own.links("a.service").unwrap(),
            [
                "a-too.service",
                "x.target.wants/a.service",
                "y.target.wants/a.service",
                "z.target.requires/a.service",
                "a-up.service.upholds/a.service",
            ]
        );
        assert_eq!(own.also("a.service").unwrap(), ["b@.service"]);
        let template = install("[Install]\nWantedBy=%i.target\nDefaultInstance=one\n").unwrap();
        let links = |unit| template.links(unit).unwrap();
        assert_eq!(links("b@.service"), ["one.target.wants/b@one.service"]);
        assert_eq!(links("b@two.service"), ["two.target.wants/b@two.service"]);
        assert_eq!(install("[Service]\nType=simple\n"), None);
    }

    #[test]
    fn rejects_invalid_install_sections() {
        let links = |text: &str| install(text).unwrap().links("a.service").unwrap_err();
        let unit = || "a.service".to_owned();
        let text = "%H.target".to_owned();
        assert_eq!(
            links("[Install]\nWantedBy=%H.target\n"),
            InstallSectionError::Specifier { unit: unit(), text }
        );
        let name = "../x".to_owned();
        assert_eq!(
            links("[Install]\nWantedBy=../x\n"),
            InstallSectionError::Name { unit: unit(), name }
        );
        for alias in ["a.socket", "b@.service"] {
            let text = format!("[Install]\nAlias={alias}\n");
            let alias = alias.to_owned();
            assert_eq!(
                links(&text),
                InstallSectionError::Alias {
                    unit: unit(),
                    alias
                }
            );
        }
    }
}
