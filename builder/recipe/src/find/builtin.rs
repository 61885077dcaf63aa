//! The recipes that are part of the program.

use crate::find::source::{RecipeOrigin, RecipeSource};

/// A recipe that is part of the program.
#[derive(Debug)]
pub struct Builtin {
    pub name: &'static str,
    pub text: &'static str,
    pub lock: &'static str,
}

impl Builtin {
    /// As a recipe that was found.
    #[must_use]
    pub fn source(&self) -> RecipeSource {
        RecipeSource {
            name: self.name.to_owned(),
            origin: RecipeOrigin::Builtin { lock: self.lock },
            text: self.text.to_owned(),
        }
    }
}

#[must_use]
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

/// All of them, in the order of their names.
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
