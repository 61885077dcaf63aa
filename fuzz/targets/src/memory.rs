//! The memory limit for fuzz targets.

use cap::Cap;
use std::alloc::System;

/// Maximum number of bytes allocated at once. Exceeding it makes the allocation fail, which counts
/// as a crash.
pub const LIMIT: usize = 512 << 20;

#[global_allocator]
static ALLOCATOR: Cap<System> = Cap::new(System, LIMIT);

/// Returns the number of bytes currently allocated.
pub fn allocated() -> usize {
    ALLOCATOR.allocated()
}
