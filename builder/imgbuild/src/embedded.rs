//! Compiles the overlays, recipes and pages of the manual into the program, for [`imgbuild_base::embedded`].

macro_rules! files {
    ($($path:literal,)*) => {
        &[$(($path, include_bytes!(concat!(env!("CARGO_MANIFEST_DIR"), "/../../", $path)))),*]
    };
}

imgbuild_base::supply_files!(include!("../embedded.in"));
