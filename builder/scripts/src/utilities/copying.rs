//! cp(1), mv(1), install(1).

use super::backup::make_backup;
use super::create::make_parents;
use super::mode::ModeChange;
use super::options::{OptionGrammar, ParsedOptions, Takes};
use super::ownership::owner_of;
use crate::{CommandStatus, FileError, Follow, InterpretError, Invocation};
use imgbuild_base::{Entry, Kind, Meta};

/// Settings for a copy operation.
struct CopyJob<'o> {
    options: &'o ParsedOptions,
    /// Whether to preserve the owner, mode and mtime.
    preserve: bool,
    recursive: bool,
}

/// Copies files and directories.
pub(super) fn cp(call: &mut Invocation<'_>) -> Result<CommandStatus, InterpretError> {
    const GRAMMAR: OptionGrammar = OptionGrammar {
        short: "abdfHilLnpPrRsS:t:TuvxZ",
        long: &[
            ("archive", 'a', Takes::Nothing),
            ("dereference", 'L', Takes::Nothing),
            ("force", 'f', Takes::Nothing),
            ("interactive", 'i', Takes::Nothing),
            ("link", 'l', Takes::Nothing),
            ("no-clobber", 'n', Takes::Nothing),
            ("no-dereference", 'P', Takes::Nothing),
            ("no-preserve", 'N', Takes::Value),
            ("no-target-directory", 'T', Takes::Nothing),
            ("one-file-system", 'x', Takes::Nothing),
            ("parents", 'A', Takes::Nothing),
            ("preserve", 'p', Takes::Maybe),
            ("recursive", 'r', Takes::Nothing),
            ("reflink", 'x', Takes::Maybe),
            ("remove-destination", 'f', Takes::Nothing),
            ("sparse", 'x', Takes::Value),
            ("symbolic-link", 's', Takes::Nothing),
            ("target-directory", 't', Takes::Value),
            ("update", 'u', Takes::Maybe),
            ("verbose", 'v', Takes::Nothing),
        ],
        anywhere: true,
    };
    let options = ParsedOptions::read(call, &GRAMMAR)?;
    if options.has("N") {
        return Err(call.unknown_argument("-N"));
    }
    let copying = CopyJob {
        options: &options,
        preserve: options.has("ap"),
        recursive: options.has("arR"),
    };
    each_pair(call, &options, |call, from, to| {
        copying.copy(call, from, to, true)
    })
}

/// Calls `act` with each source and its destination.
fn each_pair(
    call: &mut Invocation<'_>,
    options: &ParsedOptions,
    mut act: impl FnMut(&mut Invocation<'_>, &str, &str) -> Result<bool, InterpretError>,
) -> Result<CommandStatus, InterpretError> {
    let mut sources = options.operands.clone();
    let target = match options.value('t') {
        Some(target) => target.to_owned(),
        None => match sources.pop() {
            Some(target) if !sources.is_empty() => target,
            Some(operand) => {
                call.complain(format!(
                    "missing destination file operand after '{operand}'"
                ))?;
                return Ok(CommandStatus::FAILURE);
            }
            None => {
                call.complain("missing file operand")?;
                return Ok(CommandStatus::FAILURE);
            }
        },
    };
    let absolute = call.process.absolute(&target);
    let into = !options.has("T") && call.world.files.is_directory(&absolute);
    if !into && (sources.len() > 1 || options.has("t")) {
        call.complain(format!("target '{target}': {}", FileError::NotDirectory))?;
        return Ok(CommandStatus::FAILURE);
    }
    let mut good = true;
    for source in sources {
        call.step(1)?;
        let to = if into && options.has("A") {
            copy_parents(call, &source, &target)
        } else if into {
            let name = source
                .trim_end_matches('/')
                .rsplit('/')
                .next()
                .unwrap_or(&source);
            // The contents of `dir/.` are copied directly into the target.
            match name {
                "." | ".." | "" => target.clone(),
                name => format!("{}/{name}", target.trim_end_matches('/')),
            }
        } else {
            target.clone()
        };
        good &= act(call, &source, &to)?;
    }
    Ok(CommandStatus::of(good))
}

/// Creates the directories of `source` below `target`, for `--parents`. Returns the path of its copy.
fn copy_parents(call: &mut Invocation<'_>, source: &str, target: &str) -> String {
    for (end, _) in source.match_indices('/') {
        let [old, new] = [
            source[..end].to_owned(),
            format!("{target}/{}", &source[..end]),
        ]
        .map(|it| call.process.absolute(&it));
        if let Ok(entry) = call.world.files.stat(&old, Follow::Yes) {
            call.world.files.make_directory(&new, entry.meta.mode).ok();
        }
    }
    format!("{target}/{source}")
}

impl CopyJob<'_> {
    fn copy(
        &self,
        call: &mut Invocation<'_>,
        from: &str,
        to: &str,
        top: bool,
    ) -> Result<bool, InterpretError> {
        // Deep paths cost more to resolve.
        call.step(1 + to.matches('/').count())?;
        let source = call.process.absolute(from);
        let follow = match self.options.last_of("aHLPd") {
            Some('L') => Follow::Yes,
            Some('H') if top => Follow::Yes,
            Some(_) => Follow::No,
            None if self.recursive => Follow::No,
            None => Follow::Yes,
        };
        let entry = match call.world.files.stat(&source, follow) {
            Ok(entry) => entry,
            Err(error) => {
                call.complain(format!("cannot stat '{from}': {error}"))?;
                return Ok(false);
            }
        };
        let target = call.process.absolute(to);
        let existing = call.world.files.stat(&target, Follow::No).ok();
        if self.options.has("n") && existing.is_some() && !matches!(entry.kind, Kind::Directory) {
            return Ok(true);
        }
        if self.options.has("u")
            && let Ok(old) = call.world.files.stat(&target, Follow::Yes)
            && old.meta.mtime >= entry.meta.mtime
            && !matches!(entry.kind, Kind::Directory)
        {
            return Ok(true);
        }
        make_backup(call, self.options, &target)?;
        let existing = call.world.files.stat(&target, Follow::No).ok();
        let result = match &entry.kind {
            Kind::Directory if !self.recursive => {
                call.complain(format!("-r not specified; omitting directory '{from}'"))?;
                return Ok(false);
            }
            Kind::Directory => return self.copy_directory(call, from, to, &entry),
            Kind::File(_) if self.options.has("s") => call.world.files.symlink(from, &target),
            _ => self.create_copy(call, &source, &target, &entry, existing.as_ref()),
        };
        self.report_failure(call, result, to)
    }

    fn report_failure(
        &self,
        call: &mut Invocation<'_>,
        result: Result<(), FileError>,
        to: &str,
    ) -> Result<bool, InterpretError> {
        match result {
            Ok(()) => Ok(true),
            Err(error) => {
                call.complain(format!("cannot create '{to}': {error}"))?;
                Ok(false)
            }
        }
    }

    fn create_copy(
        &self,
        call: &mut Invocation<'_>,
        source: &str,
        target: &str,
        entry: &Entry,
        existing: Option<&Entry>,
    ) -> Result<(), FileError> {
        let files = &mut call.world.files;
        let same = files.canonical(source).ok() == files.canonical(target).ok();
        if same && existing.is_some() && matches!(entry.kind, Kind::File(_)) {
            return Err(FileError::Exists);
        }
        let into_existing = matches!(entry.kind, Kind::File(_))
            && files
                .stat(target, Follow::Yes)
                .is_ok_and(|old| !matches!(old.kind, Kind::Directory));
        match &entry.kind {
            // Overwriting a file replaces its contents but keeps its owner and mode.
            Kind::File(body) if into_existing => {
                files.write(target, body.bytes().clone(), 0o666)?;
            }
            _ => {
                if let Some(old) = existing {
                    match old.kind {
                        Kind::Directory => return Err(FileError::IsDirectory),
                        _ => files.unlink(target)?,
                    }
                }
                let mode = entry.meta.mode & 0o777 & !call.process.umask;
                let mode = match entry.kind {
                    Kind::Symlink(_) => 0o777,
                    _ => mode,
                };
                files.create_own(target, mode, entry.kind.clone())?;
            }
        }
        if self.preserve {
            let follow = match entry.kind {
                Kind::Symlink(_) => Follow::No,
                _ => Follow::Yes,
            };
            files.change(target, follow, |meta| *meta = entry.meta)?;
        }
        Ok(())
    }

    fn copy_directory(
        &self,
        call: &mut Invocation<'_>,
        from: &str,
        to: &str,
        entry: &Entry,
    ) -> Result<bool, InterpretError> {
        let (source, target) = (call.process.absolute(from), call.process.absolute(to));
        let real = call.world.files.canonical(&source);
        if let (Ok(real), Ok(inside)) = (real, call.world.files.canonical(&target))
            && inside.starts_with(&format!("{}/", real.trim_end_matches('/')))
        {
            call.complain(format!(
                "cannot copy a directory, '{from}', into itself, '{to}'"
            ))?;
            return Ok(false);
        }
        let mut good = true;
        if !call.world.files.is_directory(&target) {
            let mode = entry.meta.mode & 0o777 & !call.process.umask;
            let made = call.world.files.make_directory(&target, mode);
            if !self.report_failure(call, made, to)? {
                return Ok(false);
            }
        }
        for name in call.world.files.list(&source).unwrap_or_default() {
            let below = format!("{}/{name}", from.trim_end_matches('/'));
            let target = format!("{}/{name}", to.trim_end_matches('/'));
            good &= self.copy(call, &below, &target, false)?;
        }
        if self.preserve {
            call.world
                .files
                .change(&target, Follow::Yes, |meta| *meta = entry.meta)
                .ok();
        }
        Ok(good)
    }
}

/// Moves files and directories.
pub(super) fn mv(call: &mut Invocation<'_>) -> Result<CommandStatus, InterpretError> {
    const GRAMMAR: OptionGrammar = OptionGrammar {
        short: "bfinS:t:TuvZ",
        long: &[
            ("backup", 'b', Takes::Maybe),
            ("force", 'f', Takes::Nothing),
            ("interactive", 'i', Takes::Nothing),
            ("no-clobber", 'n', Takes::Nothing),
            ("no-target-directory", 'T', Takes::Nothing),
            ("suffix", 'S', Takes::Value),
            ("target-directory", 't', Takes::Value),
            ("update", 'u', Takes::Maybe),
            ("verbose", 'v', Takes::Nothing),
        ],
        anywhere: true,
    };
    let options = ParsedOptions::read(call, &GRAMMAR)?;
    each_pair(call, &options, |call, from, to| {
        let (source, target) = (call.process.absolute(from), call.process.absolute(to));
        let old = call.world.files.stat(&target, Follow::No).ok();
        if options.has("n") && old.is_some() {
            return Ok(true);
        }
        if options.has("u")
            && let (Some(old), Ok(new)) = (&old, call.world.files.stat(&source, Follow::No))
            && old.meta.mtime >= new.meta.mtime
        {
            return Ok(true);
        }
        if call.world.files.stat(&source, Follow::No).is_ok() {
            make_backup(call, &options, &target)?;
        }
        match call.world.files.rename(&source, &target) {
            Ok(()) => Ok(true),
            Err(error) => {
                call.complain(format!("cannot move '{from}' to '{to}': {error}"))?;
                Ok(false)
            }
        }
    })
}

/// Copies files with the given mode and owner, or creates directories.
pub(super) fn install(call: &mut Invocation<'_>) -> Result<CommandStatus, InterpretError> {
    const GRAMMAR: OptionGrammar = OptionGrammar {
        short: "cCdDg:m:o:pt:TvZ",
        long: &[
            ("compare", 'C', Takes::Nothing),
            ("directory", 'd', Takes::Nothing),
            ("group", 'g', Takes::Value),
            ("mode", 'm', Takes::Value),
            ("no-target-directory", 'T', Takes::Nothing),
            ("owner", 'o', Takes::Value),
            ("preserve-timestamps", 'p', Takes::Nothing),
            ("target-directory", 't', Takes::Value),
            ("verbose", 'v', Takes::Nothing),
        ],
        anywhere: true,
    };
    let options = ParsedOptions::read(call, &GRAMMAR)?;
    let is_directory = options.has("d");
    let text = options.value('m').unwrap_or("0755").to_owned();
    let Some(mode) = ModeChange::parse(&text).map(|change| change.apply(0, is_directory, 0)) else {
        call.complain(format!("invalid mode '{text}'"))?;
        return Ok(CommandStatus::FAILURE);
    };
    let owner = format!(
        "{}:{}",
        options.value('o').unwrap_or_default(),
        options
            .value('g')
            .unwrap_or(if options.has("o") { "0" } else { "" }),
    );
    let Some((user, group)) = owner_of(call, &owner) else {
        call.complain(format!("invalid user: '{owner}'"))?;
        return Ok(CommandStatus::FAILURE);
    };
    let group = group.filter(|_| options.has("g"));
    let finish = |meta: &mut Meta| {
        meta.mode = mode;
        meta.uid = user.unwrap_or(meta.uid);
        meta.gid = group.unwrap_or(meta.gid);
    };
    if is_directory {
        for operand in &options.operands {
            let path = call.process.absolute(operand);
            let made = make_parents(call, &path, 0o755, 0o755)
                .and_then(|()| call.world.files.change(&path, Follow::Yes, finish));
            if let Err(error) = made {
                call.complain(format!("cannot create directory '{operand}': {error}"))?;
                return Ok(CommandStatus::FAILURE);
            }
        }
        return Ok(CommandStatus::SUCCESS);
    }
    if options.has("D")
        && let Some(target) = options
            .value('t')
            .or(options.operands.last().map(String::as_str))
    {
        let target = call.process.absolute(target);
        let parent = if options.has("t") {
            target.as_str()
        } else {
            target.rsplit_once('/').map_or("/", |(parent, _)| parent)
        };
        make_parents(call, parent, 0o755, 0o755).ok();
    }
    each_pair(call, &options, |call, from, to| {
        let (source, target) = (call.process.absolute(from), call.process.absolute(to));
        if call.world.files.exists(&source) {
            make_backup(call, &options, &target)?;
        }
        let result = install_one(call, &source, &target, options.has("p"), finish);
        match result {
            Ok(()) => Ok(true),
            Err(error) => {
                call.complain(format!("cannot install '{from}' as '{to}': {error}"))?;
                Ok(false)
            }
        }
    })
}

fn install_one(
    call: &mut Invocation<'_>,
    source: &str,
    target: &str,
    keep_time: bool,
    finish: impl FnOnce(&mut Meta),
) -> Result<(), FileError> {
    let files = &mut call.world.files;
    let content = files.read(source)?;
    let time = files.stat(source, Follow::Yes)?.meta.mtime;
    match files.stat(target, Follow::No) {
        Ok(old) if matches!(old.kind, Kind::Directory) => return Err(FileError::IsDirectory),
        Ok(_) => files.unlink(target)?,
        Err(_) => {}
    }
    files.write(target, content, 0o600)?;
    files.change(target, Follow::Yes, |meta| {
        finish(meta);
        if keep_time {
            meta.mtime = time;
        }
    })
}
