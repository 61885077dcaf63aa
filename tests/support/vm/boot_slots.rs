//! Limits the number of machines that boot at once, because QEMU needs more CPU time per boot when
//! it shares a processor. A test starts as soon as its machines fit, so none is queued behind a
//! cluster while a processor is idle.

use std::sync::{Condvar, Mutex, PoisonError};

const MAX_CONCURRENT_BOOTS: usize = 2;

static FREE: Mutex<usize> = Mutex::new(MAX_CONCURRENT_BOOTS);
static CHANGED: Condvar = Condvar::new();

/// A permit to boot, released on drop.
pub struct BootSlot(usize);

/// Waits until a single machine may boot.
pub fn machine() -> BootSlot {
    take(1)
}

/// Waits until a cluster of the given size may boot.
pub fn cluster(machines: usize) -> BootSlot {
    take(machines.min(MAX_CONCURRENT_BOOTS))
}

fn take(places: usize) -> BootSlot {
    let free = FREE.lock().unwrap_or_else(PoisonError::into_inner);
    let mut free = CHANGED
        .wait_while(free, |free| *free < places)
        .unwrap_or_else(PoisonError::into_inner);
    *free -= places;
    BootSlot(places)
}

impl Drop for BootSlot {
    fn drop(&mut self) {
        *FREE.lock().unwrap_or_else(PoisonError::into_inner) += self.0;
        CHANGED.notify_all();
    }
}
