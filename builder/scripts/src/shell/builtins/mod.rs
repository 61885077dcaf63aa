//! Shell builtins (POSIX 2.14; dash(1), Builtins).

mod control;
mod lookup;
mod options;
mod read;
mod variables;

pub(super) use lookup::{Builtin, BuiltinFn, find_builtin};
