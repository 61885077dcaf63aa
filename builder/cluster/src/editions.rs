//! Finds the templates that the current edition would render differently.

use crate::ComposeNodeError;
use crate::render::context::{self, Scope};
use crate::render::{RenderSettings, RenderedTemplate, render};
use imgbuild_base::TreePath;
use imgbuild_recipe::Recipe;
use imgbuild_recipe::resolved::{ContentSource, Edition, Warning};
use imgbuild_recipe::values::SourcePath;
use std::collections::BTreeMap;

/// Returns a warning for each template that the next lock would change. Templates that cannot be
/// read or rendered today are left to the commands that need them.
pub fn edition_warnings(
    recipe: &Recipe,
    read: &dyn Fn(&SourcePath) -> Option<Vec<u8>>,
) -> Vec<Warning> {
    if !recipe.cluster.edition.warns_about_changes() {
        return Vec::new();
    }
    let mut changes = BTreeMap::new();
    for (scope, path, content) in list_content_sources(recipe) {
        if let Some(ContentSource::Template(template)) = content
            && !changes.contains_key(template)
            && let Some(source) = read(template)
        {
            let context = context::build(recipe, scope, path, &source);
            let [old, new] = [Edition::First, Edition::Second].map(|edition| {
                render(
                    "",
                    &source,
                    &context,
                    RenderSettings {
                        edition,
                        ..RenderSettings::of(recipe)
                    },
                    None,
                )
            });
            let change = old.ok().and_then(|old| describe_change(&old.text, new));
            changes.extend(change.map(|change| (template, change)));
        }
    }
    let warnings = changes
        .into_iter()
        .map(|(template, change)| Warning::TemplateEdition {
            template: template.to_string(),
            change,
        });
    warnings.collect()
}

pub(crate) fn list_content_sources(
    recipe: &Recipe,
) -> Vec<(Scope<'_>, Option<&TreePath>, Option<&ContentSource>)> {
    let mut all = Vec::new();
    for node in &recipe.nodes {
        let (scope, system) = (Scope::Node(node), &node.system);
        all.extend(
            system
                .files
                .iter()
                .map(|file| (scope, Some(&file.path), file.content.data())),
        );
        all.extend(
            system
                .units
                .iter()
                .map(|unit| (scope, None, unit.action.content())),
        );
    }
    all.extend(
        recipe
            .admin_files
            .iter()
            .map(|file| (Scope::Admin, None, Some(&file.content))),
    );
    all
}

/// Quotes no rendered text, since variables may be passwords.
fn describe_change(old: &str, new: Result<RenderedTemplate, ComposeNodeError>) -> Option<String> {
    match new {
        Ok(new) if new.text == old => None,
        Ok(new) => {
            let lines = old
                .split_inclusive('\n')
                .zip(new.text.split_inclusive('\n'));
            let line = 1 + lines.take_while(|(old, new)| old == new).count();
            Some(format!("its output differs starting at line {line}"))
        }
        Err(ComposeNodeError::Render(errors)) => Some(format!(
            "it has an error ({})",
            errors.mistakes().first()?.message
        )),
        Err(error) => Some(error.to_string()),
    }
}
