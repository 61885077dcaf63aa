//! The main promises about data, on nodes with their own systemd. The long tests play all other recoveries.

use crate::support::fixtures::inputs::{assert_says, replace_in};
use crate::support::nodes::past::{Past, judge::Users};
use crate::support::nodes::small_members::SmallMembers;

#[test]
fn survivor_with_a_past_keeps_its_data_and_users() {
    let past = Past::start(2);
    past.write_note("last");
    past.give_spare_disks(&["etcd-0"]);
    // The deploy removes the ssh key that the old disk still has.
    assert_eq!(past.follow_status(), ["member", "deploy"]);
    past.assert_intact(Users::Unchanged);

    past.give_spare_disks(&["etcd-1"]);
    past.await_advice("replace");
    past.type_command("imgbuild restore NAME --from-survivor");
    past.assert_data();
    past.assert_users(Users::Unchanged);
}

#[test]
fn database_that_is_full_of_history_heals() {
    const NODE: &str = "etcd-0";
    let member = SmallMembers::start_with(1, |recipe| {
        replace_in(recipe, "[etcd]\n", "[etcd]\nquota = '24M'\n");
    });
    member.with_load(NODE, |load| {
        load.fill_with_history();
        load.assert_kept();
    });
    member.nodes.wait_healthy();
    let journal = member.sh(NODE, "journalctl --quiet --unit etcd-reclaim");
    assert_says(&journal, &["discarded etcd's history"]);
    member.assert_endured(NODE);
}
