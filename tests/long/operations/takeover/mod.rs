//! Clusters that were set up by hand move to images, as docs/existing-systems.md describes.

mod by_hand;
mod refusals;
mod site;
mod walkthroughs;
