//! The shell parser.
//!
//! It follows POSIX.1-2017, Shell Command Language, 2.2 to 2.10, as implemented by dash(1). For
//! bash scripts, it also supports the bash(1) extensions that Debian's scripts use. Commands are
//! parsed one at a time, because a shell executes each complete command before reading the next.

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
