//! `imgbuild install` and the format `iso`, on files. `tests/long/installs` boots them.

mod command;
mod iso;
mod script;
