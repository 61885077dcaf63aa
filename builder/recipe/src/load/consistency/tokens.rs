//! Validates `auth-token` as etcd's `auth` package does, and checks that files named by options
//! exist on the node.

use super::one_node::MemberContext;
use crate::checker::error_at;
use crate::error::format_alternatives;
use crate::etcd_options::OptionValue;
use crate::resolved::Warning;
use imgbuild_base::TreePath;
use std::collections::BTreeMap;

const TOKEN: &str = "auth-token";

/// JWT signing methods, which use a shared secret, RSA keys, or keys on P-256, P-384 and P-521.
const METHODS: [&str; 13] = [
    "RS256", "RS384", "RS512", "PS256", "PS384", "PS512", "ES256", "ES384", "ES512", "HS256",
    "HS384", "HS512", "EdDSA",
];

pub(super) fn check(at: &MemberContext<'_>, warnings: &mut Vec<Warning>) {
    let options = &at.node.tuning.options;
    let mut files: Vec<(&'static str, String)> = Vec::new();
    for name in ["client-crl-file", "peer-crl-file"] {
        if let Some(OptionValue::Text(path)) = options.get(name) {
            files.push((name, path.clone()));
        }
    }
    if let Some(OptionValue::Text(text)) = options.get(TOKEN) {
        match token_files(text) {
            Ok(named) => files.extend(named.into_iter().map(|path| (TOKEN, path))),
            Err((why, help)) => {
                let (span, path) = at.locate_option(TOKEN);
                at.report(
                    error_at(span, format!("`{path}`: {why}"))
                        .label("etcd refuses to start")
                        .help(help),
                );
            }
        }
    }
    for (option, path) in files {
        let files = &at.node.system.files;
        let is_brought = |path: TreePath| files.iter().any(|file| file.covers(&path));
        if !(path.starts_with('/') && TreePath::new(&path).is_ok_and(is_brought)) {
            warnings.push(Warning::MissingFile {
                node: at.node.name.clone(),
                option,
                path,
            });
        }
    }
}

/// Returns the key files named in an `auth-token` value, or an error message and a hint.
fn token_files(text: &str) -> Result<Vec<String>, (String, String)> {
    const EXAMPLE: &str = "for example \"jwt,pub-key=/etc/etcd/jwt.pub,priv-key=/etc/etcd/jwt.key,\
                           sign-method=RS256,ttl=10m\", with the files as [[file]]; or \"simple\"";
    let wrong = |why: String| (why, EXAMPLE.to_owned());
    let mut parts = text.split(',');
    let kind = parts.next().unwrap_or_default();
    let mut given = BTreeMap::new();
    for part in parts {
        let pair = part.split_once('=');
        let Some((key, value)) = pair.filter(|(_, value)| !value.contains('=')) else {
            return Err(wrong(format!("{part:?} is not KEY=VALUE")));
        };
        if given.insert(key, value).is_some() {
            return Err(wrong(format!("{key} is set twice")));
        }
    }
    match kind {
        "simple" => return Ok(Vec::new()),
        "jwt" => {}
        other => {
            return Err(wrong(format!(
                "unknown token type {other:?}: expected `simple` or `jwt`"
            )));
        }
    }
    const KNOWN: [&str; 4] = ["sign-method", "pub-key", "priv-key", "ttl"];
    if let Some(key) = given.keys().find(|key| !KNOWN.contains(key)) {
        let known = format_alternatives(KNOWN);
        return Err(wrong(format!(
            "unknown jwt option {key:?}: expected {known}"
        )));
    }
    let method = match given.get("sign-method") {
        Some(method) if METHODS.contains(method) => *method,
        Some(method) => {
            return Err(wrong(format!(
                "unknown jwt sign-method {method:?}: expected {}",
                format_alternatives(METHODS)
            )));
        }
        None => return Err(wrong("jwt needs `sign-method`".to_owned())),
    };
    if let Some(ttl) = given.get("ttl")
        && crate::etcd_options::parse_go_duration(ttl).is_none()
    {
        return Err(wrong(format!(
            "invalid ttl {ttl:?}: expected, for example, 10m"
        )));
    }
    // A shared secret needs one file. With a key pair, either key can verify tokens but only the
    // private key can sign them.
    if !given.contains_key("priv-key") {
        return Err(wrong(if method.starts_with("HS") {
            "jwt needs `priv-key`, the file that contains the secret".to_owned()
        } else {
            "jwt needs `priv-key`: without it, users cannot log in".to_owned()
        }));
    }
    Ok(["pub-key", "priv-key"]
        .iter()
        .filter_map(|key| given.get(key))
        .map(|&path| path.to_owned())
        .collect())
}
