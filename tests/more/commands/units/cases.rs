//! Tables of cases, one per line: `NAME: LINE; LINE & NAME: LINE => MESSAGE`. Each name is a file,
//! or `toml` for sections of the recipe. Without a message, imgbuild must be silent.

use super::image::{OUTLINE, RECIPE, write};
use crate::support::fixtures::inputs::secret;
use imgbuild_base::{AccountIds, Epoch, Tree};
use imgbuild_cluster::{Composer, LowerLayers, RecipeFiles};
use imgbuild_system::check::NodeFiles;
use imgbuild_systemd::{ADMIN_DIR, UnitName};
use std::error::Error;
use std::path::Path;

pub(super) struct Case {
    pub(super) line: &'static str,
    pub(super) message: Option<&'static str>,
    /// Paths relative to the root, with their text.
    pub(super) files: Vec<(String, String)>,
    sections: String,
}

/// Files without an absolute path are in `dir`, unless they are units.
pub(super) fn parse(table: &'static str, dir: &str) -> Vec<Case> {
    let lines = table
        .lines()
        .filter(|line| !line.is_empty() && !line.starts_with('#'));
    lines.map(|line| Case::parse(line, dir)).collect()
}

/// Asserts that each case gets its message.
pub(super) fn assert_messages(cases: &[Case]) {
    let wrong = cases.iter().filter_map(|case| {
        let found = case
            .compose()
            .map_or_else(|error| error.to_string(), |(_, found)| found);
        let is_right = case
            .message
            .map_or(found.is_empty(), |it| found.contains(it));
        (!is_right).then(|| format!("{}\n    imgbuild: {found}", case.line))
    });
    assert_none(&wrong.collect::<Vec<_>>());
}

#[track_caller]
pub(super) fn assert_none(wrong: &[String]) {
    assert!(wrong.is_empty(), "\n{}", wrong.join("\n"));
}

impl Case {
    fn parse(line: &'static str, dir: &str) -> Self {
        let mut halves = line.split(" => ");
        let (mut files, mut sections) = (Vec::new(), String::new());
        for file in halves.next().unwrap().split(" & ") {
            let (name, text) = file.split_once(": ").unwrap();
            let text = text.replace("; ", "\n") + "\n";
            if name == "toml" {
                sections += &text;
            } else if name.parse::<UnitName>().is_ok() {
                sections += &format!("[[unit]]\nname = {name:?}\ncontent = {text:?}\n");
                files.push((format!("{ADMIN_DIR}/{name}"), text));
            } else {
                let path = name
                    .strip_prefix('/')
                    .map_or(format!("{dir}/{name}"), str::to_owned);
                sections += &format!("[[file]]\npath = '/{path}'\ncontent = {text:?}\n");
                files.push((path, text));
            }
        }
        Self {
            line,
            message: halves.next(),
            files,
            sections,
        }
    }

    pub(super) fn write_to(&self, root: &Path) {
        for (path, text) in &self.files {
            write(&root.join(path), text);
        }
    }

    /// Returns the node layer and the messages about it. A build for each case would be too slow.
    pub(super) fn compose(&self) -> Result<(Tree, String), Box<dyn Error>> {
        let recipe = imgbuild_recipe::load(&format!("{RECIPE}{}", self.sections), "case.toml")
            .map_err(|errors| format!("{:?}", errors.mistakes()))?;
        let (secret, sources, node) = (secret(), RecipeFiles::default(), &recipe.nodes[0]);
        let composer = Composer::new(&recipe, &secret, Epoch::from_u32(1_800_000_000), &sources)?;
        let mut outline = OUTLINE.clone();
        let accounts = composer.sysusers_lines(node, &LowerLayers::new(outline.clone())?)?;
        if !accounts.is_empty() {
            let made = imgbuild_system::with_accounts(&outline, &accounts, &AccountIds::default())?;
            for (path, entry) in made.iter() {
                outline.put(path.clone(), entry.clone());
            }
        }
        let below = LowerLayers::new(outline.clone())?;
        let layer = composer.build_node_layer(node, &below)?;
        let own = NodeFiles::new(&outline, &[], &layer);
        let review = own.review_services(&node.system);
        let mut found = composer.file_warnings(node, &below, &layer)?;
        for (level, all) in [
            ("error", own.find_errors()),
            ("error", review.errors),
            ("warning", review.warnings),
        ] {
            found.extend(
                all.iter()
                    .map(|it| format!("{level}: {}; {}", it.problem, it.instead)),
            );
        }
        Ok((layer, found.join("\n")))
    }
}
