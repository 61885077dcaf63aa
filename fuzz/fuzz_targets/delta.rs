//! `cargo fuzz run delta`

#![no_main]

libfuzzer_sys::fuzz_target!(|data: &[u8]| imgbuild_fuzz_targets::archives::delta(data));
