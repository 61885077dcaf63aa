//! Warns if the firewall keeps a package's peers from reaching it.

use super::one_node::NodeContext;
use crate::resolved::{Firewall, FirewallRule, Node, Warning};
use crate::values::{OpenPort, PackageName};

const PACKAGES: &str = include_str!("peers.txt");

/// A line of [`PACKAGES`].
struct PeerTraffic {
    packages: &'static str,
    works_alone: bool,
    /// One entry of each inner list must be open.
    ports: Vec<Vec<OpenPort>>,
    consequence: &'static str,
}

impl PeerTraffic {
    fn parse(line: &'static str) -> Option<Self> {
        let mut fields = line.trim_start_matches('+').split(": ");
        let choices = |word: &str| word.split('|').map(|port| port.parse().ok()).collect();
        Some(Self {
            packages: fields.next()?,
            works_alone: line.starts_with('+'),
            ports: fields
                .next()?
                .split(' ')
                .map(choices)
                .collect::<Option<_>>()?,
            consequence: fields.next()?,
        })
    }

    fn package_of<'a>(&self, node: &'a Node) -> Option<&'a PackageName> {
        let mut packages = node.system.base.packages.iter();
        packages.find(|name| self.packages.split(' ').any(|known| known == name.as_str()))
    }
}

fn data_lines() -> impl Iterator<Item = &'static str> {
    PACKAGES.lines().filter(|line| !line.starts_with('#'))
}

pub(super) fn check(at: &NodeContext<'_>, warnings: &mut Vec<Warning>) {
    let Some(firewall) = &at.node.firewall else {
        return;
    };
    for traffic in data_lines().filter_map(PeerTraffic::parse) {
        let Some(package) = traffic.package_of(at.node) else {
            continue;
        };
        let peers: Vec<&Node> = (at.recipe().nodes.iter())
            .filter(|node| node.name != at.node.name && traffic.package_of(node).is_some())
            .collect();
        if traffic.works_alone && peers.is_empty() {
            continue;
        }
        let ports: Vec<String> = (traffic.ports.iter())
            .filter(|choices| {
                !choices
                    .iter()
                    .any(|port| admits_peers(at, firewall, *port, &peers))
            })
            .filter_map(|choices| choices.first().map(ToString::to_string))
            .collect();
        if !ports.is_empty() {
            warnings.push(Warning::BlockedPeers {
                node: at.node.name.clone(),
                package: package.clone(),
                consequence: traffic.consequence,
                ports,
            });
        }
    }
}

fn admits_peers(
    at: &NodeContext<'_>,
    firewall: &Firewall,
    port: OpenPort,
    peers: &[&Node],
) -> bool {
    let is_in = |ports: &[OpenPort]| ports.iter().any(|open| open.overlaps(port));
    let mut rules = firewall.input.iter();
    is_in(&firewall.open)
        || rules
            .any(|rule| (rule.ports.is_empty() || is_in(&rule.ports)) && may_match(at, rule, peers))
}

/// Whether traffic from `peers` may have a source that the rule allows.
fn may_match(at: &NodeContext<'_>, rule: &FirewallRule, peers: &[&Node]) -> bool {
    let (from, network) = (at.recipe().resolve_traffic(&rule.from), &at.node.network);
    let has_other_sources =
        peers.is_empty() || !network.extra.is_empty() || !network.addresses.is_empty();
    from.is_any()
        || !from.interfaces.is_empty()
        || has_other_sources
        || (peers.iter()).any(|peer| from.networks.iter().any(|it| it.contains(&peer.address)))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn warnings(package: &str, firewall: &str) -> Vec<String> {
        let text = format!(
            "cluster = {{ name = 'a', etcd = false }}\n\
             image = {{ board = 'vm', packages = ['{package}'] }}\n\
             network.subnet = '10.0.0.0/24'\n\
             node = [{{ name = 'a', address = '10.0.0.10' }}, {{ name = 'b', address = '10.0.0.11' }}]\n\
             [firewall]\nenabled = true\n{firewall}"
        );
        let mut warnings = crate::load(&text, "a.toml").unwrap().warning_messages();
        warnings.retain(|text| text.contains("its peers"));
        warnings
    }

    #[test]
    fn every_warning_is_silenced_by_its_own_advice() {
        for line in data_lines() {
            for package in PeerTraffic::parse(line).unwrap().packages.split(' ') {
                let rule = |warning: &String| {
                    let keys: Vec<&str> = warning.split('`').skip(1).step_by(2).collect();
                    format!("[[firewall.input]]\n{}\n", keys.join("\n"))
                };
                let rules: String = warnings(package, "").iter().map(rule).collect();
                assert!(!rules.is_empty(), "{package}");
                assert!(warnings(package, &rules).is_empty(), "{package}");
            }
        }
    }

    #[test]
    fn only_rules_for_the_peers_traffic_count() {
        for (package, firewall, is_open) in [
            ("keepalived", "open = ['ip/112']", true),
            ("keepalived", "open = ['tcp/112']", false),
            ("keepalived", "input = [{ from = ['subnet'] }]", true),
            (
                "keepalived",
                "input = [{ from = ['10.9.0.0/16'], ports = ['vrrp'] }]",
                false,
            ),
            ("corosync", "open = ['udp']", true),
            ("corosync", "open = ['udp/5400-5410']", true),
            ("corosync", "open = ['tcp/5405']", false),
            ("zookeeperd", "open = ['tcp/2888']", false),
        ] {
            assert_eq!(
                warnings(package, firewall).is_empty(),
                is_open,
                "{firewall}"
            );
        }
    }
}
