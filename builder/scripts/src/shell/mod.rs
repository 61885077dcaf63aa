//! The shell interpreter, which executes parsed commands.

mod arithmetic;
mod builtins;
mod conditions;
mod execute;
mod expand;
mod fields;
mod glob;
mod interpreter;
mod omit;
mod parameters;
mod programs;
mod redirect;
mod run;
mod simple;
mod state;

pub use interpreter::Interpreter;
pub use run::{Call, ScriptOutcome};
