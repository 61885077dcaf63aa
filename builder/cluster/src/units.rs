//! Applies the recipe's `[[unit]]` sections, which create units, add drop-ins, and enable or mask
//! units.

use crate::ComposeNodeError;
use crate::contents::ContentResolver;
use crate::layer::{LayerTree, Owner};
use crate::lower_layers::LowerLayers;
use imgbuild_base::{Kind, TreePath};
use imgbuild_recipe::resolved::{ContentSource, StartMode, UnitAction, UnitChange};
use imgbuild_recipe::values::UnitName;
use imgbuild_systemd::{
    ADMIN_DIR, AliasLoopError, Definition, EnableError, EnableLink, GENERATOR_DIR, Install,
    UnitEntry, UnitFiles, check, enable, find, is_starting_dir, links, refusal,
};
use std::collections::BTreeSet;

/// Applies the sections to a node's layer. Must run after all files have been added.
pub(crate) fn add(
    layer: &mut LayerTree,
    units: &[UnitChange],
    below: &LowerLayers,
    contents: &ContentResolver<'_>,
) -> Result<(), ComposeNodeError> {
    let mut units_of = NodeUnits {
        layer,
        below,
        contents,
    };
    for unit in units {
        if let UnitAction::Write {
            content, replace, ..
        } = &unit.action
        {
            units_of.write_unit(&unit.name, content, *replace)?;
        }
    }
    // Other sections may modify or enable the units written above, so they come second.
    for unit in units {
        match &unit.action {
            UnitAction::DropIn { name, content } => {
                units_of.check_exists(&unit.name)?;
                let path = format!("{}/{}.d/{name}.conf", ADMIN_DIR, unit.name);
                units_of.add_text(&path, &unit.name, content, false)?;
            }
            UnitAction::Mask => {
                units_of.check_exists(&unit.name)?;
                let path = format!("{}/{}", ADMIN_DIR, unit.name);
                if units_of.layer.contains(&TreePath::new(&path)?) {
                    return Err(ComposeNodeError::BuildersFile(TreePath::new(&path)?));
                }
                units_of.layer.add_link(&path, "/dev/null")?;
            }
            UnitAction::Disable => units_of.disable_unit(&unit.name)?,
            UnitAction::Write { .. } | UnitAction::Enable { .. } => {}
        }
    }
    for unit in units {
        match &unit.action {
            UnitAction::Write { start, .. } | UnitAction::Enable { start } => {
                units_of.link_for_start(&unit.name, start)?;
            }
            UnitAction::DropIn { .. } | UnitAction::Disable | UnitAction::Mask => {}
        }
    }
    units
        .iter()
        .try_for_each(|unit| units_of.check_loads(&unit.name))
}

/// Applies the sections of a public layer. Their drop-ins may extend units of the node layer.
pub(crate) fn add_public(
    layer: &mut LayerTree,
    units: &[UnitChange],
    below: &LowerLayers,
    contents: &ContentResolver<'_>,
) -> Result<(), ComposeNodeError> {
    let mut others = Vec::new();
    for unit in units {
        let UnitAction::DropIn { name, content } = &unit.action else {
            others.push(unit.clone());
            continue;
        };
        let path = format!("{ADMIN_DIR}/{}.d/{name}.conf", unit.name);
        let mut units_of = NodeUnits {
            layer,
            below,
            contents,
        };
        units_of.add_text(&path, &unit.name, content, false)?;
    }
    add(layer, &others, below, contents)
}

/// Rejects references from elsewhere in the recipe to units that do not exist.
pub(crate) fn check_named<'a>(
    layer: &mut LayerTree,
    named: impl IntoIterator<Item = &'a UnitName>,
    below: &LowerLayers,
    contents: &ContentResolver<'_>,
) -> Result<(), ComposeNodeError> {
    let units = NodeUnits {
        layer,
        below,
        contents,
    };
    named
        .into_iter()
        .try_for_each(|name| units.check_exists(name))
}

/// Returns the unit files of a layer on top of those `below`.
pub(crate) fn unit_files<'a>(
    layer: &'a mut LayerTree,
    below: &'a LowerLayers,
    contents: &'a ContentResolver<'a>,
) -> impl UnitFiles {
    NodeUnits {
        layer,
        below,
        contents,
    }
}

struct NodeUnits<'a> {
    layer: &'a mut LayerTree,
    below: &'a LowerLayers,
    contents: &'a ContentResolver<'a>,
}

/// Unit files in the node's layer take precedence over those in the lower layers.
impl UnitFiles for NodeUnits<'_> {
    fn entry(&self, path: &str) -> Option<UnitEntry> {
        let path = TreePath::new(path).ok()?;
        match self.layer.kind(&path).or_else(|| self.below.kind(&path))? {
            Kind::File(body) => Some(UnitEntry::File(
                String::from_utf8_lossy(body.bytes()).into_owned(),
            )),
            Kind::Symlink(target) => Some(UnitEntry::Link(target.clone())),
            _ => None,
        }
    }

    fn names(&self, dir: &str) -> Vec<String> {
        let Ok(dir) = TreePath::new(dir) else {
            return Vec::new();
        };
        let names: BTreeSet<String> = [
            self.layer.list_directory(&dir),
            self.below.list_directory(&dir),
        ]
        .into_iter()
        .flatten()
        .collect();
        names.into_iter().collect()
    }
}

impl NodeUnits<'_> {
    /// Checks the text of a unit or drop-in, and writes it to `path`.
    fn add_text(
        &mut self,
        path: &str,
        name: &UnitName,
        from: &ContentSource,
        whole: bool,
    ) -> Result<(), ComposeNodeError> {
        let data = self.contents.resolve(from)?;
        let wrong = |problem: String| ComposeNodeError::UnitText {
            unit: name.clone(),
            file: from.source().map(ToString::to_string),
            problem,
        };
        let text = String::from_utf8(data.bytes.to_vec())
            .map_err(|_| wrong("it is not UTF-8 text".to_owned()))?;
        match (check(name, &text, whole), from) {
            (Ok(()), _) => self
                .layer
                .add_file(path, data.default_mode().bits(), Owner::ROOT, text),
            (Err(why), ContentSource::Template(file)) => Err(ComposeNodeError::FileContent {
                path: TreePath::new(path)?,
                file: file.clone(),
                problem: why.into(),
            }),
            (Err(why), _) => {
                let instead = why.instead.as_ref().map(|instead| format!("; {instead}"));
                Err(wrong(format!("{why}{}", instead.unwrap_or_default())))
            }
        }
    }

    fn write_unit(
        &mut self,
        name: &UnitName,
        content: &ContentSource,
        replace: bool,
    ) -> Result<(), ComposeNodeError> {
        if find(self, name.as_str())?.is_some_and(|there| has_own_file(&there, name)) && !replace {
            return Err(ComposeNodeError::UnitExists(name.clone()));
        }
        self.add_text(&format!("{ADMIN_DIR}/{name}"), name, content, true)
    }

    fn check_exists(&self, name: &UnitName) -> Result<(), ComposeNodeError> {
        match find(self, name.as_str())? {
            Some(_) => Ok(()),
            None if self.is_init_script(name)? => Ok(()),
            None => Err(ComposeNodeError::NoUnit(name.to_string())),
        }
    }

    /// Whether the unit is generated from an init script on the node (systemd-sysv-generator(8)).
    fn is_init_script(&self, name: &UnitName) -> Result<bool, ComposeNodeError> {
        let Some(script) = name.as_str().strip_suffix(".service") else {
            return Ok(false);
        };
        let script = TreePath::new(&format!("etc/init.d/{script}"))?;
        Ok(self.below.kind(&script).is_some())
    }

    /// Disables a unit that the lower layers enable. Their symlinks cannot be removed, but
    /// overriding them with links to /dev/null has the same effect (systemd.unit(5)).
    fn disable_unit(&mut self, name: &UnitName) -> Result<(), ComposeNodeError> {
        self.check_exists(name)?;
        if find(self, name.as_str())?.is_none() {
            // Masking the unit prevents it from being generated from the init script.
            return self
                .layer
                .add_link(&format!("{ADMIN_DIR}/{name}"), "/dev/null");
        }
        if let Some(Definition::Unit { path, file, .. }) = find(self, name.as_str())?
            && path.starts_with(GENERATOR_DIR)
            && let Some(install) = Install::of(&file)
        {
            for link in links(self, name.as_str(), &install)? {
                self.layer.add_link(&link.path, "/dev/null")?;
            }
        }
        for entry in self.below.list_directory(&TreePath::new(ADMIN_DIR)?) {
            let path = format!("{ADMIN_DIR}/{entry}");
            let (link, starts) = if is_starting_dir(&entry) {
                (format!("{path}/{name}"), true)
            } else {
                (path, entry != name.as_str())
            };
            let to_it = |target: &str| target.rsplit('/').next() == Some(name.as_str());
            match self.below.kind(&TreePath::new(&link)?) {
                Some(Kind::Symlink(target)) if starts && to_it(target) => {
                    self.layer.add_link(&link, "/dev/null")?;
                }
                _ => {}
            }
        }
        Ok(())
    }

    /// Checks that systemd would still load the unit after all of the recipe's changes.
    fn check_loads(&self, name: &UnitName) -> Result<(), ComposeNodeError> {
        let definition = find(self, name.as_str())?;
        match definition {
            Some(Definition::Unit { file, .. }) => {
                refusal(name.as_str(), &file).map_or(Ok(()), |problem| {
                    Err(ComposeNodeError::UnitText {
                        unit: name.clone(),
                        file: None,
                        problem: format!("systemd would refuse to load it: {problem}"),
                    })
                })
            }
            _ => Ok(()),
        }
    }

    fn link_for_start(
        &mut self,
        name: &UnitName,
        start: &StartMode,
    ) -> Result<(), ComposeNodeError> {
        let made: Vec<EnableLink> = match start {
            StartMode::Never => return Ok(()),
            StartMode::WantedBy(by) => links(self, name.as_str(), &Install::wanted_by(by))?,
            StartMode::Install => enable(self, name.as_str())?,
        };
        for link in made {
            self.layer.add_link(&link.path, &link.target)?;
        }
        Ok(())
    }
}

/// Whether a unit has its own file, as opposed to being generated or an instance of a template.
fn has_own_file(there: &Definition, name: &UnitName) -> bool {
    match there {
        Definition::Unit { path, .. } if path.starts_with(GENERATOR_DIR) => false,
        Definition::Unit { path, .. } => path.rsplit('/').next() == Some(name.as_str()),
        Definition::Masked => true,
    }
}

impl From<AliasLoopError> for ComposeNodeError {
    fn from(why: AliasLoopError) -> Self {
        Self::Enable(why.into())
    }
}

impl From<EnableError> for ComposeNodeError {
    fn from(why: EnableError) -> Self {
        match why {
            EnableError::Missing(unit) => Self::NoUnit(unit),
            EnableError::Masked(unit) => Self::MaskedUnit(unit),
            EnableError::NoInstall(unit) => Self::NoInstall(unit),
            other => Self::Enable(other),
        }
    }
}
