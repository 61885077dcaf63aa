//! The dependency graphs of a crate's files and of its top-level modules.
//!
//! A file uses another if a path in its code resolves to an item declared there. Re-exports
//! (`pub use child::Item`) resolve to the original declaration, so a parent that only re-exports
//! its children's names does not become a dependency. Importing an item counts as a use unless the
//! import is `pub`. Importing a module counts only if a path goes through it. Test code
//! (`#[cfg(test)]`) is ignored.
//!
//! The graph of top-level modules is stricter. A directory is one node, and every import counts,
//! including re-exports and globs. Only the crate root may re-export without becoming a user.

use crate::circles::UseGraph;
use crate::names::{AllNames, ModuleNames, ModulePath, name_of};
use crate::paths::collect_paths;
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
pub fn file_uses(root: &Path, entry: &str) -> Result<UseGraph, SourceError> {
    let mut tree = ModuleTree::default();
    tree.read_file(&root.join(entry), root, &Vec::new())?;
    let mut graph = UseGraph::new();
    for (module, body) in &tree.bodies {
        let own = relative_path(&body.file, root);
        let used = graph.entry(own.clone()).or_default();
        for path in &body.paths {
            let Some(found) = tree.names.resolve(module, path) else {
                continue;
            };
            // A bare `use crate::module;` is not a dependency.
            if let (false, Some(other)) = (found.is_module, tree.bodies.get(&found.module)) {
                let other = relative_path(&other.file, root);
                if other != own {
                    used.insert(other);
                }
            }
        }
    }
    Ok(graph)
}

/// Returns the dependency graph of a crate's top-level modules, keyed by name. The crate root is
/// named `entry`. See [`file_uses`] for the arguments.
///
/// # Errors
/// Fails if a file cannot be read.
pub fn top_level_uses(root: &Path, entry: &str) -> Result<UseGraph, SourceError> {
    let mut tree = ModuleTree::default();
    tree.read_file(&root.join(entry), root, &Vec::new())?;
    let name = |module: &ModulePath| module.first().map_or(entry, String::as_str).to_owned();
    let mut graph = UseGraph::new();
    for (module, body) in &tree.bodies {
        let own = name(module);
        let re_exports = body.re_exports.iter().filter(|_| !module.is_empty());
        let used = body.paths.iter().chain(re_exports);
        let used = used.filter_map(|path| tree.names.top_level_module(module, path));
        let others = used.map(|other| name(&other)).filter(|other| *other != own);
        graph.entry(own.clone()).or_default().extend(others);
    }
    Ok(graph)
}

fn relative_path(file: &Path, root: &Path) -> String {
    file.trim_prefix(root).display().to_string()
}

/// A module's file and the paths used in its code.
#[derive(Debug)]
struct ModuleBody {
    file: PathBuf,
    paths: Vec<Vec<String>>,
    /// The paths of `pub use` declarations.
    re_exports: Vec<Vec<String>>,
}

#[derive(Debug, Default)]
struct ModuleTree {
    names: AllNames,
    bodies: BTreeMap<ModulePath, ModuleBody>,
}

impl ModuleTree {
    /// Reads a file and its child modules, which are in `directory`.
    fn read_file(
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
        self.add_items(&parsed.items, file, directory, module)
    }

    fn add_items(
        &mut self,
        items: &[Item],
        file: &Path,
        directory: &Path,
        module: &ModulePath,
    ) -> Result<(), SourceError> {
        let mut names = ModuleNames::default();
        let (mut found, mut re_exports) = (Vec::new(), Vec::new());
        for item in items.iter().filter(|item| !is_for_tests(item)) {
            match item {
                Item::Mod(child) => {
                    let name = child.ident.to_string();
                    names.children.insert(name.clone());
                    let below = directory.join(&name);
                    let mut path = module.clone();
                    path.push(name.clone());
                    match &child.content {
                        Some((_, items)) => self.add_items(items, file, &below, &path)?,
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
                            self.read_file(&own, &below, &path)?;
                        }
                    }
                }
                Item::Use(item) => {
                    let mut own = ModuleNames::default();
                    own.add_imports(&[], &item.tree);
                    match item.vis {
                        Visibility::Inherited => found.extend(own.imported_paths()),
                        _ => re_exports.extend(own.imported_paths()),
                    }
                    names.imports.extend(own.imports);
                    names.globs.extend(own.globs);
                }
                item => {
                    names.items.extend(name_of(item));
                    found.extend(collect_paths(item));
                }
            }
        }
        self.names.0.insert(module.clone(), names);
        let body = ModuleBody {
            file: file.to_owned(),
            paths: found,
            re_exports,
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
    use crate::circles::find_cycles;

    fn write_crate(files: &[(&str, &str)]) -> tempfile::TempDir {
        let dir = tempfile::tempdir().unwrap();
        for (name, text) in files {
            let file = dir.path().join(name);
            fs_err::create_dir_all(file.parent().unwrap()).unwrap();
            fs_err::write(file, text).unwrap();
        }
        dir
    }

    /// Builds the graph of a crate with the given files.
    fn graph(files: &[(&str, &str)]) -> UseGraph {
        file_uses(write_crate(files).path(), "lib.rs").unwrap()
    }

    fn top_level_circles(files: &[(&str, &str)]) -> Vec<Vec<String>> {
        find_cycles(&top_level_uses(write_crate(files).path(), "lib.rs").unwrap())
    }

    #[test]
    fn directories_form_a_cycle_although_their_files_do_not() {
        let files = |b| {
            [
                ("lib.rs", "mod a; mod b; pub use a::Low; pub use b::B;"),
                ("a/mod.rs", "mod high; mod low; pub use low::Low;"),
                ("a/high.rs", "pub struct High(crate::b::B);"),
                ("a/low.rs", "pub struct Low;"),
                ("b.rs", b),
            ]
        };
        for b in [
            "use crate::a::Low; pub struct B(Low);",
            "pub struct B(super::a::low::Low);",
            "pub struct B(crate::Low);",
            "pub struct B; pub use crate::a::Low;",
            "pub struct B; use crate::a::*;",
            "pub struct B; fn f() { use crate::a::Low; }",
        ] {
            assert!(!has_circle(&files(b)), "{b}");
            assert_eq!(top_level_circles(&files(b)), [["a", "b"]], "{b}");
        }
        for b in [
            "pub struct B(other::a::Low);",
            "pub struct B; #[cfg(test)] mod tests { use crate::a::Low; }",
        ] {
            assert!(top_level_circles(&files(b)).is_empty(), "{b}");
        }
    }

    #[test]
    fn a_re_export_depends_on_its_origin_and_its_users_on_it() {
        let files = [
            ("lib.rs", "mod a; mod b; mod c;"),
            ("a.rs", "pub use crate::c::C; fn f() { crate::b::f() }"),
            ("b.rs", "pub fn f() { crate::a::C; }"),
            ("c.rs", "pub struct C;"),
        ];
        assert!(!has_circle(&files));
        assert_eq!(top_level_circles(&files), [["a", "b"]]);
    }

    fn has_circle(files: &[(&str, &str)]) -> bool {
        !find_cycles(&graph(files)).is_empty()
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
        let found = find_cycles(&graph(&[LIST, a, b]));
        assert_eq!(found, [["a.rs", "b.rs"]]);
        let apart = ("a.rs", "pub struct A;");
        assert!(!has_circle(&[LIST, apart, b]));
    }

    #[test]
    fn mutually_dependent_parent_and_child_form_a_cycle() {
        let parent = "mod child; pub struct Shared; pub fn all() { child::one(Shared) }";
        let child = "use super::Shared; pub fn one(shared: Shared) {}";
        let files = [("lib.rs", parent), ("child.rs", child)];
        assert_eq!(find_cycles(&graph(&files)), [["child.rs", "lib.rs"]]);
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
        assert_eq!(find_cycles(&graph(&files)), [["a/x.rs", "low.rs"]]);
    }
}
