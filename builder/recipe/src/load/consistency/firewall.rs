//! Checks that firewall rules can match, and warns if the firewall blocks access that the recipe
//! grants elsewhere.

use super::one_node::NodeContext;
use crate::checker::{TablesKey, error_at};
use crate::keys::{self, firewall, node};
use crate::resolved::{FirewallRule, Warning};
use crate::values::TrafficEnd;

pub(super) fn check(at: &NodeContext<'_>, warnings: &mut Vec<Warning>) {
    let Some(own) = &at.node.firewall else {
        return;
    };
    if at.node.access.ssh.is_some() && own.ssh.is_empty() {
        warnings.push(Warning::ClosedSsh {
            node: at.node.name.clone(),
        });
    }
    for rule in &own.input {
        check_rule(at, rule, &firewall::INPUT);
    }
    for rule in &own.forward {
        check_rule(at, rule, &firewall::FORWARD);
    }
}

fn check_rule(at: &NodeContext<'_>, rule: &FirewallRule, key: &'static TablesKey) {
    let refuse = |why: String, help: &str| {
        let (span, path) = at.locate_key(&node::FIREWALL, &keys::FIREWALL, key);
        let never = error_at(span, format!("`{path}`: {why}")).label("a rule never matches");
        at.report(never.help(help));
    };
    let mut ends = rule.from.iter().chain(&rule.to);
    if at.recipe().subnet.is_none() && ends.any(|end| *end == TrafficEnd::Subnet) {
        let why = "a rule uses `subnet`, but `network.subnet` is not set".to_owned();
        refuse(why, "use `nodes`, or list the networks");
    }
    let [from, to] = [&rule.from, &rule.to].map(|ends| at.recipe().resolve_traffic(ends));
    if !(from.has_ipv4() && to.has_ipv4() || from.has_ipv6() && to.has_ipv6()) {
        let why = "one of `from` and `to` is IPv4, the other IPv6".to_owned();
        refuse(why, "use networks of the same family");
    }
}
