//! In-memory user and group database. Parses and renders passwd(5), group(5), shadow(5) and
//! gshadow(5), and allocates the same IDs as Debian's tools.

mod allocate;
mod database;

pub(crate) use allocate::IdRange;
pub(crate) use database::{Accounts, Aging, GroupEntry, PasswdEntry, ShadowEntry};
