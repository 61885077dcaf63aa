//! The sequences of events that have found a fault.

use crate::support::nodes::sequences::assert_holds;

#[test]
fn rollback_skips_a_live_change_that_was_rolled_back() {
    assert_holds(
        r#"[{"run": {"verb": {"deploy": {"live": 1}}, "node": 0}},
            {"run": {"verb": {"deploy": {"live": 2}}, "node": 0, "stop": {"action": "take", "count": 1}}},
            {"power-cut": [0]},
            {"run": {"verb": "rollback", "node": 0}}]"#,
    );
}

#[test]
fn live_change_that_hangs_the_boot_falls_back_also_after_a_renewal() {
    assert_holds(
        r#"[{"run": {"verb": {"deploy": {"fault": "hangs-at-boot"}}}},
            {"run": {"verb": "renew"}},
            {"power-cut": [0, 1, 2]}]"#,
    );
}

#[test]
fn live_change_survives_a_late_network_and_power_cuts_without_its_peers() {
    assert_holds(
        r#"[{"run": {"verb": {"deploy": {"live": 1}}}},
            {"switch-off": 0}, {"flicker": 1}, "late-network", "wait"]"#,
    );
}

#[test]
fn node_on_trial_keeps_commands_and_updates_from_stopping_others() {
    assert_holds(
        r#"[{"run": {"verb": {"deploy": {"live": 1}}, "node": 0, "stop": {"action": "take", "count": 1}}},
            {"run": {"verb": "shutdown", "node": 1}},
            {"publish": 1}, {"window": 2}]"#,
    );
}

#[test]
fn update_undoes_neither_a_deploy_nor_a_rollback() {
    assert_holds(
        r#"[{"publish": 1}, {"run": {"verb": {"deploy": {"public": 3}}, "node": 1}}, {"window": 1},
            {"publish": 2}, {"window": 1}, {"run": {"verb": "rollback", "node": 1}}, {"window": 1}]"#,
    );
}

#[test]
fn suspended_deploy_leaves_the_generation_of_a_colleague_alone() {
    assert_holds(
        r#"[{"run": {"verb": {"deploy": {"live": 1}}, "node": 2, "stop": {"action": "put", "count": 1, "meanwhile":
                {"run": {"verb": {"deploy": {"fault": "hangs-at-boot"}}, "node": 2, "colleague": true}}}}}]"#,
    );
}

#[test]
fn interrupted_deploy_resumes_after_a_late_network() {
    assert_holds(
        r#"[{"run": {"verb": {"deploy": {"live": 1}}, "node": 0, "stop": {"action": "take", "count": 1}}},
            "late-network"]"#,
    );
}
