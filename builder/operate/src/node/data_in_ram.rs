//! Files that were written to a node's root, as `agent.d/data-in-ram` reports them.

use imgbuild_base::ByteSize;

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
