//! The etcd of a node's running system, as `agent.d/health` reports it.

use imgbuild_recipe::values::EtcdVersion;

/// A field is `None` if the node's layer does not record it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct EtcdSetup {
    /// Whether the node runs no etcd.
    pub(crate) is_absent: bool,
    pub(crate) data_dir: Option<String>,
    pub(crate) log_dir: Option<String>,
    pub(crate) bin_dir: Option<String>,
    pub(crate) version: Option<EtcdVersion>,
}

impl EtcdSetup {
    pub(super) fn parse(text: &str) -> Self {
        let find = |key: &str| {
            let mut fields = text.lines().filter_map(|line| line.split_once(' '));
            fields.find_map(|(name, value)| (name == key).then(|| value.to_owned()))
        };
        Self {
            is_absent: text.lines().any(|line| line == "none"),
            data_dir: find("data"),
            log_dir: find("log"),
            bin_dir: find("binaries"),
            version: find("version").and_then(|it| it.parse().ok()),
        }
    }
}
