//! logrotate(8) configuration.

use super::ContentProblem;
use crate::values::FileMode;

/// All directives of logrotate 3.22.
const WORDS: &str = "addextension allowhardlink compress compresscmd compressext compressoptions copy \
copytruncate create createolddir daily dateext dateformat datehourago dateyesterday delaycompress \
endscript extension firstaction hourly ifempty ignoreduplicates include lastaction mail mailfirst \
maillast maxage maxsize minage minsize missingok monthly noallowhardlink nocompress nocopy \
nocopytruncate nocreate nocreateolddir nodateext nodelaycompress nomail nomissingok noolddir \
norenamecopy nosharedscripts noshred notifempty olddir postrotate preremove prerotate renamecopy \
rotate sharedscripts shred shredcycles size start su taboopat tabooext uncompresscmd weekly yearly errors";

const SCRIPTS: [&str; 5] = [
    "firstaction",
    "lastaction",
    "prerotate",
    "postrotate",
    "preremove",
];
const NUMBERS: [&str; 5] = ["rotate", "maxage", "minage", "shredcycles", "start"];
const SIZES: [&str; 3] = ["size", "minsize", "maxsize"];

pub(super) fn check(mode: FileMode, text: &str) -> Result<(), ContentProblem> {
    if mode.bits() & 0o022 != 0 {
        return Err(ContentProblem::in_file(
            format!("logrotate ignores a file with mode {mode}, which is group- or world-writable"),
            format!("add `mode = \"{}\"`", mode.without_shared_write()),
        ));
    }
    if text.starts_with('\u{feff}') {
        return Err(ContentProblem::in_file(
            "it begins with a byte order mark, which logrotate does not support",
            "save it as UTF-8 without a byte order mark",
        ));
    }
    let mut script: Option<(usize, &str)> = None;
    for (line, number) in text.split('\n').zip(1..) {
        let refuse =
            |problem: String, instead: &str| Err(ContentProblem::on_line(number, problem, instead));
        if line.ends_with('\r') {
            return refuse(
                "logrotate cannot parse lines that end with a carriage return".to_owned(),
                "convert it to Unix line endings (LF)",
            );
        }
        let line = line.trim();
        if script.is_some() {
            if line == "endscript" {
                script = None;
            }
            continue;
        }
        let mut words = line.split([' ', '\t', '=']).filter(|word| !word.is_empty());
        let Some(word) = words.next() else { continue };
        let begins = |c: char| c.is_ascii_alphabetic();
        if !word.starts_with(begins) {
            if word.starts_with(['#', '/', '"', '\'', '{', '}', '~', '*']) {
                continue;
            } else {
                return refuse(
                    format!("{word:?} is neither a setting nor a file"),
                    "a line must begin with a setting or the path of a log file",
                );
            }
        }
        if !WORDS.split_whitespace().any(|known| known == word) {
            let near = crate::error::closest_match(word, WORDS.split_whitespace());
            return refuse(
                format!("unknown logrotate setting {word:?}"),
                &near.map_or("see logrotate(8)".to_owned(), |near| {
                    format!("did you mean {near}?")
                }),
            );
        }
        if SCRIPTS.contains(&word) {
            script = Some((number, word));
        }
        let value = words.next().unwrap_or_default();
        if NUMBERS.contains(&word) && value.parse::<i64>().is_err() {
            return refuse(
                format!("{word} {value}: expected a number"),
                "for example `rotate 4`",
            );
        }
        let digits = value.strip_suffix(['k', 'M', 'G']).unwrap_or(value);
        if SIZES.contains(&word) && digits.parse::<u64>().is_err() {
            return refuse(
                format!("{word} {value}: expected a size"),
                "for example `size 10M`",
            );
        }
    }
    match script {
        None => Ok(()),
        Some((number, word)) => Err(ContentProblem::on_line(
            number,
            format!("{word} has no endscript"),
            "add endscript on its own line after the commands",
        )),
    }
}
