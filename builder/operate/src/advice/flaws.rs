//! Security flaws that earlier releases left on nodes and that a deploy fixes.

use crate::advice::{Advice, CureOrder, Urgency};
use crate::node::Protection;
use imgbuild_cluster::layout::withheld_files;
use imgbuild_recipe::Recipe;
use imgbuild_recipe::resolved::{API_SERVER, ClientAccess, Node};

/// Returns advice for each flaw that a running node still has. `NAME` is a placeholder for the
/// recipe name.
pub fn advice(recipe: &Recipe, node: &Node, has: &Protection) -> Vec<Advice> {
    const CLOSE: &str = "`imgbuild deploy NAME`";
    // Keys that may have been copied stay valid until the CA is replaced.
    const REVOKE: &str =
        "`imgbuild deploy NAME`, then replace all keys: `imgbuild renew NAME --ca`";
    let name = &node.name;
    let mut flaws = Vec::new();
    // With encryption, the node's layer is not on the boot partition.
    if !has.encryption.is_on() && has.boot_mode.is_none_or(|mode| mode & 0o077 != 0) {
        let finding = format!("every user on {name} can read its keys from the boot partition");
        flaws.push((finding, REVOKE));
    }
    if has.layer_revision == 0 {
        if let Some(member) = node.member()
            && (!recipe.peer_filter(member).is_from_recipe() || member.etcd.needs_flags())
        {
            let finding = format!("{name} accepts every client certificate on its peer port");
            flaws.push((finding, CLOSE));
        }
        // Without etcd users, the node's other certificate has full access anyway.
        if let Some([certificate, _]) = withheld_files(node)
            && recipe.rights.is_some()
            && matches!(recipe.access_of(API_SERVER), ClientAccess::All)
        {
            let finding = format!("{name} holds /{certificate}, which has full access to etcd");
            flaws.push((finding, REVOKE));
        }
    }
    flaws
        .into_iter()
        .map(|(finding, remedy)| Advice {
            urgency: Urgency::Now(CureOrder::System.run("deploy NAME")),
            finding,
            remedy: remedy.to_owned(),
        })
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::node::NodeState;

    #[test]
    fn reports_each_flaw_until_fixed() {
        let text = "[cluster]\nname = \"home\"\n[image]\nboard = \"vm\"\n[[etcd.user]]\nname = \"app\"\n\
                    [network]\nsubnet = \"10.0.0.0/24\"\n[[node]]\nname = \"a\"\naddress = \"10.0.0.10\"\n\
                    [[node]]\nname = \"b\"\naddress = \"10.0.0.11\"\nmember = false\n";
        let recipe = imgbuild_recipe::load(text, "home.toml").unwrap();
        for (node, answer, expected) in [
            (0, "", &["boot partition", "peer port"][..]),
            (1, "", &["boot partition", "apiserver-etcd-client.crt"]),
            (0, "encrypted key", &["peer port"]),
            // A release has replaced the shared layers, or a Pi has kept its initramfs.
            (0, "boot-mode 700", &["peer port"]),
            (0, "boot-mode 755\nlayer-revision 1", &["boot partition"]),
            (0, "boot-mode 700\nlayer-revision 1", &[]),
            (1, "boot-mode 700\nlayer-revision 1", &[]),
        ] {
            let state = NodeState::parse(answer).unwrap();
            let found = advice(&recipe, &recipe.nodes[node], &state.protection);
            assert_eq!(found.len(), expected.len(), "{answer}: {found:?}");
            for (found, expected) in found.iter().zip(expected) {
                assert!(found.finding.contains(expected), "{answer}: {found:?}");
            }
        }
    }
}
