//! `imgbuild release` creates reproducible releases. The gate tests that `verify` refuses a changed one.

mod made;
mod page;
mod scanners;
mod secrets;
