//! ucf(1) and ucfr(1), which manage configuration files that packages generate rather than ship.

use super::access;
use super::options::{CallArguments, flag, value};
use crate::{CommandStatus, Follow, InterpretError, Invocation};
use md5::{Digest, Md5};

/// The list of installed files and the checksums of their sources.
const SUMS: &str = "/var/lib/ucf/hashfile";
const OWNERS: &str = "/var/lib/ucf/registry";
/// The cache of source files.
const COPIES: &str = "/var/lib/ucf/cache";

/// Larger files are cached only if a three-way merge is requested.
const LARGEST_COPY: usize = 25_600;

/// Implements `ucf`, which installs a configuration file unless one already exists.
pub(super) fn ucf(call: &mut Invocation<'_>) -> Result<CommandStatus, InterpretError> {
    let known = [
        flag("debconf-ok", None),
        flag("three-way", None),
        flag("no-action", Some('n')),
        flag("purge", Some('p')),
        flag("verbose", Some('v')),
        flag("debug", Some('d')),
        value("debconf-template", None),
        value("src-dir", Some('s')),
        value("sum-file", None),
        value("state-dir", None),
    ];
    let options = match CallArguments::parse(call.arguments, &known) {
        Ok(options) => options,
        Err(unknown) => return Err(call.unknown_argument(&unknown)),
    };
    if options.has("purge") {
        let gone = options.operand(0).unwrap_or("").to_owned();
        rewrite_lines(
            call,
            SUMS,
            |line| !line.ends_with(&format!(" {gone}")),
            None,
        );
        return Ok(CommandStatus::SUCCESS);
    }
    let [new, old] = &options.operands[..] else {
        call.complain("two file names are needed")?;
        return Ok(CommandStatus::USAGE);
    };
    let (new, old) = (call.process.absolute(new), call.process.absolute(old));
    let files = &mut call.world.files;
    let old = if files.exists(&old) {
        files.canonical(&old).unwrap_or(old)
    } else {
        old
    };
    let Ok(mut entry) = files.stat(&new, Follow::Yes) else {
        call.complain(format_args!("the new file {new} does not exist!"))?;
        return Ok(CommandStatus::FAILURE);
    };
    let content = files.read(&new).unwrap_or_default();
    let sum = hex::encode(Md5::digest(&content));
    if !files.exists(&old) {
        access::remove_file(files, &old);
        entry.meta.mtime = call.world.now;
        let _ = files.create(&old, entry.clone());
    }
    // An existing local file is always kept, because prompting is impossible.
    if options.has("three-way") || content.len() < LARGEST_COPY {
        let copy = format!("{COPIES}/{}", old.replace('/', ":"));
        access::make_directories(files, COPIES);
        access::remove_file(files, &copy);
        let _ = files.create(&copy, entry);
    }
    let other = |line: &str| !line.ends_with(&format!(" {old}"));
    rewrite_lines(call, SUMS, other, Some(format!("{sum}  {old}")));
    Ok(CommandStatus::SUCCESS)
}

/// Implements `ucfr`, which records the package that owns a configuration file.
pub(super) fn ucfr(call: &mut Invocation<'_>) -> Result<CommandStatus, InterpretError> {
    let known = [
        flag("force", Some('f')),
        flag("no-action", Some('n')),
        flag("purge", Some('p')),
        flag("verbose", Some('v')),
        flag("debug", Some('d')),
        value("state-dir", None),
    ];
    let options = match CallArguments::parse(call.arguments, &known) {
        Ok(options) => options,
        Err(unknown) => return Err(call.unknown_argument(&unknown)),
    };
    let [package, path] = &options.operands[..] else {
        call.complain("a package and a file name are needed")?;
        return Ok(CommandStatus::USAGE);
    };
    let line = (!options.has("purge")).then(|| format!("{package} \t {path}"));
    let other = |line: &str| line.split_whitespace().nth(1) != Some(path);
    rewrite_lines(call, OWNERS, other, line);
    Ok(CommandStatus::SUCCESS)
}

/// Implements `ucfq --with-colons FILE...`, which prints each file's package and whether the file
/// exists. Files are always reported as unmodified.
pub(super) fn ucfq(call: &mut Invocation<'_>) -> Result<CommandStatus, InterpretError> {
    let known = [flag("with-colons", Some('w'))];
    let options = match CallArguments::parse(call.arguments, &known) {
        Ok(options) if options.has("with-colons") => options,
        _ => return Err(call.unknown_argument(&call.arguments.join(" "))),
    };
    let owners = access::read_text(&mut call.world.files, OWNERS).unwrap_or_default();
    for path in &options.operands {
        let owner = owners
            .lines()
            .map(str::split_whitespace)
            .find_map(|mut words| {
                let package = words.next()?;
                (words.next() == Some(path)).then_some(package)
            });
        let state = if call.world.files.exists(path) {
            "Yes:No"
        } else {
            "No:"
        };
        call.print(&format!("{}:{path}:{state}\n", owner.unwrap_or_default()))?;
    }
    Ok(CommandStatus::SUCCESS)
}

/// Rewrites a file with only the lines that satisfy `keep`, then appends `added`.
fn rewrite_lines(
    call: &mut Invocation<'_>,
    path: &str,
    keep: impl Fn(&str) -> bool,
    added: Option<String>,
) {
    let files = &mut call.world.files;
    let text = access::read_text(files, path).unwrap_or_default();
    let lines: String = text
        .lines()
        .filter(|line| keep(line))
        .map(str::to_owned)
        .chain(added)
        .map(|line| line + "\n")
        .collect();
    access::write_text(files, path, &lines, 0o644);
}
