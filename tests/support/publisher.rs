//! The key with which a test signs the releases that nodes fetch.

use super::must;
use std::path::{Path, PathBuf};
use std::process::Command;

/// Makes a key pair, writes its public key into the recipe's `[updates]`, and returns the private one's file.
pub fn trust_new_key(recipe: &Path) -> PathBuf {
    let dir = recipe.parent().unwrap();
    let key = dir.join("key.sec");
    must(
        Command::new("minisign")
            .args(["-G", "-W", "-p"])
            .arg(dir.join("key.pub"))
            .arg("-s")
            .arg(&key),
    );
    let public = fs_err::read_to_string(dir.join("key.pub")).unwrap();
    let public = public.lines().last().unwrap();
    let text = fs_err::read_to_string(recipe).unwrap();
    let (before, rest) = text.split_once("\nkey = \"").unwrap();
    let (_, after) = rest.split_once('"').unwrap();
    fs_err::write(recipe, format!("{before}\nkey = \"{public}\"{after}")).unwrap();
    key
}
