//! Advice on the files that a reboot would lose.

use super::cure::CureOrder;
use super::finding::{Advice, Urgency};
use crate::node::NodeState;
use crate::node::data_loss;
use imgbuild_base::Untrusted;

pub(super) fn check(name: &str, state: &NodeState, recipe: &str) -> Vec<Advice> {
    let mut all = Vec::new();
    if !state.update_held_by.is_empty() {
        let paths = state.update_held_by.join(", ");
        all.push(Advice {
            urgency: Urgency::Now(CureOrder::System.act(format!("declare the data of {name} in the recipe, and deploy"))),
            finding: format!(
                "{name} does not install its automatic update, because the reboot would lose {}",
                Untrusted(&paths)
            ),
            remedy: format!(
                "make that data persist or `disposable` in the recipe, then run `imgbuild deploy {recipe}`"
            ),
        });
    }
    if let Some((finding, remedy)) = data_loss::describe_data(name, &state.data_in_ram) {
        all.push(Advice {
            urgency: Urgency::Soon,
            finding,
            remedy,
        });
    }
    all
}
