//! The peer status on a node's screen, which is derived from its connections to the other members.

use crate::support::deadline::Deadline;
use crate::support::nodes::systems::Node;

/// Asserts that the status page distinguishes connected peers from missing ones.
pub(crate) fn assert_page_lists_missing_members(nodes: &mut [Node<'_>; 5]) {
    let script = ". /usr/lib/imgbuild/network; find_missing \"$(other_members etcd-0)\"; \
                  echo \"$total:$(join_with_and $connected):$(join_with_and $missing):$(addresses)\"";
    let await_page = |node: &Node<'_>, expected: &str| {
        let deadline = Deadline::after_secs(60);
        loop {
            let output = node.run(&["sh", "-uc", script]);
            let wrong = String::from_utf8_lossy(&output.stderr);
            assert_eq!(wrong, "");
            let page = String::from_utf8_lossy(&output.stdout);
            if page == expected {
                return;
            }
            assert!(!deadline.has_passed(), "{page:?}, not {expected:?}");
            std::thread::sleep(std::time::Duration::from_millis(200));
        }
    };
    await_page(
        &nodes[0],
        "5:etcd-1, etcd-2, etcd-3 and etcd-4::10.40.0.10\n",
    );
    for off in &mut nodes[3..] {
        off.stop();
    }
    await_page(
        &nodes[0],
        "5:etcd-1 and etcd-2:etcd-3 and etcd-4:10.40.0.10\n",
    );
    for off in &mut nodes[3..] {
        off.start();
    }
    nodes.iter().for_each(Node::wait);
}
