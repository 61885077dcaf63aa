//! Collects every path, such as `a::b::C`, in a file's code.

use crate::names::ModuleNames;
use proc_macro2::{TokenStream, TokenTree};
use syn::visit::{self, Visit};

/// The segments of a path as written. Paths that start with `::` refer to other crates and are
/// skipped.
pub(crate) type WrittenPath = Vec<String>;

/// Returns the paths in an item's types, values, patterns and macro calls, including path-like
/// tokens in macro arguments. Includes `use` declarations inside functions.
pub(crate) fn collect_paths(item: &syn::Item) -> Vec<WrittenPath> {
    let mut found = PathCollector(Vec::new());
    found.visit_item(item);
    found.0
}

struct PathCollector(Vec<WrittenPath>);

impl<'ast> Visit<'ast> for PathCollector {
    fn visit_path(&mut self, path: &'ast syn::Path) {
        if path.leading_colon.is_none() {
            let segments = path.segments.iter();
            self.0
                .push(segments.map(|one| one.ident.to_string()).collect());
        }
        visit::visit_path(self, path);
    }

    fn visit_item_use(&mut self, item: &'ast syn::ItemUse) {
        let mut names = ModuleNames::default();
        names.add_imports(&[], &item.tree);
        self.0.extend(names.imported_paths());
    }

    fn visit_visibility(&mut self, _: &'ast syn::Visibility) {
        // `pub(super)` is not a dependency.
    }

    fn visit_macro(&mut self, call: &'ast syn::Macro) {
        visit::visit_macro(self, call);
        self.collect_from_tokens(call.tokens.clone());
    }

    fn visit_item_mod(&mut self, _: &'ast syn::ItemMod) {
        // Child modules are read separately.
    }
}

impl PathCollector {
    /// Collects sequences of identifiers joined by `::`.
    fn collect_from_tokens(&mut self, tokens: TokenStream) {
        let mut path: WrittenPath = Vec::new();
        let mut colons = 0;
        for token in tokens {
            match token {
                TokenTree::Ident(ident) if path.is_empty() || colons == 2 => {
                    path.push(ident.to_string());
                    colons = 0;
                }
                TokenTree::Punct(punct) if punct.as_char() == ':' && !path.is_empty() => {
                    colons += 1;
                }
                other => {
                    self.end_path(&mut path);
                    colons = 0;
                    match other {
                        TokenTree::Ident(ident) => path.push(ident.to_string()),
                        TokenTree::Group(group) => self.collect_from_tokens(group.stream()),
                        TokenTree::Punct(_) | TokenTree::Literal(_) => {}
                    }
                }
            }
        }
        self.end_path(&mut path);
    }

    fn end_path(&mut self, path: &mut WrittenPath) {
        if !path.is_empty() {
            self.0.push(std::mem::take(path));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn finds_paths_in_types_values_patterns_and_macros() {
        let item: syn::Item = syn::parse_str(
            "fn f(a: x::A) -> Vec<y::B> { match a { z::C::D => q!(w::e(), v::g), _ => m::n() } }",
        )
        .unwrap();
        let found: Vec<String> = collect_paths(&item)
            .iter()
            .map(|path| path.join("::"))
            .collect();
        for path in [
            "x::A", "Vec", "y::B", "z::C::D", "q", "w::e", "v::g", "m::n",
        ] {
            assert!(found.contains(&path.to_owned()), "{path}: {found:?}");
        }
    }
}
