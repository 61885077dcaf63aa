//! Directory traversal and expression evaluation.

use super::expression::FindExpression;
use crate::utilities::{accounts, escapes};
use crate::{Follow, InterpretError, Invocation};
use imgbuild_base::{Entry, Kind};
use std::collections::BTreeMap;

/// Files by the directory in which their command runs.
type Batches = BTreeMap<String, Vec<String>>;

pub(super) struct FindWalk {
    pub(super) test: FindExpression,
    pub(super) depth_first: bool,
    pub(super) deepest: usize,
    pub(super) shallowest: usize,
    pub(super) follow: Follow,
    /// Files collected for each `-exec ... +`.
    pub(super) collected: Vec<(Vec<String>, Batches)>,
    pub(super) good: bool,
    pub(super) ended: bool,
}

struct VisitedFile<'v> {
    path: &'v str,
    /// The starting point of the walk, for `%P`.
    start: &'v str,
    entry: &'v Entry,
}

fn matches_count(value: u64, count: u64, sign: char) -> bool {
    match sign {
        '+' => value > count,
        '-' => value < count,
        _ => value == count,
    }
}

impl FindWalk {
    /// Visits a file and, for a directory, its descendants.
    pub(super) fn visit(
        &mut self,
        call: &mut Invocation<'_>,
        path: &str,
        start: &str,
        depth: usize,
    ) -> Result<(), InterpretError> {
        call.step(1)?;
        if self.ended {
            return Ok(());
        }
        let absolute = call.process.absolute(path);
        let follow = self.follow;
        let entry = match call.world.files.stat(&absolute, follow) {
            Ok(entry) => entry,
            Err(error) => match call.world.files.stat(&absolute, Follow::No) {
                Ok(entry) if follow == Follow::Yes => entry,
                _ => {
                    call.complain(format!("'{path}': {error}"))?;
                    self.good = false;
                    return Ok(());
                }
            },
        };
        let visit = VisitedFile {
            path,
            start,
            entry: &entry,
        };
        let mut pruned = false;
        let test = std::mem::replace(&mut self.test, FindExpression::Always(true));
        if !self.depth_first && depth >= self.shallowest {
            self.evaluate(call, &test, &visit, &mut pruned)?;
        }
        self.test = test;
        if matches!(entry.kind, Kind::Directory) && !pruned && depth < self.deepest {
            for name in call.world.files.list(&absolute).unwrap_or_default() {
                let below = format!("{}/{name}", path.trim_end_matches('/'));
                self.visit(call, &below, start, depth + 1)?;
            }
        }
        if self.depth_first && depth >= self.shallowest && !self.ended {
            let test = std::mem::replace(&mut self.test, FindExpression::Always(true));
            self.evaluate(call, &test, &visit, &mut pruned)?;
            self.test = test;
        }
        Ok(())
    }

    fn evaluate(
        &mut self,
        call: &mut Invocation<'_>,
        test: &FindExpression,
        visit: &VisitedFile<'_>,
        pruned: &mut bool,
    ) -> Result<bool, InterpretError> {
        let VisitedFile { path, entry, .. } = *visit;
        let name = || match path.trim_end_matches('/').rsplit('/').next() {
            Some("") | None => "/",
            Some(name) => name,
        };
        Ok(match test {
            FindExpression::And(tests) => {
                for test in tests {
                    if !self.evaluate(call, test, visit, pruned)? {
                        return Ok(false);
                    }
                }
                true
            }
            FindExpression::Or(tests) => {
                for test in tests {
                    if self.evaluate(call, test, visit, pruned)? {
                        return Ok(true);
                    }
                }
                false
            }
            FindExpression::Not(test) => !self.evaluate(call, test, visit, pruned)?,
            FindExpression::Always(value) => *value,
            FindExpression::Name(pattern, true) => pattern.matches(&name().to_lowercase()),
            FindExpression::Name(pattern, false) => pattern.matches(name()),
            FindExpression::Path(pattern, true) => pattern.matches(&path.to_lowercase()),
            FindExpression::Path(pattern, false) => pattern.matches(path),
            FindExpression::Expression(regex) => regex.is_match(path),
            FindExpression::Link(pattern) => {
                matches!(&entry.kind, Kind::Symlink(target) if pattern.matches(target))
            }
            FindExpression::Kind(letters) => letters.split(',').any(|it| it == kind_letter(entry)),
            FindExpression::TargetKind(letters) => {
                let target = call
                    .world
                    .files
                    .stat(&call.process.absolute(path), Follow::Yes);
                let letter = kind_letter(target.as_ref().unwrap_or(entry));
                letters.split(',').any(|it| it == letter)
            }
            FindExpression::Empty => match &entry.kind {
                Kind::File(body) => body.bytes().is_empty(),
                Kind::Directory => {
                    let path = call.process.absolute(path);
                    call.world
                        .files
                        .list(&path)
                        .is_ok_and(|names| names.is_empty())
                }
                _ => false,
            },
            FindExpression::Executable => {
                matches!(entry.kind, Kind::Directory) || entry.meta.mode & 0o111 != 0
            }
            FindExpression::Mode(bits, '-') => entry.meta.mode & bits == *bits,
            FindExpression::Mode(bits, '/') => *bits == 0 || entry.meta.mode & bits != 0,
            FindExpression::Mode(bits, _) => entry.meta.mode == *bits,
            FindExpression::User(id) => entry.meta.uid == *id,
            FindExpression::Group(id) => entry.meta.gid == *id,
            FindExpression::NoUser => accounts::user_name(call.world, entry.meta.uid).is_none(),
            FindExpression::NoGroup => accounts::group_name(call.world, entry.meta.gid).is_none(),
            FindExpression::Newer(time) => entry.meta.mtime > *time,
            FindExpression::Age {
                seconds,
                count,
                sign,
            } => {
                let age = call
                    .world
                    .now
                    .seconds()
                    .saturating_sub(entry.meta.mtime.seconds());
                matches_count(age / seconds, *count, *sign)
            }
            FindExpression::Size { unit, count, sign } => {
                matches_count(entry_size(entry).div_ceil(*unit), *count, *sign)
            }
            FindExpression::Print(end) => {
                call.print(&format!("{path}{end}"))?;
                true
            }
            FindExpression::Printf(format) => {
                let text = expand_format(call, format, visit)?;
                call.print(&text)?;
                true
            }
            FindExpression::Delete => {
                let absolute = call.process.absolute(path);
                let removed = match entry.kind {
                    Kind::Directory => call.world.files.remove_directory(&absolute),
                    _ => call.world.files.unlink(&absolute),
                };
                if let Err(error) = removed {
                    call.complain(format!("cannot delete '{path}': {error}"))?;
                    self.good = false;
                    return Ok(false);
                }
                true
            }
            FindExpression::Prune => {
                *pruned = true;
                true
            }
            FindExpression::Quit => {
                self.ended = true;
                true
            }
            FindExpression::Execute {
                words,
                at_once,
                slot,
                is_local,
            } => {
                let (directory, file) = if *is_local {
                    let start = path.trim_end_matches('/').rfind('/').map_or(0, |at| at + 1);
                    let (parent, name) = path.split_at(start);
                    (call.process.absolute(parent), format!("./{name}"))
                } else {
                    (call.process.directory.clone(), path.to_owned())
                };
                if let Some((_, files)) = self.collected.get_mut(*slot).filter(|_| *at_once) {
                    files.entry(directory).or_default().push(file);
                    return Ok(true);
                }
                let words = Vec::from_iter(words.iter().map(|word| word.replace("{}", &file)));
                launch_in(call, directory, &words)?
            }
        })
    }
}

/// Runs a command in `directory`, and returns whether it succeeds.
pub(super) fn launch_in(
    call: &mut Invocation<'_>,
    mut directory: String,
    words: &[String],
) -> Result<bool, InterpretError> {
    if directory != call.process.directory {
        directory = call.world.files.canonical(&directory).unwrap_or(directory);
    }
    let outer = std::mem::replace(&mut call.process.directory, directory);
    let status = call.launch(words);
    call.process.directory = outer;
    Ok(status?.success())
}

const fn kind_letter(entry: &Entry) -> &'static str {
    match entry.kind {
        Kind::Directory => "d",
        Kind::File(_) => "f",
        Kind::Symlink(_) => "l",
        Kind::CharDevice { .. } => "c",
    }
}

fn entry_size(entry: &Entry) -> u64 {
    match &entry.kind {
        Kind::File(body) => body.bytes().len() as u64,
        Kind::Symlink(target) => target.len() as u64,
        Kind::Directory => 4096,
        Kind::CharDevice { .. } => 0,
    }
}

fn expand_format(
    call: &mut Invocation<'_>,
    format: &str,
    visit: &VisitedFile<'_>,
) -> Result<String, InterpretError> {
    let mut plain = String::new();
    escapes::expand_escapes(format, escapes::EscapeSyntax::Format, &mut plain);
    let VisitedFile { path, start, entry } = *visit;
    let mut text = String::new();
    let mut chars = plain.chars();
    while let Some(char) = chars.next() {
        if char != '%' {
            text.push(char);
            continue;
        }
        let letter = chars.next().unwrap_or('%');
        let piece = match letter {
            '%' => "%".to_owned(),
            'p' => path.to_owned(),
            'P' => path.trim_prefix(start).trim_start_matches('/').to_owned(),
            'f' => path.rsplit('/').next().unwrap_or(path).to_owned(),
            'h' => path
                .rsplit_once('/')
                .map_or(".", |(directory, _)| directory)
                .to_owned(),
            'l' => match &entry.kind {
                Kind::Symlink(target) => target.clone(),
                _ => String::new(),
            },
            's' => entry_size(entry).to_string(),
            'm' => format!("{:o}", entry.meta.mode),
            'U' => entry.meta.uid.to_string(),
            'G' => entry.meta.gid.to_string(),
            'u' => accounts::user_name(call.world, entry.meta.uid)
                .unwrap_or_else(|| entry.meta.uid.to_string()),
            'g' => accounts::group_name(call.world, entry.meta.gid)
                .unwrap_or_else(|| entry.meta.gid.to_string()),
            'y' => kind_letter(entry).to_owned(),
            other => return Err(call.unknown_argument(&format!("-printf %{other}"))),
        };
        text.push_str(&piece);
    }
    Ok(text)
}
