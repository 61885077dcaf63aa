//! Users and groups as values: passwd(5), group(5), shadow(5) and gshadow(5), read from text
//! and written back, with the ids that Debian's tools would give out.

mod allocate;
mod database;

pub(crate) use allocate::IdRange;
pub(crate) use database::{Accounts, Aging, GroupEntry, PasswdEntry, Password};
