//! Tests for the recipes in docs/recipes.md.

mod clusters;
mod front_page;
mod static_pod;
