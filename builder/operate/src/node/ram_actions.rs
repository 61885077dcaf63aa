//! The agent's actions for data in RAM.

use super::{DataInRam, NodeError, RemoteNode};
use imgbuild_base::{Digest, TreePath, Untrusted};
use std::collections::BTreeMap;

impl RemoteNode<'_> {
    /// Returns the files that a reboot would lose. It needs an earlier query, which finds the user name.
    pub fn find_data_in_ram(&self, disposable: &[String]) -> Result<Vec<DataInRam>, NodeError> {
        Ok(self.search_ram(disposable)?.0)
    }

    /// Like [`Self::find_data_in_ram`], but leaves out the files that have the content in `next`.
    pub(crate) fn find_data_in_ram_except(
        &self,
        disposable: &[String],
        next: &BTreeMap<TreePath, Digest>,
    ) -> Result<Vec<DataInRam>, NodeError> {
        let files = next.iter().map(|(path, sum)| format!("{sum}  ./{path}"));
        self.find_data_in_ram(&Vec::from_iter(disposable.iter().cloned().chain(files)))
    }

    /// Like [`Self::find_data_in_ram`], and also returns the paths that an automatic update waits for.
    pub(super) fn search_ram(
        &self,
        disposable: &[String],
    ) -> Result<(Vec<DataInRam>, Vec<String>), NodeError> {
        let input = DataInRam::format_request(disposable);
        let text = self.send_input(DataInRam::ACTION, &mut input.as_bytes(), None)?;
        let lines = text.lines();
        let holding = lines.filter_map(|line| line.strip_prefix("holds-update "));
        Ok((
            DataInRam::parse_list(&text),
            holding.map(str::to_owned).collect(),
        ))
    }

    /// Makes the node carry the files in these directories over its reboot into a generation in which
    /// they persist. An empty list ends that.
    pub(crate) fn carry_directories(&self, persistent: &[String]) -> Result<(), NodeError> {
        let input = DataInRam::format_request(persistent);
        self.send_input("carry", &mut input.as_bytes(), None)
            .map(drop)
    }

    /// Copies the data in RAM to a directory in /var, and returns its path.
    pub(crate) fn set_data_aside(&self) -> Result<String, NodeError> {
        Ok(Untrusted(self.request("set-aside")?.trim()).to_string())
    }
}
