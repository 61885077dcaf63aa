//! What a node's screen says of the other members, by its connections with them.

use crate::support::nodes::systems::Node;

/// A node whose peers are on or off sees which.
pub(crate) fn names_the_members_that_do_not_answer(nodes: &mut [Node<'_>; 5]) {
    let script = ". /usr/lib/imgbuild/network; find_missing \"$(other_members etcd-0)\"; \
                  echo \"$total:$(join_with_and $connected):$(join_with_and $missing):$(addresses)\"";
    let await_page = |node: &Node<'_>, expected: &str| {
        let deadline = std::time::Instant::now() + std::time::Duration::from_secs(60);
        loop {
            let output = node.run(&["sh", "-uc", script]);
            let wrong = String::from_utf8_lossy(&output.stderr);
            assert_eq!(wrong, "");
            let page = String::from_utf8_lossy(&output.stdout);
            if page == expected {
                return;
            }
            assert!(
                std::time::Instant::now() < deadline,
                "{page:?}, not {expected:?}"
            );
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
