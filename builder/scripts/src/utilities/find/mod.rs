//! find(1).

mod expression;
mod parse;
mod walk;

use crate::{CommandStatus, Follow, InterpretError, Invocation};

/// Walks directories and evaluates the expression for each entry.
pub(super) fn find(call: &mut Invocation<'_>) -> Result<CommandStatus, InterpretError> {
    let mut words: Vec<String> = call.arguments.to_vec();
    let mut follow = Follow::No;
    while let Some(first) = words.first() {
        match first.as_str() {
            "-L" => follow = Follow::Yes,
            "-H" | "-P" => {}
            _ => break,
        }
        words.remove(0);
    }
    let is_start =
        |word: &String| !(word.starts_with('-') || matches!(word.as_str(), "(" | "!" | ","));
    let count = words.iter().take_while(|word| is_start(word)).count();
    let mut starts: Vec<String> = words.drain(..count).collect();
    if starts.is_empty() {
        starts.push(".".to_owned());
    }
    let mut walk = parse::parse_walk(call, words, follow)?;
    for start in &starts {
        walk.visit(call, start, start, 0)?;
    }
    for (words, files) in std::mem::take(&mut walk.collected) {
        if !files.is_empty() {
            let words: Vec<String> = words.into_iter().chain(files).collect();
            walk.good &= call.launch(&words)?.success();
        }
    }
    Ok(CommandStatus::of(walk.good))
}
