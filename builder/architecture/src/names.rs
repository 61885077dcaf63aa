//! Name resolution within a crate.

use std::collections::{BTreeMap, BTreeSet};
use syn::{Item, UseTree};

/// A module's path from the crate root.
pub(crate) type ModulePath = Vec<String>;

/// The names in scope in a module.
#[derive(Debug, Default)]
pub(crate) struct ModuleNames {
    pub(crate) children: BTreeSet<String>,
    pub(crate) items: BTreeSet<String>,
    /// Paths imported by `use` declarations, by local name.
    pub(crate) imports: BTreeMap<String, Vec<String>>,
    /// Modules imported with a glob.
    pub(crate) globs: Vec<Vec<String>>,
}

impl ModuleNames {
    /// Returns the paths of all imports, including globs.
    pub(crate) fn imported_paths(&self) -> impl Iterator<Item = Vec<String>> {
        self.imports.values().chain(&self.globs).cloned()
    }

    /// Adds the names imported by a `use` declaration.
    pub(crate) fn add_imports(&mut self, prefix: &[String], tree: &UseTree) {
        let with = |name: String| {
            let mut path = prefix.to_vec();
            if name != "self" {
                path.push(name);
            }
            path
        };
        match tree {
            UseTree::Path(path) => self.add_imports(&with_segment(prefix, &path.ident), &path.tree),
            UseTree::Name(name) => {
                let path = with(name.ident.to_string());
                if let Some(last) = path.last().cloned() {
                    self.imports.insert(last, path);
                }
            }
            UseTree::Rename(rename) => {
                let path = with(rename.ident.to_string());
                self.imports.insert(rename.rename.to_string(), path);
            }
            UseTree::Glob(_) => self.globs.push(prefix.to_vec()),
            UseTree::Group(group) => {
                for tree in &group.items {
                    self.add_imports(prefix, tree);
                }
            }
        }
    }
}

fn with_segment(prefix: &[String], ident: &syn::Ident) -> Vec<String> {
    let mut path = prefix.to_vec();
    path.push(ident.to_string());
    path
}

/// The name of an item, if it has one.
pub(crate) fn name_of(item: &Item) -> Option<String> {
    let ident = match item {
        Item::Const(item) => &item.ident,
        Item::Enum(item) => &item.ident,
        Item::Fn(item) => &item.sig.ident,
        Item::Macro(item) => item.ident.as_ref()?,
        Item::Static(item) => &item.ident,
        Item::Struct(item) => &item.ident,
        Item::Trait(item) => &item.ident,
        Item::TraitAlias(item) => &item.ident,
        Item::Type(item) => &item.ident,
        Item::Union(item) => &item.ident,
        _ => return None,
    };
    Some(ident.to_string())
}

/// Maximum length of a chain of `use` declarations to follow.
const DEPTH: usize = 16;

/// The names in scope in every module of a crate.
#[derive(Debug, Default)]
pub(crate) struct AllNames(pub(crate) BTreeMap<ModulePath, ModuleNames>);

impl AllNames {
    /// Resolves a path used in module `from` to the module that it names or that declares its item.
    /// Returns `None` if it leads to another crate.
    pub(crate) fn resolve(&self, from: &ModulePath, path: &[String]) -> Option<PathTarget> {
        self.resolve_within(from, path, DEPTH)
    }

    /// Returns the top-level module through which a path in module `from` reaches its item, or an
    /// empty path if the crate root declares the item. Only the root's re-exports are followed.
    /// A path that starts with a local name counts for the module of `from`, since the `use`
    /// declaration of that name is a path of its own.
    pub(crate) fn top_level_module(
        &self,
        from: &ModulePath,
        path: &[String],
    ) -> Option<ModulePath> {
        let mut full = from.clone();
        for segment in path {
            match segment.as_str() {
                "crate" => full.clear(),
                "super" => {
                    full.pop()?;
                }
                "self" => {}
                _ => full.push(segment.clone()),
            }
        }
        let mut module = self.resolve(&Vec::new(), full.get(..1)?)?.module;
        module.truncate(1);
        Some(module)
    }

    fn resolve_within(
        &self,
        from: &ModulePath,
        path: &[String],
        depth: usize,
    ) -> Option<PathTarget> {
        let depth = depth.checked_sub(1)?;
        let mut module = from.clone();
        let mut rest = path;
        let mut rooted = false;
        while let Some((first, others)) = rest.split_first() {
            match first.as_str() {
                "crate" => module.clear(),
                "super" => {
                    module.pop()?;
                }
                "self" => {}
                _ => break,
            }
            rooted = true;
            rest = others;
        }
        let mut names = self.0.get(&module)?;
        while let Some((first, others)) = rest.split_first() {
            if names.children.contains(first) {
                module.push(first.clone());
                names = self.0.get(&module)?;
                rest = others;
                rooted = true;
                continue;
            }
            if names.items.contains(first) {
                return Some(PathTarget::item(module));
            }
            if let Some(target) = names.imports.get(first) {
                // `use x;` refers to an external crate.
                if target.len() == 1 && target[0] == *first && !rooted {
                    return None;
                }
                let found = self.resolve_within(&module, target, depth)?;
                if !found.is_module {
                    return Some(found);
                }
                return match others {
                    [] => Some(found),
                    _ => self.resolve_within(&found.module, others, depth),
                };
            }
            let mut through = names.globs.iter().filter_map(|glob| {
                let found = self.resolve_within(&module, glob, depth)?;
                let declares = self.0.get(&found.module)?.declares(first);
                declares.then_some(found.module)
            });
            return match through.next() {
                Some(other) => self.resolve_within(&other, rest, depth),
                None => rooted.then(|| PathTarget::item(module.clone())),
            };
        }
        Some(PathTarget {
            module,
            is_module: true,
        })
    }
}

impl ModuleNames {
    fn declares(&self, name: &str) -> bool {
        self.items.contains(name) || self.children.contains(name) || self.imports.contains_key(name)
    }
}

/// A resolved path.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct PathTarget {
    pub(crate) module: ModulePath,
    /// Whether the path names the module itself rather than an item in it.
    pub(crate) is_module: bool,
}

impl PathTarget {
    fn item(module: ModulePath) -> Self {
        Self {
            module,
            is_module: false,
        }
    }
}
