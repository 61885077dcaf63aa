//! The names of etcd's flags in its other two formats.

use imgbuild_recipe::etcd_options::{self, ConfigFileKey};

pub(crate) fn variable_name(flag: &str) -> String {
    format!("ETCD_{}", flag.to_ascii_uppercase().replace('-', "_"))
}

/// Returns a flag's section and key in the YAML file. The default is its name at the top level.
pub(crate) fn yaml_key(flag: &'static str) -> (Option<&'static str>, &'static str) {
    match etcd_options::find(flag).map(|option| option.place) {
        Some(ConfigFileKey::In(section, inner)) => (Some(section), inner),
        Some(ConfigFileKey::Named(other)) => (None, other),
        Some(ConfigFileKey::Top | ConfigFileKey::Nowhere) | None => (None, flag),
    }
}
