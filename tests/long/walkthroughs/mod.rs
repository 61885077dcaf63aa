//! Tests for the recipes in docs/walkthroughs.md.

mod clusters;
mod static_pod;
