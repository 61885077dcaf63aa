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
    for (words, batches) in std::mem::take(&mut walk.collected) {
        // Subdirectories come first, in case the command renames or removes their parents.
        for (directory, files) in batches.into_iter().rev() {
            let words: Vec<String> = words.iter().cloned().chain(files).collect();
            walk.good &= walk::launch_in(call, directory, &words)?;
        }
    }
    Ok(CommandStatus::of(walk.good))
}
