//! Limits how many steps use the CPU at once.
//!
//! There are more threads than slots, because a step ends by waiting for its result to reach the
//! disk, and another can compute in the meantime.
//!
//! Two imgbuild processes sharing a store would deadlock if threads held a slot while waiting for
//! the other's steps: each could use up all its slots, leaving none for the steps being waited on.
//! A slot is therefore always taken after a step's lock, so a thread that holds one never waits for
//! another process.
//!
//! Go's compiler runs for minutes, and uses all processors by itself. It never gets the last slot,
//! or steps that take seconds would wait for it, and seem to be the slow ones.

use std::collections::BTreeSet;
use std::num::NonZeroUsize;
use std::sync::{Condvar, Mutex, MutexGuard, PoisonError};

/// A semaphore for CPU-bound steps.
#[derive(Debug)]
pub(crate) struct CpuSlots {
    state: Mutex<SlotState>,
    changed: Condvar,
}

#[derive(Debug)]
struct SlotState {
    free: usize,
    /// How many more compilers may run.
    compilers: usize,
    tickets: i64,
    waiting: BTreeSet<i64>,
}

/// A step's position in the wait queue. This preserves priority order, since the most urgent steps
/// start first but often have the slowest inputs to read.
#[derive(Debug)]
pub(crate) struct Ticket(i64);

/// A permit to use the CPU, released on drop.
#[derive(Debug)]
pub(crate) struct CpuSlot<'a>(&'a CpuSlots);

impl Drop for CpuSlot<'_> {
    fn drop(&mut self) {
        self.0.release();
    }
}

/// A permit to run a compiler, released on drop.
#[derive(Debug)]
pub(crate) struct CompilerPermit<'a>(&'a CpuSlots);

impl Drop for CompilerPermit<'_> {
    fn drop(&mut self) {
        self.0.lock().compilers += 1;
        self.0.changed.notify_all();
    }
}

impl CpuSlots {
    /// Creates `count` free slots.
    pub(crate) const fn new(count: NonZeroUsize) -> Self {
        Self {
            state: Mutex::new(SlotState {
                free: count.get(),
                compilers: if count.get() > 1 { count.get() - 1 } else { 1 },
                tickets: 0,
                waiting: BTreeSet::new(),
            }),
            changed: Condvar::new(),
        }
    }

    pub(crate) fn next_ticket(&self) -> Ticket {
        let mut state = self.lock();
        state.tickets += 1;
        Ticket(state.tickets)
    }

    /// Waits for a free slot. The waiter with the oldest ticket goes first.
    pub(crate) fn acquire(&self, ticket: Ticket) -> CpuSlot<'_> {
        self.wait_for_slot(ticket.0);
        CpuSlot(self)
    }

    /// Releases the caller's slot while `wait` blocks. The caller is nearly done, so it then
    /// reacquires a slot ahead of steps that have not started.
    pub(crate) fn release_while<T>(&self, wait: impl FnOnce() -> T) -> T {
        self.release();
        let value = wait();
        self.wait_for_slot(-self.next_ticket().0);
        value
    }

    /// Waits until a further compiler may run, and releases the caller's slot meanwhile.
    pub(crate) fn admit_compiler(&self) -> CompilerPermit<'_> {
        self.release_while(|| {
            let mut state = self
                .changed
                .wait_while(self.lock(), |state| state.compilers == 0)
                .unwrap_or_else(PoisonError::into_inner);
            state.compilers -= 1;
        });
        CompilerPermit(self)
    }

    fn wait_for_slot(&self, place: i64) {
        let mut state = self.lock();
        state.waiting.insert(place);
        let must_wait =
            |state: &mut SlotState| state.free == 0 || state.waiting.first() != Some(&place);
        let mut state = self
            .changed
            .wait_while(state, must_wait)
            .unwrap_or_else(PoisonError::into_inner);
        state.waiting.remove(&place);
        state.free -= 1;
        if state.free > 0 {
            self.changed.notify_all();
        }
    }

    fn release(&self) {
        self.lock().free += 1;
        self.changed.notify_all();
    }

    fn lock(&self) -> MutexGuard<'_, SlotState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::atomic::{AtomicUsize, Ordering};

    #[test]
    fn concurrency_is_limited_to_the_slot_count() {
        let slots = CpuSlots::new(NonZeroUsize::new(2).unwrap());
        let (now, most) = (AtomicUsize::new(0), AtomicUsize::new(0));
        let compute = || {
            most.fetch_max(now.fetch_add(1, Ordering::SeqCst) + 1, Ordering::SeqCst);
            std::thread::yield_now();
            now.fetch_sub(1, Ordering::SeqCst);
        };
        std::thread::scope(|scope| {
            for _ in 0..6 {
                scope.spawn(|| {
                    let _slot = slots.acquire(slots.next_ticket());
                    for _ in 0..100 {
                        compute();
                        slots.release_while(std::thread::yield_now);
                    }
                });
            }
        });
        assert!(most.into_inner() <= 2);
        assert_eq!(slots.lock().free, 2, "all came back");
    }

    #[test]
    fn oldest_ticket_wins_regardless_of_arrival_order() {
        let (slots, order) = (&CpuSlots::new(NonZeroUsize::MIN), &Mutex::new(Vec::new()));
        let tickets = [(); 4].map(|()| slots.next_ticket());
        std::thread::scope(|scope| {
            let _mine = slots.acquire(slots.next_ticket());
            for (arrival, ticket) in tickets.into_iter().rev().enumerate() {
                scope.spawn(move || {
                    let _slot = slots.acquire(ticket);
                    order.lock().unwrap().push(arrival);
                });
                while slots.lock().waiting.len() <= arrival {
                    std::thread::yield_now();
                }
            }
        });
        assert_eq!(*order.lock().unwrap(), [3, 2, 1, 0]);
    }

    #[test]
    fn compilers_leave_a_slot_for_other_steps() {
        let slots = &CpuSlots::new(NonZeroUsize::new(2).unwrap());
        let _first = slots.acquire(slots.next_ticket());
        let permit = slots.admit_compiler();
        let second = slots.acquire(slots.next_ticket());
        let has_compiled = &AtomicUsize::new(0);
        std::thread::scope(|scope| {
            scope.spawn(move || {
                let _permit = slots.admit_compiler();
                has_compiled.store(1, Ordering::SeqCst);
                drop(second);
            });
            drop(slots.acquire(slots.next_ticket()));
            assert_eq!(has_compiled.load(Ordering::SeqCst), 0);
            drop(permit);
        });
        assert_eq!(has_compiled.load(Ordering::SeqCst), 1);
    }

    #[test]
    fn slot_is_released_while_waiting_for_the_disk() {
        let slots = CpuSlots::new(NonZeroUsize::MIN);
        let _mine = slots.acquire(slots.next_ticket());
        // This would deadlock if the only slot were still held.
        slots.release_while(|| drop(slots.acquire(slots.next_ticket())));
    }
}
