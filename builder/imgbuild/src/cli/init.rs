//! `imgbuild init`: creates a recipe from flags and interactive prompts, or copies a built-in one.

use super::args::InitArgs;
use super::init_cluster;
use super::init_copy::{read_adaptation, update_copy};
use super::prompts::{Interview, default_file};
use crate::failure::Result;
use crate::messages::{self, Message};
use crate::terminal::Terminal;
use imgbuild_base::{AnyError, Events, Failure, counted, input};
use imgbuild_cluster::Quorum;
use imgbuild_engine::output::gitignore::{PrivateFile, keep_out_of_git};
use imgbuild_engine::output::{put_new_file, put_text};
use imgbuild_engine::project::origin::Origin;
use imgbuild_engine::project::secret::record::SecretRecord;
use imgbuild_recipe::Recipe;
use imgbuild_recipe::builtin::{BuiltinRecipe, rename_cluster};
use std::io;
use std::path::{Path, PathBuf};

/// Runs `imgbuild init`.
pub(crate) fn init(terminal: &Terminal, args: &InitArgs) -> Result<()> {
    if let Some(recipe) = &args.update {
        return update_copy(terminal, recipe, args);
    }
    if args.dry_run {
        // clap waives `requires` if an option that conflicts with --update is present.
        let error = Failure::Usage.error("--dry-run works only with --update");
        return Err(error.hint("remove it: `init` overwrites no file without --force"));
    }
    if let Some(path) = args
        .out
        .as_ref()
        .filter(|path| !args.force && path.exists())
    {
        return Err(already_exists_error(path));
    }
    if let Some(builtin) = args.from {
        return copy_builtin(terminal, args, builtin);
    }
    let (draft, plan) = match &args.cluster.from_cluster {
        Some(at) => {
            let (draft, plan) = init_cluster::describe(terminal, args, at)?;
            (draft, Some(plan))
        }
        None => (Interview::new(terminal, args)?.complete_draft()?, None),
    };
    let path = args
        .out
        .clone()
        .unwrap_or_else(|| default_file(draft.name.as_str()));
    let text = draft.render();
    let recipe = imgbuild_recipe::load(&text, &path.display().to_string())?;
    write_recipe(&path, &text, args.force)?;
    let passphrase = draft.wifi.as_ref().map(|wifi| {
        let file = path.with_file_name("").join(wifi.passphrase_file.as_path());
        keep_out_of_git(PrivateFile::File(&file), &terminal.events());
        format!(
            "put the passphrase of {} into {}",
            wifi.ssid,
            file.display()
        )
    });
    let start = match plan {
        Some(plan) => InitialState::Running(passphrase.into_iter().chain([plan]).collect()),
        None => InitialState::New(passphrase),
    };
    report_new_recipe(terminal, &recipe, path, start);
    Ok(())
}

/// Writes a built-in recipe under a new name, with its files in a directory of that name.
fn copy_builtin(terminal: &Terminal, args: &InitArgs, builtin: &BuiltinRecipe) -> Result<()> {
    let mut source = builtin.to_source();
    source.text = read_adaptation(args)?.apply_to(builtin.text)?;
    let mut recipe = source.load()?.recipe;
    if let Some(name) = &args.name {
        recipe.cluster.name = name.clone();
    }
    let name = &recipe.cluster.name;
    let path = args
        .out
        .clone()
        .unwrap_or_else(|| default_file(name.as_str()));
    let files = builtin.files_in(name.as_str());
    let files = files.map(|(file, text)| (path.with_file_name("").join(file), text.to_owned()));
    // The recipe comes last, so that it never exists without its files.
    let mut missing: Vec<_> = files
        .chain([(
            path.clone(),
            rename_cluster(&source.text, builtin.name, name.as_str())?,
        )])
        .collect();
    // A file that an interrupted run wrote is no obstacle.
    let is_written = |file: &Path, text: &str| {
        file != path && input::read(file).is_ok_and(|old| old == text.as_bytes())
    };
    missing.retain(|(file, text)| !is_written(file, text));
    if let Some((file, _)) = missing
        .iter()
        .rfind(|(file, _)| !args.force && file.exists())
    {
        let error = already_exists_error(file);
        return Err(if builtin.files.is_empty() || *file != path {
            error
        } else {
            error.hint(format!(
                "to update that copy and keep your changes, run `imgbuild init --update {}`; for a \
                 second one, use another --name",
                path.display()
            ))
        });
    }
    let is_continued = name.as_str() == builtin.name && continue_cluster(terminal, builtin, &path)?;
    for (file, text) in &missing {
        write_recipe(file, text, args.force)?;
    }
    if !builtin.files.is_empty() {
        Origin::for_copy(builtin, name)?.write_record(&path)?;
    }
    let start = if is_continued {
        InitialState::Continued
    } else if source.text == builtin.text {
        InitialState::New(Some("edit its board, network and nodes".to_owned()))
    } else {
        InitialState::New(Some(
            "check its board, gateway and other addresses".to_owned(),
        ))
    };
    report_new_recipe(terminal, &recipe, path, start);
    Ok(())
}

/// Gives the copy at `path` the lock and the secret of a built-in recipe that was built in this
/// directory, so that it describes the same cluster. Returns whether there is such a cluster.
fn continue_cluster(terminal: &Terminal, builtin: &BuiltinRecipe, path: &Path) -> Result<bool> {
    let secret = PathBuf::from(format!("{}.secret", builtin.name));
    let is_built = SecretRecord::from_output(&Path::new("images").join(builtin.name)).is_some();
    let (lock, copy) = (path.with_extension("lock"), path.with_extension("secret"));
    // An earlier copy has its own lock and secret, and the images may be its own.
    let is_in_use = imgbuild_recipe::find(builtin.name, Path::new(""))?
        .lock_path()
        .is_none();
    if path.exists() || !is_in_use || !is_built && !secret.is_file() {
        return Ok(false);
    }
    if !lock.exists() {
        write_recipe(&lock, builtin.lock, false)?;
    }
    if secret.is_file() && !copy.exists() {
        keep_out_of_git(PrivateFile::NewSecret(&copy), &terminal.events());
        put_new_file(&copy, &input::read(&secret)?, 0o600)?;
        terminal.events().note(format!(
            "copied the cluster's secret from {} to {}",
            secret.display(),
            copy.display()
        ));
    }
    Ok(true)
}

/// The state in which a new recipe starts.
enum InitialState {
    /// It has no lock yet. The text is a step that comes first.
    New(Option<String>),
    /// It describes a cluster that was built from the built-in recipe.
    Continued,
    /// It describes a cluster that was set up by hand. The texts are the steps that move it.
    Running(Vec<String>),
}

/// Reports the new recipe and the next steps.
fn report_new_recipe(terminal: &Terminal, recipe: &Recipe, path: PathBuf, start: InitialState) {
    ignore_private_files(&path, &terminal.events());
    for warning in recipe.warning_messages() {
        terminal.events().warn(warning);
    }
    let name = recipe.cluster.name.to_string();
    let argument = if path == default_file(&name) {
        name.clone()
    } else {
        path.display().to_string()
    };
    let invocation = terminal.invocation().with_recipe(&argument);
    // On a terminal, a build also locks.
    let commands = if terminal.can_ask() {
        &["build NAME"][..]
    } else {
        &["lock NAME", "build NAME"]
    };
    let next: Vec<String> = match start {
        InitialState::New(first) => {
            let steps = ["next", "then"]
                .iter()
                .zip(commands)
                .map(|(when, command)| {
                    format!("{when}: {}", invocation.follow_up_command(command))
                });
            first.into_iter().chain(steps).collect()
        }
        InitialState::Running(steps) => steps,
        InitialState::Continued => vec![format!(
            "it continues the cluster that was built here, with the same lock. After an edit: {}",
            invocation.follow_up_command(commands[0])
        )],
    };
    terminal.print_summary(&format!(
        "wrote {}: {}. {}\n{}",
        path.display(),
        counted(recipe.nodes.len(), "node"),
        Quorum::of(recipe.members().count()),
        next.join("\n")
    ));
    terminal.print_json(&Message::Init(messages::program::Init {
        path,
        name,
        nodes: recipe.nodes.len(),
    }));
}

/// Makes git ignore the files that will hold the cluster's keys.
fn ignore_private_files(recipe: &Path, events: &Events) {
    let secret = recipe.with_extension("secret");
    keep_out_of_git(PrivateFile::NewSecret(&secret), events);
    let name = recipe.file_stem().unwrap_or_default();
    keep_out_of_git(
        PrivateFile::Directory(&Path::new("images").join(name)),
        events,
    );
}

fn write_recipe(path: &Path, text: &str, force: bool) -> Result<()> {
    let dir = match path.parent() {
        Some(dir) if dir != Path::new("") => dir,
        _ => Path::new("."),
    };
    fs_err::create_dir_all(dir)?;
    if force {
        return Ok(put_text(path, text)?);
    }
    match put_new_file(path, text.as_bytes(), 0o644) {
        Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {
            Err(already_exists_error(path))
        }
        done => Ok(done?),
    }
}

fn already_exists_error(path: &Path) -> AnyError {
    let error = Failure::Storage.error(format!("{} already exists", path.display()));
    error.hint("use another --name or --out FILE, or --force to overwrite it")
}
