//! `imgbuild init`: creates a recipe from flags and interactive prompts.

use super::args::InitArgs;
use super::prompts::{Interview, usual_file};
use crate::failure::Result;
use crate::messages::{self, Message};
use crate::terminal::Terminal;
use imgbuild_base::{AnyError, Events, Failure, counted};
use imgbuild_cluster::Quorum;
use imgbuild_engine::output::gitignore::{PrivateFile, keep_out_of_git};
use imgbuild_engine::output::{put_file, put_new_file};
use imgbuild_recipe::draft::Draft;
use std::io;
use std::path::Path;

/// Runs `imgbuild init`.
pub(crate) fn init(terminal: &Terminal, args: &InitArgs) -> Result<()> {
    if let Some(path) = args
        .out
        .as_ref()
        .filter(|path| !args.force && path.exists())
    {
        return Err(exists(path));
    }
    let draft = Interview::new(terminal, args)?.draft()?;
    let path = args
        .out
        .clone()
        .unwrap_or_else(|| usual_file(draft.name.as_str()));
    let text = draft.text();
    let recipe = imgbuild_recipe::load(&text, &path.display().to_string())?;
    write(&path, &text, args.force)?;
    keep_private(&draft, &path, &terminal.events());
    for warning in recipe.warned() {
        terminal.events().warn(warning);
    }
    let next = next(terminal, &draft, &path);
    terminal.summary(&format!(
        "wrote {}: {}. {}\n{}",
        path.display(),
        counted(recipe.nodes.len(), "node"),
        Quorum::of(recipe.members().count()),
        next.join("\n")
    ));
    terminal.message(&Message::Init(messages::program::Init {
        path,
        name: draft.name.to_string(),
        nodes: recipe.nodes.len(),
    }));
    Ok(())
}

/// Makes git ignore the files that will hold the cluster's keys and passphrases.
fn keep_private(draft: &Draft, recipe: &Path, events: &Events) {
    let secret = recipe.with_extension("secret");
    keep_out_of_git(PrivateFile::File(&secret), events);
    if let Some(wifi) = &draft.wifi {
        let passphrase = recipe
            .with_file_name("")
            .join(wifi.passphrase_file.as_path());
        keep_out_of_git(PrivateFile::File(&passphrase), events);
    }
    let name = recipe.file_stem().unwrap_or_default();
    keep_out_of_git(
        PrivateFile::Directory(&Path::new("images").join(name)),
        events,
    );
}

/// Returns the next steps, one per line.
fn next(terminal: &Terminal, draft: &Draft, path: &Path) -> Vec<String> {
    let argument = if path == usual_file(draft.name.as_str()) {
        draft.name.to_string()
    } else {
        path.display().to_string()
    };
    let mut lines = Vec::new();
    if let Some(wifi) = &draft.wifi {
        lines.push(format!(
            "put the passphrase of {} into {}",
            wifi.ssid,
            path.with_file_name("")
                .join(wifi.passphrase_file.as_path())
                .display()
        ));
    }
    let invocation = terminal.invocation().with_recipe(&argument);
    lines.push(format!("next: {}", invocation.command("lock NAME")));
    lines.push(format!("then: {}", invocation.command("build NAME")));
    lines
}

fn write(path: &Path, text: &str, force: bool) -> Result<()> {
    let dir = match path.parent() {
        Some(dir) if dir != Path::new("") => dir,
        _ => Path::new("."),
    };
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    fs_err::create_dir_all(dir)?;
    if force {
        return Ok(put_file(dir, &name, text.as_bytes(), 0o644)?);
    }
    match put_new_file(path, text.as_bytes(), 0o644) {
        Err(error) if error.kind() == io::ErrorKind::AlreadyExists => Err(exists(path)),
        done => Ok(done?),
    }
}

fn exists(path: &Path) -> AnyError {
    let error = Failure::Storage.error(format!("{} already exists", path.display()));
    error.hint("use another --name or --out FILE, or --force to overwrite it")
}
