//! Checks of build results against other builds, upstream and caches.

pub mod audit;
pub mod compare;
pub mod previous_images;
pub mod reproduce;
