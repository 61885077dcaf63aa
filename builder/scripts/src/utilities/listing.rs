//! ls(1) and stat(1).

use super::accounts;
use super::options::{OptionGrammar, ParsedOptions, Takes};
use crate::{CommandStatus, Follow, InterpretError, Invocation};
use imgbuild_base::{Entry, Kind};

/// Lists directories, one name per line.
pub(super) fn ls(call: &mut Invocation<'_>) -> Result<CommandStatus, InterpretError> {
    const GRAMMAR: OptionGrammar = OptionGrammar {
        short: "1aAbBcdFhHlLnNpqrRstUvw:X",
        long: &[
            ("all", 'a', Takes::Nothing),
            ("almost-all", 'A', Takes::Nothing),
            ("color", 'q', Takes::Maybe),
            ("directory", 'd', Takes::Nothing),
            ("reverse", 'r', Takes::Nothing),
        ],
        anywhere: true,
    };
    let mut options = ParsedOptions::read(call, &GRAMMAR)?;
    let long = options.has("ln") && !options.has("d");
    if options.has("RsFcX") {
        return Err(call.unknown_argument(&call.arguments.join(" ")));
    }
    if options.operands.is_empty() {
        options.operands.push(".".to_owned());
    }
    let mut operands = options.operands.clone();
    operands.sort_unstable();
    let (mut files, mut directories) = (Vec::new(), Vec::new());
    let mut status = CommandStatus::SUCCESS;
    for operand in operands {
        let path = call.process.absolute(&operand);
        match call.world.files.stat(&path, Follow::No) {
            Ok(_) if !options.has("d") && call.world.files.is_directory(&path) => {
                directories.push(operand);
            }
            Ok(_) => files.push(operand),
            Err(error) => {
                call.complain(format!("cannot access '{operand}': {error}"))?;
                status = CommandStatus::USAGE;
            }
        }
    }
    if long && !directories.is_empty() {
        // A long directory listing starts with the total disk usage, which is not modelled.
        return Err(call.unknown_argument(&call.arguments.join(" ")));
    }
    let titled = options.operands.len() > 1;
    let mut first = files.is_empty();
    print_names(call, &options, files)?;
    for directory in directories {
        if titled {
            let blank = if first { "" } else { "\n" };
            call.print(&format!("{blank}{directory}:\n"))?;
        }
        first = false;
        let path = call.process.absolute(&directory);
        let mut names = call.world.files.list(&path).unwrap_or_default();
        if options.has("a") {
            names.extend([".".to_owned(), "..".to_owned()]);
        } else if !options.has("A") {
            names.retain(|name| !name.starts_with('.'));
        }
        names.sort_unstable();
        print_names(call, &options, names)?;
    }
    Ok(status)
}

fn print_names(
    call: &mut Invocation<'_>,
    options: &ParsedOptions,
    mut names: Vec<String>,
) -> Result<(), InterpretError> {
    if options.has("r") {
        names.reverse();
    }
    call.step(names.len())?;
    let owners = if options.has("n") { "%u %g" } else { "%U %G" };
    let format = format!("%A %h {owners} %s ");
    let mut text = String::new();
    for name in names {
        let path = call.process.absolute(&name);
        if options.has("ln")
            && let Ok(entry) = call.world.files.stat(&path, Follow::No)
        {
            text.push_str(&expand_stat_format(call, &format, &name, &entry)?);
            let time = super::date::format_time(entry.meta.mtime, "%b %e %H:%M ");
            text.push_str(&time.unwrap_or_default());
        }
        text.push_str(&name);
        text.push('\n');
    }
    call.print(&text)
}

/// Prints file metadata using a format string.
pub(super) fn stat(call: &mut Invocation<'_>) -> Result<CommandStatus, InterpretError> {
    const GRAMMAR: OptionGrammar = OptionGrammar {
        short: "c:L",
        long: &[
            ("dereference", 'L', Takes::Nothing),
            ("format", 'c', Takes::Value),
            ("printf", 'p', Takes::Value),
        ],
        anywhere: true,
    };
    let options = ParsedOptions::read(call, &GRAMMAR)?;
    let mut format = String::new();
    match (options.value('c'), options.value('p')) {
        (Some(text), _) => format = format!("{text}\n"),
        (None, Some(text)) => {
            super::escapes::expand_escapes(text, super::escapes::EscapeSyntax::Format, &mut format);
        }
        (None, None) => return Err(call.unknown_argument("without -c")),
    }
    let follow = if options.has("L") {
        Follow::Yes
    } else {
        Follow::No
    };
    let mut status = CommandStatus::SUCCESS;
    for operand in &options.operands {
        let path = call.process.absolute(operand);
        match call.world.files.stat(&path, follow) {
            Ok(entry) => {
                let text = expand_stat_format(call, &format, operand, &entry)?;
                call.print(&text)?;
            }
            Err(error) => {
                call.complain(format!("cannot statx '{operand}': {error}"))?;
                status = CommandStatus::FAILURE;
            }
        }
    }
    Ok(status)
}

fn expand_stat_format(
    call: &mut Invocation<'_>,
    format: &str,
    name: &str,
    entry: &Entry,
) -> Result<String, InterpretError> {
    let mut text = String::new();
    let mut chars = format.chars();
    while let Some(char) = chars.next() {
        if char != '%' {
            text.push(char);
            continue;
        }
        let meta = entry.meta;
        let letter = chars.next().unwrap_or('%');
        let piece =
            match letter {
                '%' => "%".to_owned(),
                'a' => format!("{:o}", meta.mode),
                'f' => format!("{:x}", kind_bits(entry) | u32::from(meta.mode)),
                'A' => format_permissions(entry),
                'u' => meta.uid.to_string(),
                'g' => meta.gid.to_string(),
                'U' => accounts::user_name(call.world, meta.uid)
                    .unwrap_or_else(|| "UNKNOWN".to_owned()),
                'G' => accounts::group_name(call.world, meta.gid)
                    .unwrap_or_else(|| "UNKNOWN".to_owned()),
                's' => match &entry.kind {
                    Kind::File(body) => body.bytes().len().to_string(),
                    Kind::Symlink(target) => target.len().to_string(),
                    Kind::Directory => "4096".to_owned(),
                    Kind::CharDevice { .. } => "0".to_owned(),
                },
                'n' => name.to_owned(),
                'N' => match &entry.kind {
                    Kind::Symlink(target) => format!("'{name}' -> '{target}'"),
                    _ => format!("'{name}'"),
                },
                'F' => match &entry.kind {
                    Kind::Directory => "directory",
                    Kind::File(body) if body.bytes().is_empty() => "regular empty file",
                    Kind::File(_) => "regular file",
                    Kind::Symlink(_) => "symbolic link",
                    Kind::CharDevice { .. } => "character special file",
                }
                .to_owned(),
                'h' => "1".to_owned(),
                'X' | 'Y' | 'Z' => meta.mtime.seconds().to_string(),
                'x' | 'y' | 'z' => {
                    super::date::format_time(meta.mtime, "%F %T.%N %z").unwrap_or_default()
                }
                other => return Err(call.unknown_argument(&format!("%{other}"))),
            };
        text.push_str(&piece);
    }
    Ok(text)
}

/// Returns the file type bits of st_mode (inode(7)).
const fn kind_bits(entry: &Entry) -> u32 {
    match entry.kind {
        Kind::Directory => 0o040_000,
        Kind::File(_) => 0o100_000,
        Kind::Symlink(_) => 0o120_000,
        Kind::CharDevice { .. } => 0o020_000,
    }
}

fn format_permissions(entry: &Entry) -> String {
    let mode = entry.meta.mode;
    let mut text = String::from(match entry.kind {
        Kind::Directory => "d",
        Kind::File(_) => "-",
        Kind::Symlink(_) => "l",
        Kind::CharDevice { .. } => "c",
    });
    for (shift, special, letter) in [(6, 0o4000, 's'), (3, 0o2000, 's'), (0, 0o1000, 't')] {
        let bits = mode >> shift;
        text.push(if bits & 4 != 0 { 'r' } else { '-' });
        text.push(if bits & 2 != 0 { 'w' } else { '-' });
        text.push(match (mode & special != 0, bits & 1 != 0) {
            (false, true) => 'x',
            (false, false) => '-',
            (true, true) => letter,
            (true, false) => letter.to_ascii_uppercase(),
        });
    }
    text
}
