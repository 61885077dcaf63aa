//! The recipe, images and releases that all sequences start from.

use super::event::{Fault, Version};
use crate::support::fixtures::inputs::own_recipe;
use crate::support::fixtures::release_key::trust_new_key;
use crate::support::{build, imgbuild, must, repository, shared_scratch};
use std::path::{Path, PathBuf};
use std::sync::LazyLock;

pub(super) static FIXTURE: LazyLock<Fixture> = LazyLock::new(Fixture::build);

pub(super) struct Fixture {
    dir: PathBuf,
    text: String,
}

impl Fixture {
    fn build() -> Self {
        let dir = shared_scratch();
        let recipe = own_recipe(&dir, "sequences");
        let key = trust_new_key(&recipe);
        let text = fs_err::read_to_string(&recipe).unwrap();
        let fixture = Self { dir, text };
        for public in [1, 2] {
            let version = Version {
                public,
                ..Version::default()
            };
            fixture.write_recipe(&recipe, version);
            let mut release = imgbuild();
            release.arg("release").arg(&recipe).arg("--out");
            release.arg(fixture.release(public));
            must(
                release
                    .args(["--compression", "raw", "--sign-key"])
                    .arg(&key),
            );
        }
        fixture.write_recipe(&recipe, Version::default());
        build(recipe.to_str().unwrap(), &fixture.images());
        fixture
    }

    pub(super) fn images(&self) -> PathBuf {
        self.dir.join("images")
    }

    pub(super) fn release(&self, public: u8) -> PathBuf {
        self.dir.join(format!("release-{public}"))
    }

    /// Creates an administrator's checkout, and returns its recipe.
    pub(super) fn check_out(&self, dir: &Path) -> PathBuf {
        fs_err::create_dir(dir).unwrap();
        for file in ["sequences.toml", "sequences.lock", "sequences.secret"] {
            fs_err::copy(self.dir.join(file), dir.join(file)).unwrap();
        }
        dir.join("sequences.toml")
    }

    pub(super) fn write_recipe(&self, recipe: &Path, version: Version) {
        let file = |path: &str, content: &str, last: &str| {
            format!("[[file]]\npath = '/etc/{path}'\ncontent = '{content}'\n{last}\n")
        };
        let fault = match version.fault {
            None => String::new(),
            Some(Fault::FailsAUnit) => file("failed-units", "app.service", "restart = []"),
            Some(Fault::HangsAtBoot) => file("hangs", "yes", "restart = []"),
        };
        let live = file("live", &version.live.to_string(), "restart = []");
        let public = file("public", &version.public.to_string(), "public = true");
        fs_err::write(recipe, format!("{}{live}{public}{fault}", self.text)).unwrap();
    }
}

/// Returns a PATH that begins with the script in front of ssh.
pub(super) fn search_path() -> String {
    format!("{}:{}", sources().display(), std::env::var("PATH").unwrap())
}

fn sources() -> PathBuf {
    repository().join("tests/support/nodes/sequences")
}
