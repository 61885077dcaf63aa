//! Limits how many machines boot at once: QEMU needs more CPU time for the same boot when it shares a processor.
//! A test boots as soon as its machines fit, so that none waits behind a cluster while a processor is idle.

use std::sync::{Condvar, Mutex, PoisonError};

const PLACES: usize = 2;

static FREE: Mutex<usize> = Mutex::new(PLACES);
static CHANGED: Condvar = Condvar::new();

/// The right to boot; it ends where it is dropped.
pub struct BootSlot(usize);

/// Waits until a single machine may boot.
pub fn machine() -> BootSlot {
    take(1)
}

/// Waits until a cluster of so many machines may boot.
pub fn cluster(machines: usize) -> BootSlot {
    take(machines.min(PLACES))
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
