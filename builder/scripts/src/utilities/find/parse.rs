//! The parser for find expressions.

use super::expression::FindExpression;
use super::walk::FindWalk;
use crate::pattern::Pattern;
use crate::utilities::accounts;
use crate::utilities::mode::ModeChange;
use crate::utilities::regexes::{self, RegexSyntax};
use crate::{Follow, InterpretError, Invocation};
use std::collections::BTreeMap;

pub(super) fn parse_walk(
    call: &mut Invocation<'_>,
    words: Vec<String>,
    follow: Follow,
) -> Result<FindWalk, InterpretError> {
    let mut parser = FindParser {
        words,
        at: 0,
        extended: false,
        acts: false,
        walk: FindWalk {
            test: FindExpression::Always(true),
            depth_first: false,
            deepest: usize::MAX,
            shallowest: 0,
            follow,
            collected: Vec::new(),
            good: true,
            ended: false,
        },
    };
    let mut test = parser.parse_or(call)?;
    if let Some(word) = parser.words.get(parser.at) {
        return Err(call.unknown_argument(word));
    }
    if !parser.acts {
        test = FindExpression::And(vec![test, FindExpression::Print('\n')]);
    }
    let mut walk = parser.walk;
    walk.test = test;
    Ok(walk)
}

struct FindParser {
    words: Vec<String>,
    at: usize,
    /// Whether subsequent regexes use POSIX extended syntax.
    extended: bool,
    acts: bool,
    walk: FindWalk,
}

impl FindParser {
    fn next(&mut self, call: &Invocation<'_>) -> Result<String, InterpretError> {
        match self.words.get(self.at) {
            Some(word) => {
                self.at += 1;
                Ok(word.clone())
            }
            None => Err(call.unknown_argument("missing argument")),
        }
    }

    fn eat(&mut self, words: &[&str]) -> bool {
        let there = self
            .words
            .get(self.at)
            .is_some_and(|word| words.contains(&word.as_str()));
        self.at += usize::from(there);
        there
    }

    fn parse_or(&mut self, call: &mut Invocation<'_>) -> Result<FindExpression, InterpretError> {
        let mut tests = vec![self.parse_and(call)?];
        while self.eat(&["-o", "-or"]) {
            tests.push(self.parse_and(call)?);
        }
        Ok(FindExpression::Or(tests))
    }

    fn parse_and(&mut self, call: &mut Invocation<'_>) -> Result<FindExpression, InterpretError> {
        let mut tests = Vec::new();
        while let Some(word) = self.words.get(self.at) {
            if matches!(word.as_str(), "-o" | "-or" | ")") {
                break;
            }
            if !self.eat(&["-a", "-and"]) {
                tests.push(self.parse_primary(call)?);
            }
        }
        Ok(FindExpression::And(tests))
    }

    fn parse_primary(
        &mut self,
        call: &mut Invocation<'_>,
    ) -> Result<FindExpression, InterpretError> {
        call.step(1)?;
        let word = self.next(call)?;
        Ok(match word.as_str() {
            "(" => {
                let test = self.parse_or(call)?;
                if !self.eat(&[")"]) {
                    return Err(call.unknown_argument("("));
                }
                test
            }
            "!" | "-not" => FindExpression::Not(Box::new(self.parse_primary(call)?)),
            "-true" => FindExpression::Always(true),
            "-false" => FindExpression::Always(false),
            "-name" => FindExpression::Name(Pattern::new(&self.next(call)?), false),
            "-iname" => FindExpression::Name(Pattern::new(&self.next(call)?.to_lowercase()), true),
            "-path" | "-wholename" => FindExpression::Path(Pattern::new(&self.next(call)?), false),
            "-ipath" => FindExpression::Path(Pattern::new(&self.next(call)?.to_lowercase()), true),
            "-regextype" => {
                let name = self.next(call)?;
                let extended = ["posix-extended", "posix-egrep", "egrep", "posix-awk", "awk"];
                self.extended = extended.contains(&name.as_str());
                FindExpression::Always(true)
            }
            "-regex" | "-iregex" => {
                let text = self.next(call)?;
                let (text, syntax) = if self.extended {
                    (format!("^({text})$"), RegexSyntax::Extended)
                } else {
                    (format!("^\\({text}\\)$"), RegexSyntax::Basic)
                };
                let regex = regexes::compile_regex(&text, syntax, word == "-iregex");
                FindExpression::Expression(
                    regex.map_err(|why| call.unknown_argument(&why.to_string()))?,
                )
            }
            "-lname" => FindExpression::Link(Pattern::new(&self.next(call)?)),
            "-type" => FindExpression::Kind(self.next(call)?),
            "-xtype" if self.walk.follow == Follow::No => {
                FindExpression::TargetKind(self.next(call)?)
            }
            "-empty" => FindExpression::Empty,
            "-executable" => FindExpression::Executable,
            "-readable" | "-writable" => FindExpression::Always(true),
            "-perm" => {
                let text = self.next(call)?;
                let sign = text
                    .chars()
                    .next()
                    .filter(|char| matches!(char, '-' | '/'))
                    .unwrap_or(' ');
                match ModeChange::parse(text.trim_start_matches(['-', '/'])) {
                    Some(change) => FindExpression::Mode(change.apply(0, false, 0), sign),
                    None => return Err(call.unknown_argument(&text)),
                }
            }
            "-user" | "-uid" => {
                let name = self.next(call)?;
                match accounts::user_id(call.world, &name) {
                    Some(id) => FindExpression::User(id),
                    None => return Err(call.unknown_argument(&name)),
                }
            }
            "-group" | "-gid" => {
                let name = self.next(call)?;
                match accounts::group_id(call.world, &name) {
                    Some(id) => FindExpression::Group(id),
                    None => return Err(call.unknown_argument(&name)),
                }
            }
            "-nouser" => FindExpression::NoUser,
            "-nogroup" => FindExpression::NoGroup,
            "-newer" | "-anewer" | "-cnewer" => {
                let file = self.next(call)?;
                let path = call.process.absolute(&file);
                match call.world.files.stat(&path, Follow::Yes) {
                    Ok(entry) => FindExpression::Newer(entry.meta.mtime),
                    Err(_) => return Err(call.unknown_argument(&file)),
                }
            }
            "-mtime" | "-atime" | "-ctime" => self.parse_age(call, 86_400)?,
            "-mmin" | "-amin" | "-cmin" => self.parse_age(call, 60)?,
            "-size" => {
                let text = self.next(call)?;
                let (sign, rest) = split_sign(&text);
                let digits = rest.trim_end_matches(|char: char| char.is_ascii_alphabetic());
                let unit = match &rest[digits.len()..] {
                    "c" => 1,
                    "" | "b" => 512,
                    "k" => 1024,
                    "M" => 1 << 20,
                    "G" => 1 << 30,
                    _ => return Err(call.unknown_argument(&text)),
                };
                match digits.parse() {
                    Ok(count) => FindExpression::Size { unit, count, sign },
                    Err(_) => return Err(call.unknown_argument(&text)),
                }
            }
            "-maxdepth" => {
                self.walk.deepest = self.parse_number(call)?;
                FindExpression::Always(true)
            }
            "-mindepth" => {
                self.walk.shallowest = self.parse_number(call)?;
                FindExpression::Always(true)
            }
            "-depth" | "-d" => {
                self.walk.depth_first = true;
                FindExpression::Always(true)
            }
            "-follow" => {
                self.walk.follow = Follow::Yes;
                FindExpression::Always(true)
            }
            "-xdev" | "-mount" | "-nowarn" | "-noleaf" | "-ignore_readdir_race" => {
                FindExpression::Always(true)
            }
            "-print" => self.mark_as_action(FindExpression::Print('\n')),
            "-print0" => self.mark_as_action(FindExpression::Print('\0')),
            "-printf" => {
                let format = self.next(call)?;
                self.mark_as_action(FindExpression::Printf(format))
            }
            "-delete" => {
                self.walk.depth_first = true;
                self.mark_as_action(FindExpression::Delete)
            }
            "-prune" => FindExpression::Prune,
            "-quit" => self.mark_as_action(FindExpression::Quit),
            "-exec" | "-execdir" => {
                let test = self.parse_exec(call, word == "-execdir")?;
                self.mark_as_action(test)
            }
            _ => return Err(call.unknown_argument(&word)),
        })
    }

    fn mark_as_action(&mut self, test: FindExpression) -> FindExpression {
        self.acts = true;
        test
    }

    fn parse_number(&mut self, call: &Invocation<'_>) -> Result<usize, InterpretError> {
        let text = self.next(call)?;
        text.parse().map_err(|_| call.unknown_argument(&text))
    }

    fn parse_age(
        &mut self,
        call: &Invocation<'_>,
        seconds: u64,
    ) -> Result<FindExpression, InterpretError> {
        let text = self.next(call)?;
        let (sign, digits) = split_sign(&text);
        match digits.parse() {
            Ok(count) => Ok(FindExpression::Age {
                seconds,
                count,
                sign,
            }),
            Err(_) => Err(call.unknown_argument(&text)),
        }
    }

    fn parse_exec(
        &mut self,
        call: &Invocation<'_>,
        is_local: bool,
    ) -> Result<FindExpression, InterpretError> {
        let mut words = Vec::new();
        loop {
            let word = self.next(call)?;
            let at_once = word == "+" && words.last().is_some_and(|last| last == "{}");
            if word == ";" || at_once {
                let slot = self.walk.collected.len();
                if at_once {
                    words.pop();
                    self.walk.collected.push((words.clone(), BTreeMap::new()));
                }
                return Ok(FindExpression::Execute {
                    words,
                    at_once,
                    slot,
                    is_local,
                });
            }
            words.push(word);
        }
    }
}

fn split_sign(text: &str) -> (char, &str) {
    match text.chars().next() {
        Some(sign @ ('+' | '-')) => (sign, &text[1..]),
        _ => (' ', text),
    }
}
