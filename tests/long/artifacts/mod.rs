//! Tests of image formats, releases and imgbuild's own archive.

mod dist;
mod formats;
mod licences;
mod names;
mod publishing;
