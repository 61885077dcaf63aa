//! Commands about the program itself: recipes, completions, manual pages, references.

use super::args::{Topic, complete};
use super::manual;
use crate::failure::{PrintError, Result};
use crate::messages::program::Reference;
use crate::messages::{self, Message};
use crate::terminal::{Terminal, render_table};
use imgbuild_recipe::RecipeOrigin;
use std::path::Path;

/// Runs `imgbuild recipes`.
pub(crate) fn recipes(terminal: &Terminal) -> Result<()> {
    let found = imgbuild_recipe::list(Path::new(""))?;
    let listed: Vec<_> = found
        .iter()
        .map(|source| messages::program::Recipe {
            name: source.name.clone(),
            origin: match &source.origin {
                RecipeOrigin::File(path) => path.display().to_string(),
                RecipeOrigin::Builtin { .. } => "built in".to_owned(),
            },
            about: source.summary().to_owned(),
        })
        .collect();
    let rows: Vec<Vec<String>> = listed
        .iter()
        .map(|one| vec![one.name.clone(), one.origin.clone(), one.about.clone()])
        .collect();
    terminal.print_result(&render_table(&["recipe", "from", "what it is"], &rows));
    terminal.print_json(&Message::Recipes(listed));
    Ok(())
}

/// Runs `imgbuild completions`.
pub(crate) fn completions(terminal: &Terminal, shell: clap_complete::Shell) -> Result<()> {
    let script = complete::script(shell).map_err(PrintError::Script)?;
    terminal.print_result(&script);
    terminal.print_json(&Message::Completions(messages::program::Completions {
        shell: shell.to_string(),
        script,
    }));
    Ok(())
}

/// Runs `imgbuild man`, which writes a page for the program and for each command.
pub(crate) fn man(terminal: &Terminal, dir: &Path) -> Result<()> {
    fs_err::create_dir_all(dir)?;
    let pages = manual::write(dir)?;
    terminal.print_json(&Message::Man(messages::program::Man { pages }));
    Ok(())
}

/// Runs `imgbuild reference`.
pub(crate) fn reference(terminal: &Terminal, topic: Topic, schema: bool) -> Result<()> {
    let mut message = Reference::default();
    if schema {
        let schema = match topic {
            Topic::Recipe | Topic::EtcdOptions => imgbuild_recipe::schema(),
            Topic::Output => messages::schema(),
        };
        terminal.print_result(&serde_json::to_string_pretty(&schema).map_err(PrintError::Json)?);
        message.schema = Some(schema);
    } else {
        let text = match topic {
            Topic::Recipe => imgbuild_recipe::reference(),
            Topic::EtcdOptions => imgbuild_recipe::etcd_options_reference(),
            Topic::Output => messages::reference(),
        };
        terminal.print_result(&text);
        message.markdown = Some(text);
    }
    terminal.print_json(&Message::Reference(message));
    Ok(())
}
