//! Tests the node agent without booting a node.

mod before_restart;
mod copy;
pub(crate) mod delta;
mod format;
pub(crate) mod machine;
mod protocol;
mod rollback;
mod space;
pub(crate) mod states;
pub(crate) mod switch;
pub(crate) mod update;

use crate::support::fixtures::released_files::{kept, whole_agent};
use crate::support::nodes::systems::Node;
use imgbuild_base::Digest;
use imgbuild_operate::node::NodeState;

/// Asserts that invalid requests are rejected and leave nothing on the boot partition.
pub(crate) fn assert_rejects_invalid_requests(node: &Node<'_>) {
    let before = node.stored();
    let refused = |words: &str, input: &[u8], why: &str| {
        let output = node.agent(words, input).expect_err(words);
        assert!(output.contains(why), "{words}: {why:?} is not in {output}");
        assert_eq!(node.stored(), before, "{words}");
    };
    let content = vec![7; 1 << 20];
    let digest = Digest::of(&content);
    let put = format!("put store/new {digest}");
    refused(&put, &content[..9999], "was damaged in transfer");
    refused(
        &format!("list 9 {digest}"),
        b"layer",
        "was damaged in transfer",
    );
    refused("try 9", b"", "no such generation: 9");
    for (words, why) in [
        ("put layers/00-base.squashfs x", "not below store/"),
        ("put store/a/b x", "not a file in store/"),
        ("put store/../../etc/shadow x", "invalid argument"),
        ("put /etc/shadow x", "invalid argument"),
        ("entries $(reboot)", "invalid argument"),
        ("sh -c reboot", "unknown command"),
        ("", "unknown command"),
    ] {
        refused(words, b"x", why);
    }
    node.set_free_space(Some(1 << 19));
    refused(&put, &content, "cannot write new to the boot partition");
    node.set_free_space(None);

    node.agent(&put, &content).unwrap();
    assert_eq!(node.stored().len(), before.len() + 1);
    node.agent("keep 0", b"").unwrap();
    assert_eq!(node.stored(), before);
}

/// Asserts that agents from released versions report the same state and execute commands. Nodes
/// keep the agent that they were built with.
pub(crate) fn assert_released_agents_work(node: &Node<'_>) {
    let today = NodeState::parse(&node.agent("state", b"").unwrap()).unwrap();
    assert!(!today.files.is_empty() && !today.users.is_empty());
    for script in kept("node/agent") {
        let script = whole_agent(&script);
        let ask = |words: &str, input: &[u8]| {
            let answer = node.agent_by(&["sh", "-c", &script], words, input);
            answer.unwrap_or_else(|why| panic!("{words}: {why}"))
        };
        let state = NodeState::parse(&ask("state", b"")).unwrap();
        assert_eq!(state.running, today.running);
        assert_eq!(state.loader, today.loader);
        assert_eq!(state.users, today.users);
        // The earliest agents don't list loader/cmdline.txt, which their nodes don't have.
        let unknown = usize::from(!script.contains("loader/cmdline.txt"));
        assert_eq!(state.files.len() + unknown, today.files.len());
        NodeState::parse(&ask("health", b"")).unwrap();

        let (before, content) = (node.stored(), b"content");
        ask(&format!("put store/new {}", Digest::of(content)), content);
        assert_eq!(node.stored().len(), before.len() + 1);
        ask("keep 0", b"");
        assert_eq!(node.stored(), before);
    }
}
