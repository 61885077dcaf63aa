//! Derives a node layer's rules from the origin of its files.

use super::rules::{LIVE_RULES, LiveRules, PathRule, UnitStates};
use super::unit_state::{UnitIndex, UnitKind};
use crate::contents::ContentResolver;
use crate::credentials::CredentialRecord;
use crate::layer::{LayerTree, Owner};
use crate::lower_layers::LowerLayers;
use crate::sshd::ROOT_KEYS;
use crate::{ComposeNodeError, accounts, forwarding, snapshots, state, units, updates};
use imgbuild_base::{Kind, TreePath};
use imgbuild_recipe::resolved::{FileContent, FileReaders, System, UserFile};
use imgbuild_systemd::UnitFiles;
use std::cell::LazyCell;
use std::collections::BTreeMap;

/// File with the node's health check commands, one per line, which the agent runs.
pub(crate) const CHECKS: &str = "usr/local/lib/imgbuild/checks";

/// Generated files that are read again for each use.
const REREAD: [&str; 7] = [
    "etc/hosts",
    ROOT_KEYS,
    accounts::KEYS,
    CHECKS,
    snapshots::RECIPIENTS,
    state::DISPOSABLE,
    updates::SETTINGS,
];

/// Follows a node layer while the recipe's units and files are added to it.
pub(crate) struct LiveRulesRecorder<'a> {
    /// The layer without them.
    generated: LayerTree,
    /// The layer with only the files, from which podman may generate units.
    without_units: LayerTree,
    /// The unit that each file of a `[[unit]]` affects.
    unit_files: BTreeMap<String, String>,
    rules: LiveRules,
    system: &'a System,
    below: &'a LowerLayers,
    contents: &'a ContentResolver<'a>,
}

impl<'a> LiveRulesRecorder<'a> {
    pub(crate) fn new(
        generated: &LayerTree,
        system: &'a System,
        below: &'a LowerLayers,
        contents: &'a ContentResolver<'a>,
    ) -> Self {
        Self {
            generated: generated.clone(),
            without_units: generated.clone(),
            unit_files: BTreeMap::new(),
            rules: LiveRules::default(),
            system,
            below,
            contents,
        }
    }

    /// Applies the `[[unit]]` sections, and records their files.
    pub(crate) fn add_units(&mut self, layer: &mut LayerTree) -> Result<(), ComposeNodeError> {
        self.without_units.clone_from(layer);
        units::add(layer, &self.system.units, self.below, self.contents)?;
        for (path, entry) in layer.entries() {
            if !self.without_units.contains(path)
                && let Some(unit) = affected_unit(path, &entry.kind)
            {
                self.unit_files.insert(path.to_string(), unit.to_owned());
            }
        }
        Ok(())
    }

    /// Adds the rules to the finished layer.
    pub(crate) fn finish(
        mut self,
        layer: &mut LayerTree,
        access: CredentialRecord,
    ) -> Result<(), ComposeNodeError> {
        self.rules.access = Some(access);
        let readers = self
            .system
            .files
            .iter()
            .filter_map(|file| file.readers.as_ref());
        let named = readers.flat_map(|readers| readers.restart.iter().chain(&readers.reload));
        units::check_named(layer, named, self.below, self.contents)?;
        self.add_sections(layer)?;
        self.add_generated(layer);
        let json = format!("{}\n", serde_json::json!(self.rules));
        // It names files in private directories.
        layer.add_file(LIVE_RULES, 0o600, Owner::ROOT, json)
    }

    fn add_sections(&mut self, layer: &mut LayerTree) -> Result<(), ComposeNodeError> {
        // Indexing parses every service, which most nodes do not need.
        let files = units::unit_files(layer, self.below, self.contents);
        let with = LazyCell::new(|| UnitIndex::new(files));
        for file in self.system.files.iter().filter(|file| !file.public) {
            let rule = match &file.readers {
                Some(readers) => readers_rule(readers, &with)?,
                None => PathRule::Undeclared,
            };
            for path in self.paths_of(file)? {
                self.rules.paths.insert(path.to_string(), rule.clone());
            }
        }
        let files = units::unit_files(&mut self.without_units, self.below, self.contents);
        let without = LazyCell::new(|| UnitIndex::new(files));
        for (path, unit) in &self.unit_files {
            let states = UnitStates {
                with: with.unit_state(unit)?,
                without: without.unit_state(unit)?,
            };
            self.rules.units.insert(unit.clone(), states);
            self.rules
                .paths
                .insert(path.clone(), PathRule::Unit(unit.clone()));
        }
        Ok(())
    }

    fn paths_of(&self, file: &UserFile) -> Result<Vec<TreePath>, ComposeNodeError> {
        if !matches!(file.content, FileContent::Tree(_)) {
            return Ok(vec![file.path.clone()]);
        }
        let paths = self
            .contents
            .entries(file)?
            .into_iter()
            .map(|entry| entry.path);
        Ok(paths
            .filter(|path| !self.generated.contains(path))
            .collect())
    }

    fn add_generated(&mut self, layer: &LayerTree) {
        for (path, _) in layer.entries() {
            // In a persistent directory, generated files always follow the image. In /var they do not.
            let is_managed = self.generated.contains(path) && !path.is_within("var");
            let rule = if path.as_str() == state::INVENTORY
                || self.system.is_persistent(path) && !is_managed
            {
                PathRule::Persistent
            } else if layer.issued().contains(path) {
                PathRule::Certificate
            } else if is_managed && REREAD.iter().any(|reread| path.is_within(reread)) {
                PathRule::Readers {
                    restart: Vec::new(),
                    reload: Vec::new(),
                }
            } else if is_managed && forwarding::FILES.contains(&path.as_str()) {
                PathRule::Readers {
                    restart: vec![forwarding::UNIT.to_owned()],
                    reload: Vec::new(),
                }
            } else {
                continue;
            };
            self.rules.paths.insert(path.to_string(), rule);
        }
    }
}

fn affected_unit<'p>(path: &'p TreePath, kind: &'p Kind) -> Option<&'p str> {
    let parent = path.as_str().rsplit('/').nth(1)?;
    match kind {
        Kind::Directory | Kind::CharDevice { .. } => None,
        // An alias.
        Kind::Symlink(target) if parent == "system" && target != "/dev/null" => {
            target.rsplit('/').next()
        }
        Kind::File(_) | Kind::Symlink(_) => parent.strip_suffix(".d").or(Some(path.name())),
    }
}

fn readers_rule(
    readers: &FileReaders,
    units: &UnitIndex<impl UnitFiles>,
) -> Result<PathRule, ComposeNodeError> {
    let (mut restart, mut reload) = (Vec::new(), Vec::new());
    for unit in readers.restart.iter().chain(&readers.reload) {
        if units.unit_state(unit.as_str())?.kind == UnitKind::Job {
            continue;
        }
        if readers.restart.contains(unit) || !units.may_reload(unit.as_str())? {
            restart.push(unit.to_string());
        } else {
            reload.push(unit.to_string());
        }
    }
    Ok(PathRule::Readers { restart, reload })
}
