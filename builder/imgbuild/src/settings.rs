//! What holds for all of a user's builds: `imgbuild/config.toml` in the user's configuration directory
//! (XDG Base Directory Specification). Options and variables of the environment count more.

use crate::failure::Result;
use imgbuild_base::Failure;
use serde::Deserialize;
use std::io;
use std::path::PathBuf;

#[derive(Debug, Default, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct UserSettings {
    /// Caches that machines share.
    #[serde(default)]
    pub(crate) cache: CacheSettings,
    #[serde(default)]
    pub(crate) mirror: MirrorSettings,
}

/// `[mirror]`.
#[derive(Debug, Default, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct MirrorSettings {
    /// Debian mirrors, tried after those of `IMGBUILD_MIRROR`.
    #[serde(default)]
    pub(crate) urls: Vec<String>,
}

/// `[cache]`.
#[derive(Debug, Default, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct CacheSettings {
    /// As `--cache`.
    #[serde(default)]
    pub(crate) urls: Vec<String>,
    /// As `--cache-key`.
    #[serde(default)]
    pub(crate) keys: Vec<String>,
}

impl UserSettings {
    /// Reads them; without a file nothing is set.
    pub(crate) fn read() -> Result<Self> {
        let Some(path) = path() else {
            return Ok(Self::default());
        };
        let text = match fs_err::read_to_string(&path) {
            Ok(text) => text,
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Self::default()),
            Err(error) => return Err(error.into()),
        };
        toml::from_str(&text)
            .map_err(|error| Failure::Usage.error(format!("error in {}: {error}", path.display())))
    }
}

fn path() -> Option<PathBuf> {
    let absolute = |name: &str| {
        let path = std::env::var_os(name).map(PathBuf::from);
        path.filter(|path| path.is_absolute())
    };
    let directory =
        absolute("XDG_CONFIG_HOME").or_else(|| absolute("HOME").map(|home| home.join(".config")));
    Some(directory?.join("imgbuild/config.toml"))
}
