/// `bytes.resize(length, 0)` for large buffers. `Vec::resize` is compiled in the crate that calls it, and
/// writes one byte at a time where that is not optimised. This crate always is.
#[inline(never)]
pub fn resize_zeroed(bytes: &mut Vec<u8>, length: usize) {
    bytes.resize(length, 0);
}
