//! ln(1), link(1), readlink(1), realpath(1), dirname(1), basename(1).

use super::backup::make_backup;
use super::options::{OptionGrammar, ParsedOptions, Takes};
use crate::{CommandStatus, FileError, Follow, InterpretError, Invocation};
use imgbuild_base::Kind;

/// Creates links. A hard link is emulated with a copy.
pub(super) fn ln(call: &mut Invocation<'_>) -> Result<CommandStatus, InterpretError> {
    const GRAMMAR: OptionGrammar = OptionGrammar {
        short: "bfiLnPrsS:t:Tv",
        long: &[
            ("backup", 'b', Takes::Maybe),
            ("force", 'f', Takes::Nothing),
            ("no-dereference", 'n', Takes::Nothing),
            ("no-target-directory", 'T', Takes::Nothing),
            ("relative", 'r', Takes::Nothing),
            ("suffix", 'S', Takes::Value),
            ("symbolic", 's', Takes::Nothing),
            ("target-directory", 't', Takes::Value),
            ("verbose", 'v', Takes::Nothing),
        ],
        anywhere: true,
    };
    let options = ParsedOptions::read(call, &GRAMMAR)?;
    let mut sources = options.operands.clone();
    let target = match options.value('t') {
        Some(target) => target.to_owned(),
        None if sources.len() == 1 => ".".to_owned(),
        None => match sources.pop() {
            Some(target) => target,
            None => {
                call.complain("missing file operand")?;
                return Ok(CommandStatus::FAILURE);
            }
        },
    };
    let absolute = call.process.absolute(&target);
    let is_link = call
        .world
        .files
        .stat(&absolute, Follow::No)
        .is_ok_and(|entry| matches!(entry.kind, Kind::Symlink(_)));
    let into = !options.has("T")
        && call.world.files.is_directory(&absolute)
        && !(options.has("n") && is_link);
    if !into && sources.len() > 1 {
        call.complain(format!("target '{target}': {}", FileError::NotDirectory))?;
        return Ok(CommandStatus::FAILURE);
    }
    let mut status = CommandStatus::SUCCESS;
    for source in sources {
        call.step(1)?;
        let name = source
            .trim_end_matches('/')
            .rsplit('/')
            .next()
            .unwrap_or(&source);
        let to = if into {
            format!("{}/{name}", target.trim_end_matches('/'))
        } else {
            target.clone()
        };
        let path = call.process.absolute(&to);
        make_backup(call, &options, &path)?;
        if let Err(error) = link_one(call, &source, &to, &options) {
            call.complain(format!("failed to create link '{to}': {error}"))?;
            status = CommandStatus::FAILURE;
        }
    }
    Ok(status)
}

fn link_one(
    call: &mut Invocation<'_>,
    source: &str,
    to: &str,
    options: &ParsedOptions,
) -> Result<(), FileError> {
    let path = call.process.absolute(to);
    let old = call.world.files.stat(&path, Follow::No).ok();
    if old.is_some_and(|old| options.has("f") && !matches!(old.kind, Kind::Directory)) {
        let same = !options.has("s") && {
            let source = call.world.files.canonical(&call.process.absolute(source));
            source.ok() == call.world.files.canonical(&path).ok()
        };
        if same {
            return Err(FileError::Exists);
        }
        call.world.files.unlink(&path)?;
    }
    if options.has("s") {
        let target = if options.has("r") {
            let from = call.world.files.canonical(&call.process.absolute(source))?;
            let parent = path
                .trim_end_matches('/')
                .rsplit_once('/')
                .map_or("", |(dir, _)| dir);
            let parent = call.world.files.canonical(&format!("{parent}/"))?;
            relative_path(&from, &parent)
        } else {
            source.to_owned()
        };
        return call.world.files.symlink(&target, &path);
    }
    let source = call.process.absolute(source);
    let entry = call.world.files.stat(&source, Follow::No)?;
    if matches!(entry.kind, Kind::Directory) {
        return Err(FileError::NotPermitted);
    }
    call.world.files.create(&path, entry)
}

/// Implements `link FILE NAME`.
pub(super) fn link(call: &mut Invocation<'_>) -> Result<CommandStatus, InterpretError> {
    ln(call)
}

/// Returns `path` relative to the directory `from`. Both must be absolute and free of symlinks.
fn relative_path(path: &str, from: &str) -> String {
    let parts = |text: &str| -> Vec<String> {
        text.split('/')
            .filter(|part| !part.is_empty())
            .map(str::to_owned)
            .collect()
    };
    let (path, from) = (parts(path), parts(from));
    let common = path
        .iter()
        .zip(&from)
        .take_while(|(one, two)| one == two)
        .count();
    let up = std::iter::repeat_n("..".to_owned(), from.len() - common);
    let way: Vec<String> = up.chain(path[common..].iter().cloned()).collect();
    if way.is_empty() {
        ".".to_owned()
    } else {
        way.join("/")
    }
}

/// Prints symlink targets, or canonical paths with `-f`, `-e` or `-m`.
pub(super) fn readlink(call: &mut Invocation<'_>) -> Result<CommandStatus, InterpretError> {
    const GRAMMAR: OptionGrammar = OptionGrammar {
        short: "efmnqsvz",
        long: &[
            ("canonicalize", 'f', Takes::Nothing),
            ("canonicalize-existing", 'e', Takes::Nothing),
            ("canonicalize-missing", 'm', Takes::Nothing),
            ("no-newline", 'n', Takes::Nothing),
            ("quiet", 'q', Takes::Nothing),
            ("zero", 'z', Takes::Nothing),
        ],
        anywhere: true,
    };
    let options = ParsedOptions::read(call, &GRAMMAR)?;
    let end = match (options.has("z"), options.has("n")) {
        (true, _) => "\0",
        (false, true) => "",
        (false, false) => "\n",
    };
    let mut status = CommandStatus::SUCCESS;
    for operand in &options.operands {
        let path = call.process.absolute(operand);
        let answer = match options.last_of("efm") {
            Some(letter) => canonicalize_path(call, &path, letter),
            None => match call
                .world
                .files
                .stat(&path, Follow::No)
                .map(|entry| entry.kind)
            {
                Ok(Kind::Symlink(target)) => Ok(target),
                Ok(_) => Err(FileError::Invalid),
                Err(error) => Err(error),
            },
        };
        match answer {
            Ok(text) => call.print(&format!("{text}{end}"))?,
            Err(error) => {
                if options.has("v") {
                    call.complain(format!("{operand}: {error}"))?;
                }
                status = CommandStatus::FAILURE;
            }
        }
    }
    Ok(status)
}

/// Canonicalizes a path. Mode `e` requires all components to exist, `f` all but the last, and `m`
/// none.
fn canonicalize_path(
    call: &mut Invocation<'_>,
    path: &str,
    letter: char,
) -> Result<String, FileError> {
    let files = &mut call.world.files;
    match letter {
        'e' if !files.exists(path) => Err(FileError::NotFound),
        'm' => {
            let mut base = path.to_owned();
            let mut rest = Vec::new();
            loop {
                if let Ok(found) = files.canonical(&base) {
                    rest.push(found.trim_end_matches('/').to_owned());
                    rest.reverse();
                    let joined = rest.join("/");
                    return Ok(if joined.is_empty() {
                        "/".to_owned()
                    } else {
                        joined
                    });
                }
                let Some((parent, name)) = base.rsplit_once('/') else {
                    return Err(FileError::NotFound);
                };
                rest.push(name.to_owned());
                base = if parent.is_empty() {
                    "/".to_owned()
                } else {
                    parent.to_owned()
                };
            }
        }
        _ => files
            .canonical(path.trim_end_matches('/'))
            .or_else(|error| match path.trim_end_matches('/') {
                "" => Ok("/".to_owned()),
                _ => Err(error),
            }),
    }
}

/// Prints paths with symlinks resolved.
pub(super) fn realpath(call: &mut Invocation<'_>) -> Result<CommandStatus, InterpretError> {
    const GRAMMAR: OptionGrammar = OptionGrammar {
        short: "eELmPqsz",
        long: &[
            ("canonicalize-existing", 'e', Takes::Nothing),
            ("canonicalize-missing", 'm', Takes::Nothing),
            ("no-symlinks", 's', Takes::Nothing),
            ("quiet", 'q', Takes::Nothing),
            ("relative-to", 'r', Takes::Value),
            ("strip", 's', Takes::Nothing),
            ("zero", 'z', Takes::Nothing),
        ],
        anywhere: true,
    };
    let options = ParsedOptions::read(call, &GRAMMAR)?;
    if options.has("s") {
        return Err(call.unknown_argument("--no-symlinks"));
    }
    let letter = options.last_of("em").unwrap_or('f');
    let base = match options.value('r') {
        Some(base) => canonicalize_path(call, &call.process.absolute(base), 'm').ok(),
        None => None,
    };
    let mut status = CommandStatus::SUCCESS;
    for operand in &options.operands {
        let path = call.process.absolute(operand);
        match canonicalize_path(call, &path, letter) {
            Ok(path) => {
                let path = base
                    .as_ref()
                    .map_or_else(|| path.clone(), |base| relative_path(&path, base));
                let end = if options.has("z") { "\0" } else { "\n" };
                call.print(&format!("{path}{end}"))?;
            }
            Err(error) => {
                status = CommandStatus::FAILURE;
                if !options.has("q") {
                    call.complain(format!("{operand}: {error}"))?;
                }
            }
        }
    }
    Ok(status)
}

/// Prints each path without its last component.
pub(super) fn dirname(call: &mut Invocation<'_>) -> Result<CommandStatus, InterpretError> {
    const GRAMMAR: OptionGrammar = OptionGrammar {
        short: "z",
        long: &[("zero", 'z', Takes::Nothing)],
        anywhere: true,
    };
    let options = ParsedOptions::read(call, &GRAMMAR)?;
    let end = if options.has("z") { "\0" } else { "\n" };
    for path in &options.operands {
        let trimmed = path.trim_end_matches('/');
        let text = match trimmed.rsplit_once('/') {
            _ if trimmed.is_empty() && !path.is_empty() => "/",
            Some((directory, _)) if directory.trim_end_matches('/').is_empty() => "/",
            Some((directory, _)) => directory.trim_end_matches('/'),
            None => ".",
        };
        call.print(&format!("{text}{end}"))?;
    }
    Ok(CommandStatus::of(!options.operands.is_empty()))
}

/// Prints the last component of each path, with an optional suffix removed.
pub(super) fn basename(call: &mut Invocation<'_>) -> Result<CommandStatus, InterpretError> {
    const GRAMMAR: OptionGrammar = OptionGrammar {
        short: "as:z",
        long: &[
            ("multiple", 'a', Takes::Nothing),
            ("suffix", 's', Takes::Value),
            ("zero", 'z', Takes::Nothing),
        ],
        anywhere: false,
    };
    let mut options = ParsedOptions::read(call, &GRAMMAR)?;
    let mut suffix = options.value('s').unwrap_or_default().to_owned();
    if !options.has("as") && options.operands.len() == 2 {
        suffix = options.operands.pop().unwrap_or_default();
    }
    let end = if options.has("z") { "\0" } else { "\n" };
    for path in &options.operands {
        let trimmed = path.trim_end_matches('/');
        let name = match trimmed.rsplit('/').next() {
            Some("") | None if !path.is_empty() => "/",
            Some(name) => name,
            None => "",
        };
        let name = match name.strip_suffix(suffix.as_str()) {
            Some(short) if !short.is_empty() => short,
            _ => name,
        };
        call.print(&format!("{name}{end}"))?;
    }
    Ok(CommandStatus::of(!options.operands.is_empty()))
}
