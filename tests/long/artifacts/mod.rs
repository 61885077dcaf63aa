//! What leaves the build machine: images in every format, releases, and imgbuild's own archive.

mod dist;
mod formats;
mod names;
mod publishing;
