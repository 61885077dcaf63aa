//! The agent's actions for changes without a reboot.

use super::{Generation, LayerEntries, NodeError, RemoteNode, StateError};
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

    fn layer_entries(&self, layer: &str) -> Result<LayerEntries, NodeError> {
        let action = format!("entries {layer}");
        match self.request(&action) {
            Err(error) if error.is_unknown() => {
                self.layer_digests(layer).map(LayerEntries::from_checksums)
            }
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
