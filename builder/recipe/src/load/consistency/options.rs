//! Checks `[etcd.options]` against etcd's own validation: embed's `Config.Validate` and tlsutil's
//! cipher suite names.

use super::one_node::MemberContext;
use crate::checker::error_at;
use crate::error::closest_match;
use crate::etcd_options::{EtcdSeries, OptionValue};
use crate::resolved::Warning;
use crate::values::web::parse_origin;
use imgbuild_base::find_closest;

const SUITES: &str = "cipher-suites";
const MIN: &str = "tls-min-version";
const MAX: &str = "tls-max-version";
const GATES: &str = "feature-gates";

/// The cipher suites in Go's crypto/tls for TLS 1.2 and earlier, including insecure ones, plus two
/// legacy names that etcd accepts.
const SUITES_12: [&str; 24] = [
    "TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA",
    "TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA256",
    "TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256",
    "TLS_ECDHE_ECDSA_WITH_AES_256_CBC_SHA",
    "TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384",
    "TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305",
    "TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256",
    "TLS_ECDHE_ECDSA_WITH_RC4_128_SHA",
    "TLS_ECDHE_RSA_WITH_3DES_EDE_CBC_SHA",
    "TLS_ECDHE_RSA_WITH_AES_128_CBC_SHA",
    "TLS_ECDHE_RSA_WITH_AES_128_CBC_SHA256",
    "TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256",
    "TLS_ECDHE_RSA_WITH_AES_256_CBC_SHA",
    "TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384",
    "TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305",
    "TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256",
    "TLS_ECDHE_RSA_WITH_RC4_128_SHA",
    "TLS_RSA_WITH_3DES_EDE_CBC_SHA",
    "TLS_RSA_WITH_AES_128_CBC_SHA",
    "TLS_RSA_WITH_AES_128_CBC_SHA256",
    "TLS_RSA_WITH_AES_128_GCM_SHA256",
    "TLS_RSA_WITH_AES_256_CBC_SHA",
    "TLS_RSA_WITH_AES_256_GCM_SHA384",
    "TLS_RSA_WITH_RC4_128_SHA",
];

/// The TLS 1.3 cipher suites. Go does not allow configuring them, so listing them has no effect.
const SUITES_13: [&str; 3] = [
    "TLS_AES_128_GCM_SHA256",
    "TLS_AES_256_GCM_SHA384",
    "TLS_CHACHA20_POLY1305_SHA256",
];

/// The feature gates of etcd 3.6.
const GATES_36: [&str; 9] = [
    "AllAlpha",
    "AllBeta",
    "CompactHashCheck",
    "InitialCorruptCheck",
    "LeaseCheckpoint",
    "LeaseCheckpointPersist",
    "SetMemberLocalAddr",
    "StopGRPCServiceOnDefrag",
    "TxnModeWriteWithSharedBuffer",
];

/// The feature gates added in etcd 3.7.
const GATES_37: [&str; 2] = ["FastLeaseKeepAlive", "PriorityRequest"];

/// Returns the feature gates of a series. 3.5 has none.
fn known_gates(series: EtcdSeries) -> Vec<&'static str> {
    match series {
        EtcdSeries::V3_5 => Vec::new(),
        EtcdSeries::V3_6 => GATES_36.to_vec(),
        EtcdSeries::V3_7 => [&GATES_36[..], &GATES_37].concat(),
    }
}

pub(super) fn check(at: &MemberContext<'_>, warnings: &mut Vec<Warning>) {
    check_tls(at);
    check_suites(at, warnings);
    check_duplicates(at);
    check_gates(at);
    check_ranges(at);
    check_durations(at);
    check_origins(at);
    check_v2_deprecation(at);
    warn_about_unused(at, warnings);
}

/// Warns about options that have no effect unless another option is enabled.
fn warn_about_unused(at: &MemberContext<'_>, warnings: &mut Vec<Warning>) {
    const TRACING: &str = "distributed-tracing-";
    let options = &at.node.tuning.options;
    for name in options.keys().copied() {
        let needs = match name.strip_prefix("experimental-") {
            _ if name == "log-rotation-config-json" => "enable-log-rotation",
            Some(bare) if bare.starts_with(TRACING) => "experimental-enable-distributed-tracing",
            None if name.starts_with(TRACING) => "enable-distributed-tracing",
            _ => continue,
        };
        if options.get(needs) != Some(&OptionValue::Flag(true)) {
            warnings.push(Warning::IdleOption {
                node: at.node.name.clone(),
                option: name,
                needs,
            });
        }
    }
}

fn reject_option(
    at: &MemberContext<'_>,
    name: &str,
    why: &str,
    label: &str,
    help: impl Into<String>,
) {
    let (span, path) = at.locate_option(name);
    at.report(
        error_at(span, format!("`{path}`: {why}"))
            .label(label)
            .help(help),
    );
}

fn text_option<'a>(at: &'a MemberContext<'_>, name: &str) -> Option<&'a str> {
    match at.node.tuning.options.get(name)? {
        OptionValue::Text(text) => Some(text),
        _ => None,
    }
}

fn list_option<'a>(at: &'a MemberContext<'_>, name: &str) -> &'a [String] {
    match at.node.tuning.options.get(name) {
        Some(OptionValue::List(list)) => list,
        _ => &[],
    }
}

fn check_tls(at: &MemberContext<'_>) {
    let (min, max) = (text_option(at, MIN), text_option(at, MAX));
    if (min, max) == (Some("TLS1.3"), Some("TLS1.2")) {
        reject_option(
            at,
            MIN,
            "TLS1.3 is above tls-max-version",
            "etcd refuses to start",
            "remove tls-max-version, or lower tls-min-version",
        );
    }
    if min == Some("TLS1.3") && !list_option(at, SUITES).is_empty() {
        reject_option(
            at,
            SUITES,
            "it has no effect with tls-min-version = \"TLS1.3\"",
            "etcd refuses to start",
            "remove cipher-suites: TLS 1.3 has a fixed set of secure cipher suites",
        );
    }
}

fn check_suites(at: &MemberContext<'_>, warnings: &mut Vec<Warning>) {
    for suite in list_option(at, SUITES) {
        let name = suite.as_str();
        if SUITES_13.contains(&name) {
            warnings.push(Warning::CipherSuiteOf13 {
                node: at.node.name.clone(),
                suite: suite.clone(),
            });
        } else if !SUITES_12.contains(&name) {
            let near = find_closest(&suite.replace('-', "_"), SUITES_12, 3);
            let help = match near {
                Some(known) => format!("did you mean \"{known}\"?"),
                None => format!("expected one of Go's names, such as \"{}\"", SUITES_12[2]),
            };
            let why = format!("etcd does not support the cipher suite {suite}");
            reject_option(at, SUITES, &why, "etcd refuses to start", help);
        }
    }
}

/// Options of etcd 3.6 that became feature gates (its `experimentalFlagToFeature…` maps).
const BECAME_GATES: [(&str, &str); 6] = [
    (
        "experimental-compact-hash-check-enabled",
        "CompactHashCheck",
    ),
    ("experimental-enable-lease-checkpoint", "LeaseCheckpoint"),
    (
        "experimental-enable-lease-checkpoint-persist",
        "LeaseCheckpointPersist",
    ),
    ("experimental-initial-corrupt-check", "InitialCorruptCheck"),
    (
        "experimental-stop-grpc-service-on-defrag",
        "StopGRPCServiceOnDefrag",
    ),
    (
        "experimental-txn-mode-write-with-shared-buffer",
        "TxnModeWriteWithSharedBuffer",
    ),
];

/// Rejects an option set under both of its 3.6 names, which etcd does not allow.
fn check_duplicates(at: &MemberContext<'_>) {
    let options = &at.node.tuning.options;
    for name in options.keys() {
        let Some(bare) = name.strip_prefix("experimental-") else {
            continue;
        };
        let gate = BECAME_GATES.iter().find(|(option, _)| option == name);
        let gates = list_option(at, GATES)
            .iter()
            .filter_map(|gate| gate.split_once('='));
        if let Some((_, gate)) = gate
            && gates.into_iter().any(|(name, _)| name == *gate)
        {
            reject_option(
                at,
                name,
                &format!("it is the same as the feature gate {gate}"),
                "etcd refuses to start with both",
                format!("remove {name}"),
            );
        }
        if options.contains_key(bare) {
            reject_option(
                at,
                name,
                &format!("it is the same as {bare}"),
                "etcd refuses to start with both",
                format!("remove {name}"),
            );
        }
    }
}

fn check_gates(at: &MemberContext<'_>) {
    const CHECKPOINT: &str = "experimental-enable-lease-checkpoint";
    const PERSIST: &str = "experimental-enable-lease-checkpoint-persist";
    let gates: Vec<(&str, bool)> = list_option(at, GATES)
        .iter()
        .filter_map(|gate| gate.split_once('='))
        .map(|(name, value)| (name, value == "true"))
        .collect();
    if let Some(series) = at.node.etcd.series() {
        let known = known_gates(series);
        for (name, _) in gates.iter().filter(|(name, _)| !known.contains(name)) {
            let help = match closest_match(name, known.iter().copied()) {
                Some(known) => format!("did you mean {known}?"),
                None => format!("it has {}", known.join(", ")),
            };
            let why = format!("etcd {series} has no feature gate {name}");
            reject_option(at, GATES, &why, "etcd refuses to start", help);
        }
    }
    let on = |name: &str| gates.iter().any(|(gate, on)| *gate == name && *on);
    let set = |name: &str| at.node.tuning.options.get(name) == Some(&OptionValue::Flag(true));
    let needs = "lease checkpoints are off, so they cannot be persisted";
    if on("LeaseCheckpointPersist") && !on("LeaseCheckpoint") && !set(CHECKPOINT) {
        let help = "add \"LeaseCheckpoint=true\"";
        reject_option(at, GATES, needs, "etcd refuses to start", help);
    }
    if set(PERSIST) && !set(CHECKPOINT) && !on("LeaseCheckpoint") {
        let help = format!("add `{CHECKPOINT} = true`");
        reject_option(at, PERSIST, needs, "etcd refuses to start", help);
    }
}

/// Rejects numbers that etcd would refuse or silently replace with its default.
fn check_ranges(at: &MemberContext<'_>) {
    let number = |name: &str| match at.node.tuning.options.get(name) {
        Some(OptionValue::Number(number)) => Some(*number),
        _ => None,
    };
    let traces = |name: &str| at.node.tuning.options.get(name) == Some(&OptionValue::Flag(true));
    for (name, range, why) in [
        (
            "bcrypt-cost",
            4..=31,
            "bcrypt does not support this cost, so etcd would use its default",
        ),
        (
            "auth-token-ttl",
            1..=u64::MAX,
            "a token would never be valid",
        ),
        // Members' own entries, such as their names and URLs, also count as requests.
        (
            "max-request-bytes",
            1024..=u64::MAX,
            "too small even for the members' handshake",
        ),
        (
            "max-txn-ops",
            1..=u64::MAX,
            "every transaction would be too large",
        ),
        (
            "max-concurrent-streams",
            1..=u64::MAX,
            "every request would be rejected",
        ),
    ] {
        if number(name).is_some_and(|given| !range.contains(&given)) {
            let label = match range.end() {
                &u64::MAX => format!("expected at least {}", range.start()),
                end => format!("expected {} to {end}", range.start()),
            };
            reject_option(at, name, why, &label, "omit it to use etcd's default");
        }
    }
    for prefix in ["", "experimental-"] {
        let rate = format!("{prefix}distributed-tracing-sampling-rate");
        let enabled = traces(&format!("{prefix}enable-distributed-tracing"));
        if enabled && number(&rate).is_some_and(|rate| rate > 1_000_000) {
            reject_option(
                at,
                &rate,
                "it is counted per million spans",
                "expected 0 to 1000000",
                "1000000 samples every span",
            );
        }
    }
}

/// Rejects durations that must not be zero.
fn check_durations(at: &MemberContext<'_>) {
    for name in [
        "compact-hash-check-time",
        "experimental-compact-hash-check-time",
    ] {
        let value = at.node.tuning.options.get(name);
        if matches!(value, Some(OptionValue::Duration { nanoseconds: 0, .. })) {
            reject_option(
                at,
                name,
                "it cannot be 0",
                "etcd refuses to start",
                "remove it: hashes are compared only if the feature gate CompactHashCheck is on",
            );
        }
    }
}

/// Checks `cors`. etcd accepts `*` or URLs with a port and no path (`types.NewURLs`).
fn check_origins(at: &MemberContext<'_>) {
    const CORS: &str = "cors";
    for origin in list_option(at, CORS) {
        if origin != "*" && parse_origin(origin).is_none() {
            reject_option(
                at,
                CORS,
                &format!("{origin} is not a valid origin"),
                "etcd refuses to start",
                "use \"*\", or scheme, host and port: \"https://panel.example.org:443\"",
            );
        }
    }
}

/// Checks `v2-deprecation`. 3.6 and 3.7 reject `not-yet` although their help text still lists it,
/// and `write-only-skip-check` was added in patch releases.
fn check_v2_deprecation(at: &MemberContext<'_>) {
    const STORE: &str = "v2-deprecation";
    if text_option(at, STORE) == Some("write-only-skip-check") {
        let first = match at.node.etcd.series() {
            Some(EtcdSeries::V3_5) => 32,
            Some(EtcdSeries::V3_6) => 13,
            Some(EtcdSeries::V3_7) | None => 0,
        };
        // Debian's package has only the patches of its own release.
        let patch = at.node.etcd.version().map(|version| version.patch);
        if patch.unwrap_or_default() < first {
            reject_option(
                at,
                STORE,
                "only etcd 3.5.32, 3.6.13 and newer accept \"write-only-skip-check\"",
                "etcd refuses to start",
                "set a newer `etcd.version`, or remove the option",
            );
        }
    }
    if text_option(at, STORE) == Some("not-yet") && at.node.etcd.series() > Some(EtcdSeries::V3_5) {
        reject_option(
            at,
            STORE,
            "only etcd 3.5 accepts \"not-yet\"",
            "etcd refuses to start",
            "remove it: etcd 3.6 and newer have no v2 store",
        );
    }
}
