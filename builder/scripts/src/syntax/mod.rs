//! The grammar of the shell: from text to commands.
//!
//! Source: POSIX.1-2017, Shell Command Language, 2.2 to 2.10, as dash(1) reads it; for scripts that
//! name bash, what Debian's scripts use of bash(1) next to it. The parser reads one complete
//! command at a time, because a shell executes each before it reads the next.

pub(crate) mod ast;
mod conditions;
mod grammar;
mod lexer;
mod simple;
#[cfg(test)]
mod tests;
mod tilde;
mod words;

pub(crate) use grammar::ScriptParser;
pub(crate) use lexer::{Dialect, SyntaxError};
