//! `cargo fuzz run signed`

#![no_main]

libfuzzer_sys::fuzz_target!(|data: &[u8]| imgbuild_fuzz_targets::disks::signed(data));
