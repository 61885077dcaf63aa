//! `cargo fuzz run archive`

#![no_main]

libfuzzer_sys::fuzz_target!(|data: &[u8]| imgbuild_fuzz_targets::archives::archive(data));
