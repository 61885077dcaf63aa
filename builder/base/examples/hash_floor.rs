//! Does only the hashing that raw images cannot avoid, for `benches/run`: their shared content once, and then the
//! empty space of each.
//!
//!     hash_floor COUNT CONTENT_BYTES IMAGE_BYTES

use imgbuild_base::{SparseHasher, disable_sha_instructions};
use std::error::Error;
use std::hint::black_box;

fn main() -> Result<(), Box<dyn Error>> {
    let numbers: Result<Vec<usize>, _> = std::env::args().skip(1).map(|it| it.parse()).collect();
    let [count, content, size] = numbers?[..] else {
        return Err("usage: hash_floor COUNT CONTENT_BYTES IMAGE_BYTES".into());
    };
    if std::env::var("IMGBUILD_SHA_INSTRUCTIONS").as_deref() == Ok("off") {
        disable_sha_instructions();
    }
    let mut shared = SparseHasher::new();
    for _ in 0..content >> 12 {
        shared.update(black_box(&[1; 1 << 12]));
    }
    let mut images = vec![shared; count];
    let threads = std::thread::available_parallelism()?.get();
    let empty = u64::try_from(size - content)?;
    std::thread::scope(|scope| {
        for group in images.chunks_mut(count.div_ceil(threads).max(SparseHasher::lanes())) {
            scope.spawn(move || SparseHasher::zeros_each(&mut Vec::from_iter(group), empty));
        }
    });
    black_box(images);
    Ok(())
}
