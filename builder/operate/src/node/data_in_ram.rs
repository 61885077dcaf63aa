//! Files that were written to a node's root, as `agent.d/data-in-ram` reports them.

use super::{NodeError, RemoteNode};
use imgbuild_base::{ByteSize, Untrusted};

impl RemoteNode<'_> {
    /// Returns the files that a reboot would lose. It needs an earlier query, which finds the user name.
    pub fn find_data_in_ram(&self, disposable: &[String]) -> Result<Vec<DataInRam>, NodeError> {
        Ok(self.search_ram(disposable)?.0)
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

/// A directory or a file with content that the next boot loses.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DataInRam {
    pub path: String,
    pub is_directory: bool,
    /// The memory that it takes.
    pub size: ByteSize,
    /// The path of one of a directory's files.
    pub example: Option<String>,
}

impl DataInRam {
    pub const ACTION: &str = "data-in-ram";

    /// Returns the standard input of [`Self::ACTION`].
    pub fn format_request(disposable: &[String]) -> String {
        disposable.iter().map(|path| format!("{path}\n")).collect()
    }

    /// Parses the agent's list, and sorts it by size, the largest first.
    pub fn parse_list(text: &str) -> Vec<Self> {
        let mut all: Vec<Self> = Vec::new();
        for (kind, rest) in text.lines().filter_map(|line| line.split_once(' ')) {
            if let ("example", Some(last)) = (kind, all.last_mut()) {
                last.example = Some(rest.to_owned());
            } else if let Some((size, path)) = rest.split_once(' ')
                && let Ok(size) = size.parse()
            {
                all.push(Self {
                    path: path.to_owned(),
                    is_directory: kind == "directory",
                    size: ByteSize::bytes(size),
                    example: None,
                });
            }
        }
        all.sort_by(|a, b| (b.size, &a.path).cmp(&(a.size, &b.path)));
        all
    }
}
