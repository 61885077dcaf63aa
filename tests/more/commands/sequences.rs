//! A few random sequences of events. The long group `sequences` plays many more, and those that have
//! found a fault.

use crate::support::nodes::sequences::assert_seeds_hold;

#[test]
fn random_sequences_break_no_rule() {
    assert_seeds_hold(0..3, 3);
}
