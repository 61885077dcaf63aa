//! Supplies [`imgbuild_base::embedded`] in tests and fuzz targets, which link it with `use imgbuild_checkout as _;`.
//!
//! It reads the files when a test runs, so an edit to one of them compiles no test again.

use std::path::Path;
use std::sync::LazyLock;

macro_rules! files {
    ($($path:literal,)*) => {
        &[$($path),*]
    };
}

const PATHS: &[&str] = include!("../../imgbuild/embedded.in");

static FILES: LazyLock<Vec<(&str, &[u8])>> = LazyLock::new(|| {
    let repository = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..");
    let read = |path| fs_err::read(repository.join(path)).expect("the checkout has the file");
    let files = PATHS.iter().map(|&path| (path, &*read(path).leak()));
    files.collect()
});

imgbuild_base::supply_files!(&FILES);
