//! Detects other tools' files that are passed in place of a recipe or a CA's PEM file, and suggests
//! what to do instead. The files are only identified, never fully parsed.

use std::net::IpAddr;
use toml::Table;

/// A file that another tool reads or writes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ForeignFile {
    /// Description of the file, such as "an Ansible inventory".
    pub what: &'static str,
    /// Suggested alternative to passing the file as a recipe.
    pub advice: String,
}

/// Describes how to extract the certificate and key from a non-PEM file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PemExtractionHint {
    pub what: &'static str,
    /// Shell command that prints the certificate, as the parts before and after the file name.
    pub certificate: (&'static str, &'static str),
    /// Shell command that prints the key, split like `certificate`.
    pub key: (&'static str, &'static str),
}

const VAULT: PemExtractionHint = PemExtractionHint {
    what: "a Vault response",
    certificate: ("jq -r .data.certificate", ""),
    key: ("jq -r .data.private_key", ""),
};
const SECRET: PemExtractionHint = PemExtractionHint {
    what: "a Kubernetes Secret",
    certificate: ("sed -n 's/^ *tls.crt: *//p'", " | base64 -d"),
    key: ("sed -n 's/^ *tls.key: *//p'", " | base64 -d"),
};
const SECRET_AS_JSON: PemExtractionHint = PemExtractionHint {
    certificate: ("jq -r '.data[\"tls.crt\"]'", " | base64 -d"),
    key: ("jq -r '.data[\"tls.key\"]'", " | base64 -d"),
    ..SECRET
};

/// Detects a non-PEM file that contains a certificate and its key.
pub fn pem_extraction_hint(text: &str) -> Option<PemExtractionHint> {
    let is_json = text.trim_start().starts_with('{');
    match find_value(text, "kind") {
        Some("Secret") if is_json => Some(SECRET_AS_JSON),
        Some("Secret") => Some(SECRET),
        _ if is_json && text.contains("\"request_id\"") => Some(VAULT),
        _ => None,
    }
}

/// Identifies a file that is not a recipe. `known` lists the top-level recipe keys.
pub(crate) fn detect_foreign_file(text: &str, known: &[&str]) -> Option<ForeignFile> {
    let foreign = |what, advice: &str| {
        let advice = advice.to_owned();
        Some(ForeignFile { what, advice })
    };
    let document = text.parse::<Table>().ok();
    let has = |key: &str| {
        document
            .as_ref()
            .is_some_and(|table| table.contains_key(key))
    };
    if has("inputs") && has("epoch") {
        return foreign(
            "a recipe's lock file",
            "pass the recipe next to it, which ends in .toml",
        );
    }
    if let Some(table) = &document
        && (table.is_empty() || table.keys().any(|key| known.contains(&key.as_str())))
    {
        return None;
    }
    // Files embedded in a recipe can resemble any format.
    let is_header = |line: &str| line.starts_with("[[") || ["[cluster]", "[image]"].contains(&line);
    if text.lines().map(str::trim).any(is_header) {
        return None;
    }
    if let Some(PemExtractionHint { what, .. }) = pem_extraction_hint(text) {
        return foreign(
            what,
            "to sign with its CA, create a recipe with `imgbuild init`, and set `ca_cert` and `ca_key` \
             in [pki] to the CA's files",
        );
    }
    if text.contains("-----BEGIN ") {
        return foreign(
            "a PEM file",
            "to use your own CA, set `ca_cert` and `ca_key` in the recipe's [pki]",
        );
    }
    let version = find_value(text, "apiVersion").unwrap_or_default();
    if version.starts_with("kubeadm.k8s.io/") {
        return foreign(
            "a kubeadm configuration",
            "write a recipe for its external etcd with `imgbuild init`; each build then writes the \
             files that kubeadm needs to admin/kubeadm",
        );
    }
    if !version.is_empty() && find_value(text, "kind").is_some() {
        return foreign(
            "a Kubernetes manifest",
            "write a recipe with `imgbuild init`; `run = \"static-pod\"` in [etcd] runs etcd from a \
             manifest",
        );
    }
    let members = |name| find_value_in(text.lines(), name);
    if let Some(members) = members("initial-cluster").or(members("ETCD_INITIAL_CLUSTER")) {
        return Some(ForeignFile {
            what: "an etcd configuration",
            advice: format!(
                "write a recipe for the whole cluster with `imgbuild init{}`, and set etcd's options \
                 in its [etcd.options]",
                format_node_options(&parse_members(members))
            ),
        });
    }
    if [
        "listen-client-urls",
        "data-dir",
        "ETCD_NAME",
        "ETCD_DATA_DIR",
    ]
    .iter()
    .any(|key| find_value(text, key).is_some())
    {
        return foreign(
            "an etcd configuration",
            "write a recipe for the whole cluster with `imgbuild init`, and set etcd's options in its \
             [etcd.options]",
        );
    }
    if is_inventory(text) {
        return Some(ForeignFile {
            what: "an Ansible inventory",
            advice: format!(
                "write a recipe with `imgbuild init{}`; each build writes an inventory of its nodes to \
                 admin/inventory.yml",
                format_node_options(&parse_hosts(text))
            ),
        });
    }
    let first = text.lines().map(str::trim).find(|line| {
        !(line.is_empty() || line.starts_with('#') || *line == "---" || line.starts_with("//"))
    })?;
    let is_yaml =
        !text.contains(" = ") && first.split_once(':').is_some_and(|(key, _)| is_word(key));
    if first.starts_with('{') || is_yaml {
        return foreign(
            "JSON or YAML",
            "recipes are TOML: `imgbuild init` writes one, and `imgbuild reference` lists its keys",
        );
    }
    None
}

fn is_word(text: &str) -> bool {
    let plain = |c: char| c.is_ascii_alphanumeric() || matches!(c, '_' | '-' | '.');
    !text.is_empty() && text.chars().all(plain)
}

/// Finds the single-line value of `name` at any depth in YAML, JSON or shell variable syntax.
fn find_value<'t>(text: &'t str, name: &str) -> Option<&'t str> {
    find_value_in(text.split(['\n', '{', ',']), name)
}

fn find_value_in<'t>(parts: impl IntoIterator<Item = &'t str>, name: &str) -> Option<&'t str> {
    let quotes = |c: char| matches!(c, '"' | '\'');
    parts.into_iter().find_map(|part| {
        let part = part
            .trim()
            .trim_start_matches("- ")
            .trim_start_matches("export ");
        let rest = part.trim_start_matches(quotes).strip_prefix(name)?;
        let rest = rest.trim_start_matches(quotes).trim_start();
        let rest = rest.strip_prefix([':', '='])?;
        Some(
            rest.trim()
                .trim_end_matches('}')
                .trim()
                .trim_matches(quotes),
        )
    })
}

/// Formats these nodes as `imgbuild init` options.
fn format_node_options(all: &[(&str, IpAddr)]) -> String {
    all.iter()
        .map(|(name, address)| format!(" --node {name}={address}"))
        .collect()
}

/// Parses `--initial-cluster` into member names and the IP addresses in their URLs.
fn parse_members(text: &str) -> Vec<(&str, IpAddr)> {
    text.split(',')
        .filter_map(|member| {
            let (name, url) = member.trim().split_once('=')?;
            let address = crate::values::web::parse_origin(url)?.0.parse().ok()?;
            is_word(name).then_some((name, address))
        })
        .collect()
}

/// Whether `text` looks like an Ansible inventory: it has `ansible_` variables, or groups with one
/// bare host per line.
fn is_inventory(text: &str) -> bool {
    if text.contains("ansible_") {
        return true;
    }
    let lines = || text.lines().map(str::trim);
    let has_groups = lines().any(|line| line.starts_with('['));
    has_groups && !text.contains(" = ") && lines().any(is_word)
}

/// Extracts hosts and their addresses. The address is on the host's line (INI) or below it (YAML).
fn parse_hosts(text: &str) -> Vec<(&str, IpAddr)> {
    const HOST: &str = "ansible_host";
    let mut hosts: Vec<(&str, IpAddr)> = Vec::new();
    let mut last = "";
    for line in text.lines().map(str::trim) {
        let name = line.split([' ', '\t', ':']).next().unwrap_or_default();
        if let Some((_, rest)) = line.split_once(HOST) {
            let rest = rest.trim_start_matches([' ', '=', ':', '"', '\'']);
            let end = rest
                .find([' ', '\t', '"', '\'', ',', '}'])
                .unwrap_or(rest.len());
            let name = if name == HOST { last } else { name };
            if let Ok(address) = rest[..end].parse()
                && is_word(name)
                && !hosts.iter().any(|(known, _)| *known == name)
            {
                hosts.push((name, address));
            }
        }
        if line.ends_with(':') {
            last = name;
        }
    }
    hosts
}

#[cfg(test)]
mod tests {
    use super::*;

    const KNOWN: [&str; 3] = ["cluster", "etcd", "node"];

    fn what(text: &str) -> Option<&'static str> {
        detect_foreign_file(text, &KNOWN).map(|foreign| foreign.what)
    }

    #[test]
    fn recognises_files_of_other_tools() {
        for (text, expected) in [
            (
                "name: 'etcd-1'\ndata-dir: /var/lib/etcd\n",
                "an etcd configuration",
            ),
            (
                "# env\nETCD_NAME=\"a\"\nETCD_DATA_DIR=\"/var/lib/etcd\"\n",
                "an etcd configuration",
            ),
            (
                "---\napiVersion: kubeadm.k8s.io/v1beta4\nkind: ClusterConfiguration\n",
                "a kubeadm configuration",
            ),
            (
                "apiVersion: v1\nkind: Secret\ndata:\n  tls.crt: LS0t\n",
                "a Kubernetes Secret",
            ),
            (
                r#"{"apiVersion":"v1","data":{},"kind":"Secret"}"#,
                "a Kubernetes Secret",
            ),
            ("apiVersion: v1\nkind: Pod\n", "a Kubernetes manifest"),
            (
                r#"{"request_id":"1","data":{"certificate":"x"}}"#,
                "a Vault response",
            ),
            ("[etcd]\n10.0.0.10\n10.0.0.11\n", "an Ansible inventory"),
            ("[etcd]\na ansible_host=10.0.0.10\n", "an Ansible inventory"),
            ("-----BEGIN CERTIFICATE-----\n", "a PEM file"),
            (
                "version = 1\nepoch = 1\n[inputs]\n[etcd.release]\n",
                "a recipe's lock file",
            ),
            ("services:\n  etcd:\n    image: etcd\n", "JSON or YAML"),
        ] {
            assert_eq!(what(text), Some(expected), "{text}");
        }
    }

    #[test]
    fn invalid_recipes_are_not_treated_as_foreign() {
        for text in [
            "",
            "# nothing yet\n",
            "[cluster]\nname = \"home\"\n",
            "[cluster]\nname = home\n[[node]]\nname = \"a\"\naddress = 10.0.0.1\n",
            "[cluster\nname = \"home\"",
            "cluster.name = \"home\"\n=",
            "[clustre]\nname = \"home\"\n",
        ] {
            assert_eq!(what(text), None, "{text}");
        }
    }

    #[test]
    fn advice_lists_the_nodes_from_the_file() {
        let advice = |text: &str| detect_foreign_file(text, &KNOWN).unwrap().advice;
        let nodes = "`imgbuild init --node a=10.0.0.10 --node b=10.0.0.11`";
        for text in [
            "name: a\ninitial-cluster: a=https://10.0.0.10:2380,b=https://10.0.0.11:2380\n",
            "[etcd]\na ansible_host=10.0.0.10 ansible_user=root\nb ansible_host=10.0.0.11\n",
            "all:\n  hosts:\n    a:\n      ansible_host: 10.0.0.10\n    b:\n      ansible_host: 10.0.0.11\n",
        ] {
            let advice = advice(text);
            assert!(advice.contains(nodes), "{advice}");
        }
    }
}
