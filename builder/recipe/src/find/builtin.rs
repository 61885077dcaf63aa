//! Recipes embedded in the binary.

use crate::find::source::{RecipeOrigin, RecipeSource};

/// A recipe embedded in the binary.
#[derive(Debug)]
pub struct Builtin {
    pub name: &'static str,
    pub text: &'static str,
    pub lock: &'static str,
}

impl Builtin {
    /// Converts this to a [`RecipeSource`].
    pub fn source(&self) -> RecipeSource {
        RecipeSource {
            name: self.name.to_owned(),
            origin: RecipeOrigin::Builtin { lock: self.lock },
            text: self.text.to_owned(),
        }
    }
}

pub fn find(name: &str) -> Option<&'static Builtin> {
    ALL.iter().find(|one| one.name == name)
}

macro_rules! builtin {
    ($name:literal) => {
        Builtin {
            name: $name,
            text: include_str!(concat!("../../../../recipes/", $name, ".toml")),
            lock: include_str!(concat!("../../../../recipes/", $name, ".lock")),
        }
    };
}

/// All built-in recipes, sorted by name.
pub static ALL: [Builtin; 13] = [
    builtin!("backup-4node"),
    builtin!("debian-3node"),
    builtin!("dns-2node"),
    builtin!("envfile-3node"),
    builtin!("kubeadm-3node"),
    builtin!("pi-2node"),
    builtin!("pi-3node"),
    builtin!("pi5-3node"),
    builtin!("secure-3node"),
    builtin!("static-pod"),
    builtin!("vm-1node"),
    builtin!("vm-1node-arm64"),
    builtin!("vm-3node"),
];
