//! Checks `[etcd.environment]` for variables that make the Go runtime abort at startup or redirect
//! peer traffic.

use super::one_node::MemberContext;
use crate::checker::error_at;
use crate::keys::etcd;
use crate::resolved::{MemberNode, Warning};
use ipnet::IpNet;
use std::net::IpAddr;

const MEMORY_LIMIT: &str = "GOMEMLIMIT";
/// Go runtime settings that are silently ignored if they are not numeric.
const NUMBERS: [(&str, &str); 2] = [
    ("GOGC", "a percentage such as \"50\", or \"off\""),
    ("GOMAXPROCS", "a number of processors, such as \"2\""),
];
/// Go's `httpproxy.FromEnvironment` reads both spellings and prefers the first.
const PROXY: [&str; 2] = ["HTTPS_PROXY", "https_proxy"];
const NO_PROXY: [&str; 2] = ["NO_PROXY", "no_proxy"];

pub(super) fn check(at: &MemberContext<'_>, warnings: &mut Vec<Warning>) {
    if let Some(limit) = variable_value(at.node, MEMORY_LIMIT)
        && !is_limit(limit)
    {
        let (span, path) = at.locate_etcd_key(&etcd::ENVIRONMENT);
        let message = format!("`{path}`: {MEMORY_LIMIT} cannot be {limit:?}");
        at.report(
            error_at(span, message)
                .label("etcd would exit immediately")
                .help("Go accepts whole numbers of B, KiB, MiB, GiB or TiB, such as \"400MiB\""),
        );
    }
    for (name, expected) in NUMBERS {
        if let Some(number) = variable_value(at.node, name)
            && !is_number(name, number)
        {
            let (span, path) = at.locate_etcd_key(&etcd::ENVIRONMENT);
            let message = format!("`{path}`: {name} cannot be {number:?}");
            at.report(
                error_at(span, message)
                    .label("Go ignores it")
                    .help(format!("{name} is {expected}")),
            );
        }
    }
    let first = |names: [&str; 2]| {
        names
            .into_iter()
            .filter_map(|name| variable_value(at.node, name))
            .find(|value| !value.is_empty())
    };
    let excluded = first(NO_PROXY).unwrap_or_default();
    if first(PROXY).is_some() {
        let mut others = at.other_members();
        if let Some(other) = others.find(|other| !no_proxy_matches(excluded, other.address)) {
            warnings.push(Warning::Proxy {
                node: at.node.name.clone(),
                other: other.name.clone(),
                address: other.address,
            });
        }
    }
}

fn variable_value<'a>(node: MemberNode<'a>, wanted: &str) -> Option<&'a str> {
    let variables = &node.tuning.environment;
    variables
        .iter()
        .find_map(|(name, value)| (name.as_str() == wanted).then(|| value.as_str()))
}

/// Whether the Go runtime accepts the value (see its `readGOGC` and `procinit`).
fn is_number(name: &str, text: &str) -> bool {
    let number = text.parse::<i32>();
    match name {
        "GOGC" => text == "off" || number.is_ok(),
        _ => number.is_ok_and(|number| number > 0),
    }
}

/// Whether the Go runtime accepts `text` as a memory limit (see its `parseByteCount`).
fn is_limit(text: &str) -> bool {
    let digits = ["KiB", "MiB", "GiB", "TiB", "B", ""]
        .into_iter()
        .find_map(|unit| text.strip_suffix(unit))
        .unwrap_or_default();
    text == "off" || digits.parse::<i64>().is_ok() && digits.bytes().all(|b| b.is_ascii_digit())
}

/// Whether a `NO_PROXY` list matches `address` exactly, by network, or with `*`.
fn no_proxy_matches(list: &str, address: IpAddr) -> bool {
    list.split(',').map(str::trim).any(|entry| {
        entry == "*"
            || entry.parse() == Ok(address)
            || entry
                .parse::<IpNet>()
                .is_ok_and(|network| network.contains(&address))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Expected results are from etcd 3.6.16 built with Go 1.26.
    #[test]
    fn memory_limit_parsing_matches_go() {
        for good in ["100MiB", "100", "1TiB", "5B", "off"] {
            assert!(is_limit(good), "{good}");
        }
        for bad in ["", "x", "100M", "1GB", "1.5GiB", "-1", "+5", "MiB"] {
            assert!(!is_limit(bad), "{bad}");
        }
    }

    #[test]
    fn number_parsing_matches_go() {
        for (name, text, right) in [
            ("GOGC", "50", true),
            ("GOGC", "off", true),
            ("GOGC", "50%", false),
            ("GOMAXPROCS", "2", true),
            ("GOMAXPROCS", "0", false),
            ("GOMAXPROCS", "two", false),
        ] {
            assert_eq!(is_number(name, text), right, "{name} {text}");
        }
    }

    #[test]
    fn no_proxy_matches_addresses_networks_and_wildcard() {
        let address = IpAddr::from([10, 0, 0, 11]);
        for list in ["*", "10.0.0.11", "localhost, 10.0.0.0/24"] {
            assert!(no_proxy_matches(list, address), "{list}");
        }
        for list in ["", "10.0.0.1", "10.0.1.0/24,example.org"] {
            assert!(!no_proxy_matches(list, address), "{list}");
        }
    }
}
