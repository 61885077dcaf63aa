//! Tests for the recipes in docs/walkthroughs.md.

mod clusters;
mod first_boot;
mod static_pod;
