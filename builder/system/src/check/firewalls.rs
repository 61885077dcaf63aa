//! The files of firewalls, which leave every port open if nothing loads them.

use super::own::NodeFiles;
use crate::units;
use imgbuild_base::TreePath;

/// A way to load rules at boot.
#[derive(Debug)]
pub struct FirewallLoader {
    /// A file or a directory.
    pub path: &'static str,
    /// Any of these packages has a program that can load the rules. The first one has the unit.
    pub packages: &'static [&'static str],
    unit: &'static str,
}

pub const FIREWALL_LOADERS: [FirewallLoader; 3] = [
    FirewallLoader {
        path: "etc/nftables.conf",
        packages: &["nftables"],
        unit: "nftables.service",
    },
    FirewallLoader {
        path: "etc/iptables",
        packages: &["iptables-persistent", "iptables"],
        unit: "netfilter-persistent.service",
    },
    FirewallLoader {
        path: "etc/ufw",
        packages: &["ufw"],
        unit: "ufw.service",
    },
];

impl FirewallLoader {
    pub fn describe_remedy(&self) -> String {
        let (package, unit) = (self.packages[0], self.unit);
        format!(
            "use `[firewall]`, or have \"{package}\" in `image.packages` and a [[unit]] named \"{unit}\" with \
             `enable = true`"
        )
    }
}

impl NodeFiles<'_> {
    /// Returns a hint if the file has a firewall's rules, and no unit is known to load them.
    pub(super) fn unloaded_firewall_hint(&self, path: &TreePath) -> Option<String> {
        let mut loaders = FIREWALL_LOADERS.iter();
        let loader = loaders.find(|loader| path.is_within(loader.path))?;
        let links = units::enabled_links(&self.whole);
        let is_enabled = links.iter().any(|(_, unit)| unit == loader.unit);
        let mut custom_units = self.text_files(|unit| unit.is_within("etc/systemd/system"));
        let is_loaded = is_enabled || custom_units.any(|(_, text)| text.contains(loader.path));
        (!is_loaded).then(|| loader.describe_remedy())
    }
}
