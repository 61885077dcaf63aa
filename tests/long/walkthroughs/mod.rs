//! Tests for the recipes in docs/recipes.md, and for the samples of output in the manual.

mod clusters;
mod samples;
mod static_pod;
