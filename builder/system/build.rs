//! `include_dir!` alone would miss new files.

fn main() {
    println!("cargo::rerun-if-changed=../../overlays");
}
