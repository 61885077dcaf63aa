//! Reads a lock of any released version in today's form.

use super::migration;
pub use super::migration::LOCK_VERSION;
use serde::Deserialize as _;
use serde::de::DeserializeOwned;
use toml::de::{DeTable, Deserializer};

#[derive(Debug, thiserror::Error)]
pub enum ReadLockError {
    #[error(transparent)]
    Damaged(Box<toml::de::Error>),
    #[error("it has format {0}, and this version of imgbuild reads only up to {LOCK_VERSION}")]
    Newer(u64),
}

/// Parses a lock, or the part of it that `T` has. `recipe` is the text of its recipe, with everything
/// that it extends.
///
/// # Errors
/// Reports a newer version before any other error.
pub fn read_lock<T: DeserializeOwned>(text: &str, recipe: &str) -> Result<T, ReadLockError> {
    read_with(text, || DeTable::parse_recoverable(recipe).0.into_inner())
}

/// Only an older lock needs the `recipe`.
pub(super) fn read_with<'r, T: DeserializeOwned>(
    text: &str,
    recipe: impl FnOnce() -> DeTable<'r>,
) -> Result<T, ReadLockError> {
    let damaged = |mut error: toml::de::Error| {
        error.set_input(Some(text));
        ReadLockError::Damaged(Box::new(error))
    };
    let (document, errors) = DeTable::parse_recoverable(text);
    let version = document.get_ref().get("version");
    let version = version.and_then(|value| value.get_ref().as_integer()?.as_str().parse().ok());
    if let Some(version) = version.filter(|version| *version > u64::from(LOCK_VERSION)) {
        return Err(ReadLockError::Newer(version));
    }
    if let Some(error) = errors.into_iter().next() {
        return Err(damaged(error));
    }
    let document = Deserializer::from(document);
    if version == Some(1) {
        let old = toml::Table::deserialize(document).map_err(damaged)?;
        migration::migrate(old, &recipe())
            .try_into()
            .map_err(damaged)
    } else {
        T::deserialize(document).map_err(damaged)
    }
}
