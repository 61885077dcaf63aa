//! Tests of image formats, releases and imgbuild's own archive.

mod dist;
mod formats;
mod names;
mod publishing;
