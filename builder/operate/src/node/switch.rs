//! The agent's actions for changes without a reboot.

use super::{Generation, LayerEntries, NodeError, NodeState, RemoteNode, StateError};
use std::time::Duration;

impl RemoteNode<'_> {
    /// Lists the contents of a generation's node layers.
    pub(crate) fn node_layer_entries(
        &self,
        generation: &Generation,
    ) -> Result<LayerEntries, NodeError> {
        let mut entries = LayerEntries::default();
        let (_, own) = generation.split_shared();
        for (.., path) in own {
            entries.add_upper_layer(self.layer_entries(path)?);
        }
        Ok(entries)
    }

    /// Like [`Self::node_layer_entries`], for the generation that runs according to `health`.
    pub(crate) fn running_layer_entries(
        &self,
        health: &NodeState,
    ) -> Result<LayerEntries, NodeError> {
        let number = health.running;
        let listed = health.generations.get(&number);
        if let Some(running) = listed.filter(|it| number != 0 && !it.parts.is_empty()) {
            return self.node_layer_entries(running);
        }
        // Only the full state, which takes longer, has the files of generation 0.
        match self.state()?.generations.get(&number) {
            Some(running) => self.node_layer_entries(running),
            None => Err(self.reply_error(StateError(format!("running {number}")))),
        }
    }

    fn layer_entries(&self, layer: &str) -> Result<LayerEntries, NodeError> {
        let action = format!("entries {layer}");
        match self.request(&action) {
            Err(NodeError::Outdated(_)) => self.sum_layer(layer),
            answer => {
                LayerEntries::parse(&answer?).ok_or_else(|| self.reply_error(StateError(action)))
            }
        }
    }

    /// Starts to turn the running system into generation `number`, which is unhealthy until that is
    /// done. Unless it is confirmed within `trial`, the node reboots into the previous one.
    pub(crate) fn switch(
        &self,
        number: u32,
        trial: Duration,
        orders: &str,
    ) -> Result<(), NodeError> {
        let action = format!("switch {number} {}", trial.as_secs());
        self.send_input(&action, &mut orders.as_bytes(), None)
            .map(drop)
    }
}
