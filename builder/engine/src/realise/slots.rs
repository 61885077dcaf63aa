//! How many steps compute at once.
//!
//! There are more threads than that: a step ends with waiting until its result is on the disk,
//! and meanwhile another may compute.
//!
//! Two imgbuilds on one store would deadlock if threads waited for the other's steps while they
//! hold a slot: each would hold all its slots, and the steps that both wait for need one. So a
//! slot is taken under a step's lock and never the other way round: a thread that holds a slot
//! waits for no other imgbuild.

use std::collections::BTreeSet;
use std::num::NonZeroUsize;
use std::sync::{Condvar, Mutex, MutexGuard, PoisonError};

/// How many more steps may compute.
#[derive(Debug)]
pub(crate) struct Slots {
    state: Mutex<SlotState>,
    changed: Condvar,
}

#[derive(Debug)]
struct SlotState {
    free: usize,
    tickets: i64,
    waiting: BTreeSet<i64>,
}

/// A step's place among those that wait: the queue starts the most urgent steps first, but their inputs often
/// take longest to read.
#[derive(Debug)]
pub(crate) struct Ticket(i64);

/// The right to compute, given back when dropped.
#[derive(Debug)]
pub(crate) struct Slot<'a>(&'a Slots);

impl Drop for Slot<'_> {
    fn drop(&mut self) {
        self.0.give_back();
    }
}

impl Slots {
    /// This many, all free.
    pub(crate) const fn new(count: NonZeroUsize) -> Self {
        Self {
            state: Mutex::new(SlotState {
                free: count.get(),
                tickets: 0,
                waiting: BTreeSet::new(),
            }),
            changed: Condvar::new(),
        }
    }

    pub(crate) fn ticket(&self) -> Ticket {
        let mut state = self.lock();
        state.tickets += 1;
        Ticket(state.tickets)
    }

    /// Waits for a free one. Of the threads that wait, the one with the oldest ticket goes first.
    pub(crate) fn take(&self, ticket: Ticket) -> Slot<'_> {
        self.wait(ticket.0);
        Slot(self)
    }

    /// Runs what needs no processor; another step may use the caller's slot meanwhile. The caller is nearly
    /// done, so it then goes before all that have not begun.
    pub(crate) fn meanwhile<T>(&self, wait: impl FnOnce() -> T) -> T {
        self.give_back();
        let value = wait();
        self.wait(-self.ticket().0);
        value
    }

    fn wait(&self, place: i64) {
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

    fn give_back(&self) {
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
    fn no_more_than_the_slots_compute_at_once() {
        let slots = Slots::new(NonZeroUsize::new(2).unwrap());
        let (now, most) = (AtomicUsize::new(0), AtomicUsize::new(0));
        let compute = || {
            most.fetch_max(now.fetch_add(1, Ordering::SeqCst) + 1, Ordering::SeqCst);
            std::thread::yield_now();
            now.fetch_sub(1, Ordering::SeqCst);
        };
        std::thread::scope(|scope| {
            for _ in 0..6 {
                scope.spawn(|| {
                    let _slot = slots.take(slots.ticket());
                    for _ in 0..100 {
                        compute();
                        slots.meanwhile(std::thread::yield_now);
                    }
                });
            }
        });
        assert!(most.into_inner() <= 2);
        assert_eq!(slots.lock().free, 2, "all came back");
    }

    #[test]
    fn the_oldest_ticket_goes_first_even_if_it_comes_last() {
        let (slots, order) = (&Slots::new(NonZeroUsize::MIN), &Mutex::new(Vec::new()));
        let tickets = [(); 4].map(|()| slots.ticket());
        std::thread::scope(|scope| {
            let _mine = slots.take(slots.ticket());
            for (arrival, ticket) in tickets.into_iter().rev().enumerate() {
                scope.spawn(move || {
                    let _slot = slots.take(ticket);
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
    fn a_step_that_waits_for_the_disk_frees_its_slot() {
        let slots = Slots::new(NonZeroUsize::MIN);
        let _mine = slots.take(slots.ticket());
        // Would never end if the only slot were kept.
        slots.meanwhile(|| drop(slots.take(slots.ticket())));
    }
}
