//! Digests of the files that a test's result depends on.

use super::rules::{Inputs, Rules, group_of};
use crate::Result;
use crate::programs::read_output;
use globset::{GlobBuilder, GlobSet, GlobSetBuilder};
use sha2::{Digest as _, Sha256};
use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::io::ErrorKind;
use std::os::unix::fs::PermissionsExt as _;
use std::process::Command;

const DIGEST_LEN: usize = 6;

/// For each test, the digest of its inputs.
pub(super) type InputDigests = BTreeMap<String, String>;

/// The files that git does not ignore, as they are on the disk. Commits do not matter.
pub(super) struct Checkout(BTreeMap<String, SourceFile>);

struct SourceFile {
    /// For a link, its target.
    content: Vec<u8>,
    is_executable: bool,
}

impl Checkout {
    pub(super) fn read() -> Result<Self> {
        let mut git = Command::new("git");
        git.args(["ls-files", "-z", "--cached", "--others"]);
        let paths = read_output(git.arg("--exclude-standard"))?;
        let mut files = BTreeMap::new();
        for path in paths.split_terminator('\0') {
            match SourceFile::read(path) {
                Err(error) if error.kind() == ErrorKind::NotFound => None,
                file => files.insert(path.to_owned(), file?),
            };
        }
        Ok(Self(files))
    }

    pub(super) fn digest_inputs(&self, rules: &Rules, tests: &[String]) -> Result<InputDigests> {
        let (mut known, mut digests) = (BTreeMap::new(), InputDigests::new());
        for test in tests {
            let (group, inputs) = (group_of(test), rules.find_inputs(test));
            let digest = match known.entry((group, inputs)) {
                Entry::Occupied(entry) => entry.into_mut(),
                Entry::Vacant(entry) => {
                    let hash = match inputs {
                        None => self.hash_group(group, rules, &[])?,
                        Some(Inputs::Also(patterns)) => self.hash_group(group, rules, patterns)?,
                        Some(Inputs::Only(patterns)) => self.hash_listed(patterns)?,
                    };
                    entry.insert(finish_digest(hash, &rules.variables))
                }
            };
            digests.insert(test.clone(), digest.clone());
        }
        Ok(digests)
    }

    /// Hashes all files, except other groups and irrelevant files that the group's code does not name.
    fn hash_group(&self, group: &str, rules: &Rules, also: &[String]) -> Result<Sha256> {
        let (irrelevant, also) = (compile_globs(&rules.irrelevant)?, compile_globs(also)?);
        let own_code = self.read_code(&format!("tests/long/{group}/"));
        let mut groups = Vec::from_iter(self.0.keys().filter_map(|path| find_group(path)));
        groups.dedup();
        groups.retain(|other| *other == group || own_code.contains(&format!("crate::{other}::")));

        let mut code = self.read_code("tests/support/");
        for group in &groups {
            code += &self.read_code(&format!("tests/long/{group}/"));
        }
        let is_input = |path: &str| match find_group(path) {
            Some(owner) => groups.contains(&owner),
            None => !irrelevant.is_match(path) || also.is_match(path) || names_page(&code, path),
        };
        Ok(self.hash_files(is_input))
    }

    /// A pattern `FILE#KEY` stands for one dotted key of a TOML file.
    fn hash_listed(&self, patterns: &[String]) -> Result<Sha256> {
        let globs = compile_globs(patterns)?;
        let mut hash = self.hash_files(|path| globs.is_match(path));
        for pattern in patterns {
            let missing = || format!("the input {pattern} does not exist");
            if let Some((path, key)) = pattern.split_once('#') {
                let file = self.0.get(path).ok_or_else(missing)?;
                let table: toml::Value = toml::from_slice(&file.content)?;
                let value = key.split('.').try_fold(&table, |table, key| table.get(key));
                hash.update(value.ok_or_else(missing)?.to_string());
            } else {
                let glob = compile_globs(std::slice::from_ref(pattern))?;
                let mut paths = self.0.keys();
                paths.find(|path| glob.is_match(path)).ok_or_else(missing)?;
            }
        }
        Ok(hash)
    }

    fn hash_files(&self, is_input: impl Fn(&str) -> bool) -> Sha256 {
        let mut hash = Sha256::new();
        for (path, file) in self.0.iter().filter(|(path, _)| is_input(path)) {
            let (length, is_executable) = (file.content.len(), file.is_executable);
            hash.update(format!("{path}\0{is_executable} {length}\0"));
            hash.update(&file.content);
        }
        hash
    }

    fn read_code(&self, dir: &str) -> String {
        let files = self.0.iter().filter(|(path, _)| path.starts_with(dir));
        let texts = files.map(|(_, file)| String::from_utf8_lossy(&file.content));
        texts.collect()
    }
}

impl SourceFile {
    fn read(path: &str) -> std::io::Result<Self> {
        let metadata = fs_err::symlink_metadata(path)?;
        let content = if metadata.is_symlink() {
            let target = fs_err::read_link(path)?;
            target.into_os_string().into_encoded_bytes()
        } else {
            fs_err::read(path)?
        };
        Ok(Self {
            content,
            is_executable: metadata.permissions().mode() & 0o100 != 0,
        })
    }
}

fn find_group(path: &str) -> Option<&str> {
    Some(path.strip_prefix("tests/long/")?.split_once('/')?.0)
}

/// Whether a string in the code ends with the name of this page.
fn names_page(code: &str, path: &str) -> bool {
    let name = path.rsplit('/').next().unwrap_or(path);
    let is_named = |before| code.contains(&format!("{before}{name}\""));
    name.ends_with(".md") && (is_named('"') || is_named('/'))
}

fn compile_globs(patterns: &[String]) -> Result<GlobSet> {
    let mut globs = GlobSetBuilder::new();
    for pattern in patterns {
        globs.add(GlobBuilder::new(pattern).literal_separator(true).build()?);
    }
    Ok(globs.build()?)
}

fn finish_digest(mut hash: Sha256, variables: &[String]) -> String {
    for name in variables {
        if let Some(value) = std::env::var_os(name) {
            hash.update(format!("\0{name}={}", value.display()));
        }
    }
    hex::encode(&hash.finalize()[..DIGEST_LEN])
}
