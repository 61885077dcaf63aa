//! `include_dir!` alone would miss new files.

fn main() {
    println!("cargo::rerun-if-changed=../../recipes/kubernetes-3node");
    println!("cargo::rerun-if-changed=../../recipes/postgres-3node");
}
