//! The dependency graph of a crate's files.
//!
//! A file uses another if a path in its code resolves to an item declared there. Re-exports
//! (`pub use child::Item`) resolve to the original declaration, so a parent that only re-exports
//! its children's names does not become a dependency. Importing an item counts as a use unless the
//! import is `pub`. Importing a module counts only if a path goes through it. Test code
//! (`#[cfg(test)]`) is ignored.

use crate::circles::UseGraph;
use crate::names::{AllNames, ModuleNames, ModulePath, name_of};
use crate::paths::paths;
use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};
use syn::{Attribute, Item, Visibility};

/// An error reading a source file.
#[derive(Debug, thiserror::Error)]
pub enum SourceError {
    #[error(transparent)]
    Read(#[from] io::Error),
    #[error("{}: {source}", file.display())]
    Parse { file: PathBuf, source: syn::Error },
    #[error("{}: there is no file for the module {name}", file.display())]
    NoFile { file: PathBuf, name: String },
}

/// Returns the dependency graph of the files under `root`, a crate's `src` directory, keyed by
/// relative path. `entry` is the crate root, `lib.rs` or `main.rs`.
///
/// # Errors
/// Fails if a file cannot be read.
pub fn uses(root: &Path, entry: &str) -> Result<UseGraph, SourceError> {
    let mut tree = ModuleTree::default();
    tree.file(&root.join(entry), root, &Vec::new())?;
    let mut graph = UseGraph::new();
    for (module, body) in &tree.bodies {
        let own = relative(&body.file, root);
        let used = graph.entry(own.clone()).or_default();
        for path in &body.paths {
            let Some(found) = tree.names.home(module, path) else {
                continue;
            };
            // A bare `use crate::module;` is not a dependency.
            if let (false, Some(other)) = (found.is_module, tree.bodies.get(&found.module)) {
                let other = relative(&other.file, root);
                if other != own {
                    used.insert(other);
                }
            }
        }
    }
    Ok(graph)
}

fn relative(file: &Path, root: &Path) -> String {
    file.strip_prefix(root)
        .unwrap_or(file)
        .display()
        .to_string()
}

/// A module's file and the paths used in its code.
#[derive(Debug)]
struct ModuleBody {
    file: PathBuf,
    paths: Vec<Vec<String>>,
}

#[derive(Debug, Default)]
struct ModuleTree {
    names: AllNames,
    bodies: BTreeMap<ModulePath, ModuleBody>,
}

impl ModuleTree {
    /// Reads a file and its child modules, which are in `directory`.
    fn file(
        &mut self,
        file: &Path,
        directory: &Path,
        module: &ModulePath,
    ) -> Result<(), SourceError> {
        let text = fs_err::read_to_string(file)?;
        let parsed = syn::parse_file(&text).map_err(|source| SourceError::Parse {
            file: file.to_owned(),
            source,
        })?;
        self.items(&parsed.items, file, directory, module)
    }

    fn items(
        &mut self,
        items: &[Item],
        file: &Path,
        directory: &Path,
        module: &ModulePath,
    ) -> Result<(), SourceError> {
        let mut names = ModuleNames::default();
        let mut found = Vec::new();
        for item in items.iter().filter(|item| !is_for_tests(item)) {
            match item {
                Item::Mod(child) => {
                    let name = child.ident.to_string();
                    names.children.insert(name.clone());
                    let below = directory.join(&name);
                    let mut path = module.clone();
                    path.push(name.clone());
                    match &child.content {
                        Some((_, items)) => self.items(items, file, &below, &path)?,
                        None => {
                            let flat = directory.join(format!("{name}.rs"));
                            let nested = below.join("mod.rs");
                            let own = [flat, nested]
                                .into_iter()
                                .find(|file| file.exists())
                                .ok_or_else(|| SourceError::NoFile {
                                    file: file.to_owned(),
                                    name,
                                })?;
                            self.file(&own, &below, &path)?;
                        }
                    }
                }
                Item::Use(item) => {
                    let mut own = ModuleNames::default();
                    own.import(&[], &item.tree);
                    if matches!(item.vis, Visibility::Inherited) {
                        found.extend(own.imports.values().cloned());
                    }
                    names.imports.extend(own.imports);
                    names.globs.extend(own.globs);
                }
                item => {
                    names.items.extend(name_of(item));
                    found.extend(paths(item));
                }
            }
        }
        self.names.0.insert(module.clone(), names);
        let body = ModuleBody {
            file: file.to_owned(),
            paths: found,
        };
        self.bodies.insert(module.clone(), body);
        Ok(())
    }
}

/// Whether an item is compiled for tests only.
fn is_for_tests(item: &Item) -> bool {
    let attributes: &[Attribute] = match item {
        Item::Const(item) => &item.attrs,
        Item::Enum(item) => &item.attrs,
        Item::Fn(item) => &item.attrs,
        Item::Impl(item) => &item.attrs,
        Item::Mod(item) => &item.attrs,
        Item::Static(item) => &item.attrs,
        Item::Struct(item) => &item.attrs,
        Item::Trait(item) => &item.attrs,
        Item::Type(item) => &item.attrs,
        Item::Use(item) => &item.attrs,
        _ => &[],
    };
    attributes.iter().any(|attribute| {
        attribute.path().is_ident("cfg")
            && attribute
                .parse_args::<syn::Path>()
                .is_ok_and(|path| path.is_ident("test"))
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::circles::circles;

    /// Builds the graph of a crate with the given files.
    fn graph(files: &[(&str, &str)]) -> UseGraph {
        let dir = tempfile::tempdir().unwrap();
        for (name, text) in files {
            let file = dir.path().join(name);
            fs_err::create_dir_all(file.parent().unwrap()).unwrap();
            fs_err::write(file, text).unwrap();
        }
        uses(dir.path(), "lib.rs").unwrap()
    }

    fn has_circle(files: &[(&str, &str)]) -> bool {
        !circles(&graph(files)).is_empty()
    }

    const LIST: (&str, &str) = ("lib.rs", "mod a; mod b; pub use a::A;");

    #[test]
    fn mutually_dependent_siblings_form_a_cycle() {
        let b = ("b.rs", "pub fn b() { crate::a::a() }");
        for a in [
            "use crate::b::b; pub fn a() { b() }",
            "use crate::b; pub fn a() { b::b() }",
            "use super::b; pub fn a() { let _ = vec![b::b()]; }",
            "pub fn a() { println!(\"{:?}\", super::b::b()) }",
            "pub fn a(b: &dyn crate::b::B) {}",
        ] {
            assert!(has_circle(&[LIST, ("a.rs", a), b]), "{a}");
        }
        for a in [
            "pub fn a() {}",
            "use crate::b; pub fn a() {}",
            "pub fn a() {} #[cfg(test)] mod tests { use crate::b::b; }",
            "pub fn a() {} // crate::b::b()",
        ] {
            assert!(!has_circle(&[LIST, ("a.rs", a), b]), "{a}");
        }
    }

    #[test]
    fn re_exporting_parent_is_not_part_of_a_cycle() {
        let a = ("a.rs", "pub struct A; use crate::b::b;");
        let b = ("b.rs", "use crate::A; pub fn b(a: A) {}");
        let found = circles(&graph(&[LIST, a, b]));
        assert_eq!(found, [["a.rs", "b.rs"]]);
        let apart = ("a.rs", "pub struct A;");
        assert!(!has_circle(&[LIST, apart, b]));
    }

    #[test]
    fn mutually_dependent_parent_and_child_form_a_cycle() {
        let parent = "mod child; pub struct Shared; pub fn all() { child::one(Shared) }";
        let child = "use super::Shared; pub fn one(shared: Shared) {}";
        let files = [("lib.rs", parent), ("child.rs", child)];
        assert_eq!(circles(&graph(&files)), [["child.rs", "lib.rs"]]);
        let free = [
            ("lib.rs", parent),
            ("child.rs", "pub fn one<T>(shared: T) {}"),
        ];
        assert!(!has_circle(&free));
    }

    #[test]
    fn follows_nested_modules_globs_and_renames() {
        let files = [
            ("lib.rs", "mod a; mod low;"),
            ("a/mod.rs", "mod x; pub use x::*;"),
            ("a/x.rs", "use crate::low::Low as Deep; pub struct X(Deep);"),
            ("low.rs", "use crate::a::X; pub struct Low; fn low(x: X) {}"),
        ];
        assert_eq!(circles(&graph(&files)), [["a/x.rs", "low.rs"]]);
    }
}
