//! When a member without data may start etcd. `tests/long/operations/founding.rs` has larger clusters, the other
//! versions of etcd, and whole nodes.

use crate::support::etcd_binaries;
use crate::support::nodes::founding::Peers;

#[test]
fn member_without_data_starts_only_if_all_others_have_none_or_a_majority_works() {
    Peers::with(etcd_binaries(), |peers| {
        std::thread::scope(|scope| {
            scope.spawn(|| peers.assert_rule_holds(2));
            scope.spawn(|| peers.assert_rule_holds(3));
            scope.spawn(|| peers.assert_only_peers_count());
            scope.spawn(|| peers.assert_slow_majority_counts());
            scope.spawn(|| peers.assert_patient_etcdctl_waits());
            peers.assert_blank_peer_is_not_a_member();
        });
    });
}
