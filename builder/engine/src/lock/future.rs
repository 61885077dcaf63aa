//! Recognises the times that a clock has written while it was ahead.

use imgbuild_base::Epoch;
use imgbuild_pki::BACKDATED_SECONDS;

/// Returns the time from which certificates are valid that were issued at `issued`.
pub fn first_valid_time(issued: Epoch) -> Epoch {
    Epoch::try_from(issued.seconds().saturating_sub(BACKDATED_SECONDS)).unwrap_or(issued)
}

/// Whether certificates issued at `time` are not valid yet at `now`. A smaller error does no harm.
pub fn is_in_future(time: Epoch, now: Epoch) -> bool {
    now < first_valid_time(time)
}
