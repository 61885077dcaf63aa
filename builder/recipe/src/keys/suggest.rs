//! Suggestions for invalid values ("did you mean …?"). A suggestion is only displayed, never
//! applied, and is first validated by the value's constructor.

use imgbuild_base::{ByteSize, HostName};
use ipnet::IpNet;
use std::net::IpAddr;

use crate::keys::texts::CertificateName;
use crate::values::{
    ConfigLine, Country, DropInName, EnvName, EtcdRequirement, FileMode, KeyPattern, ListenAddress,
    MacAddress, MirrorUrl, ModuleName, OpenPort, PackageName, RepositoryName, San, SecretName,
    SigningKeyPath, SourcePath, TimeZone, UnitName, UrlPattern,
};

pub(crate) fn nothing(_: &str) -> Option<String> {
    None
}

fn if_valid<T: std::str::FromStr>(guess: String) -> Option<String> {
    guess.parse::<T>().ok().map(|_| guess)
}

/// Lowercases `text` and replaces underscores and spaces with hyphens.
fn normalize_host_letters(text: &str) -> String {
    text.trim()
        .to_ascii_lowercase()
        .replace(['_', ' '], "-")
        .trim_matches('-')
        .to_owned()
}

/// Suggests a host name: the first label in lowercase, with underscores replaced by hyphens.
pub(crate) fn host(text: &str) -> Option<String> {
    let first = text.split('.').next().unwrap_or_default();
    if_valid::<HostName>(normalize_host_letters(first))
}

/// Like `host`, but keeps all labels.
pub(crate) fn dotted_host(text: &str) -> Option<String> {
    let bare = text.trim_prefix("https://");
    let bare = bare.trim_prefix("*.");
    let bare = bare.split(['/', ':']).next().unwrap_or_default();
    if_valid::<San>(normalize_host_letters(bare))
}

/// Like `dotted_host`, but keeps a wildcard if the result is valid.
pub(crate) fn certificate_name(text: &str) -> Option<String> {
    let name = dotted_host(text)?;
    if text.contains('*') {
        if_valid::<CertificateName>(format!("*.{name}"))
    } else {
        Some(name)
    }
}

pub(crate) fn secret(text: &str) -> Option<String> {
    if_valid::<SecretName>(text.trim().to_ascii_lowercase().replace([' ', '.'], "-"))
}

/// Suggests a pattern that matches all keys with this prefix.
pub(crate) fn keys(text: &str) -> Option<String> {
    if_valid::<KeyPattern>(format!("{}*", text.trim_end_matches('*')))
}

/// Suggests the package name in lowercase.
pub(crate) fn package(text: &str) -> Option<String> {
    if_valid::<PackageName>(text.trim().to_ascii_lowercase())
}

/// Suggests `NAME=VERSION` without a shell's quotes, spaces or a second `=`.
pub(crate) fn package_request(text: &str) -> Option<String> {
    let Some((name, version)) = text.split_once('=') else {
        return package(text);
    };
    let version = version.trim_matches([' ', '=', '\'', '"']);
    if_valid::<crate::values::PackageRequest>(format!("{}={version}", package(name)?))
}

/// Suggests a capitalized time zone, or the zone that an abbreviation or legacy name refers to.
pub(crate) fn time_zone(text: &str) -> Option<String> {
    let known = match text.trim().to_ascii_uppercase().as_str() {
        "GMT" | "Z" | "ZULU" | "UTC" | "UTC+0" => "UTC",
        "GB" | "BST" => "Europe/London",
        "CET" | "CEST" | "MET" | "MEZ" | "MESZ" => "Europe/Berlin",
        "EET" | "EEST" => "Europe/Helsinki",
        "EST" | "EDT" | "EST5EDT" | "US/EASTERN" => "America/New_York",
        "CST" | "CDT" | "CST6CDT" | "US/CENTRAL" => "America/Chicago",
        "MST" | "MDT" | "MST7MDT" | "US/MOUNTAIN" => "America/Denver",
        "PST" | "PDT" | "PST8PDT" | "US/PACIFIC" => "America/Los_Angeles",
        "IST" => "Asia/Kolkata",
        "JST" | "JAPAN" => "Asia/Tokyo",
        _ => "",
    };
    let capital = |word: &str| {
        let (first, rest) = word.split_at_checked(1).unwrap_or((word, ""));
        first.to_ascii_uppercase() + rest
    };
    let spelt = text
        .trim()
        .split('/')
        .map(|part| {
            part.split([' ', '_'])
                .map(capital)
                .collect::<Vec<_>>()
                .join("_")
        })
        .collect::<Vec<_>>()
        .join("/");
    if_valid::<TimeZone>(known.to_owned()).or_else(|| if_valid::<TimeZone>(spelt))
}

/// Suggests a size with a supported unit, for input such as `384 MB`, `384mib` or `1.5G`.
pub(crate) fn size(text: &str) -> Option<String> {
    let text: String = text.split_whitespace().collect();
    let end = text.find(|c: char| c.is_ascii_alphabetic());
    let (number, unit) = text.split_at(end.unwrap_or(text.len()));
    let unit = unit.chars().next().map(|c| c.to_ascii_uppercase());
    let guess = match (number.split_once('.'), unit) {
        (Some((whole, "5")), Some('G')) => {
            format!("{}M", whole.parse::<u32>().ok()?.checked_mul(1024)? + 512)
        }
        (Some(_), _) => return None,
        (None, unit) => format!("{number}{}", unit.map_or_default(String::from)),
    };
    if_valid::<ByteSize>(guess)
}

/// Strips a version's leading `v`, or a wildcard at its end.
pub(crate) fn version(text: &str) -> Option<String> {
    let bare = text.trim().trim_start_matches('v');
    if_valid::<EtcdRequirement>(bare.trim_end_matches(['.', 'x', '*']).to_owned())
}

/// Adds a missing leading slash.
pub(crate) fn path(text: &str) -> Option<String> {
    let fine = !text.is_empty() && !text.contains("..") && !text.contains(char::is_whitespace);
    (fine && !text.starts_with('/')).then(|| format!("/{text}"))
}

/// Extracts the address and port from a URL.
pub(crate) fn address_port(text: &str) -> Option<String> {
    let bare = text.split_once("://").map_or(text, |(_, rest)| rest);
    let bare = bare.trim_end_matches('/').replace("localhost", "127.0.0.1");
    let bare = match bare.strip_prefix(':') {
        Some(port) => format!("0.0.0.0:{port}"),
        None => bare,
    };
    if_valid::<ListenAddress>(bare)
}

/// Suggests an https URL without a path.
pub(crate) fn https(text: &str) -> Option<String> {
    let bare = text.split_once("://").map_or(text, |(_, rest)| rest);
    let bare = bare.split('/').next().unwrap_or_default();
    if_valid::<UrlPattern>(format!("https://{bare}"))
        .or_else(|| if_valid::<UrlPattern>(format!("https://{bare}:2379")))
}

/// Strips the leading `/` and `..` that would make a path escape its directory.
pub(crate) fn file(text: &str) -> Option<String> {
    let bare = text.trim_start_matches(['/', '.']);
    (!bare.contains("..") && !bare.is_empty() && !bare.contains(' ')).then(|| bare.to_owned())
}

/// Strips the prefix length, port and leading zeros from an address.
pub(crate) fn ip(text: &str) -> Option<String> {
    let bare = text.trim().split('/').next().unwrap_or_default();
    let bare = bare.trim_matches(['[', ']']);
    let plain = |part: &str| match part.trim_start_matches('0') {
        "" => "0".to_owned(),
        digits => digits.to_owned(),
    };
    let without_port = bare.split(':').next().unwrap_or_default();
    let unpadded: Vec<String> = without_port.split('.').map(plain).collect();
    if_valid::<IpAddr>(bare.to_owned()).or_else(|| if_valid::<IpAddr>(unpadded.join(".")))
}

/// Suggests the subnet that contains an address, assuming /24 if there is no prefix length.
pub(crate) fn subnet(text: &str) -> Option<String> {
    let net = text
        .trim()
        .parse::<IpNet>()
        .ok()
        .or_else(|| format!("{}/24", text.trim()).parse().ok())?;
    Some(net.trunc().to_string())
}

/// Suggests a firewall network by clearing the host bits. A bare address becomes a single host.
pub(crate) fn network(text: &str) -> Option<String> {
    let text = text.trim();
    let net = match text.parse::<IpNet>() {
        Ok(net) => net,
        Err(_) => IpNet::from(text.parse::<IpAddr>().ok()?),
    };
    Some(net.trunc().to_string())
}

/// Suggests a colon-separated MAC address.
pub(crate) fn mac(text: &str) -> Option<String> {
    let digits: Vec<char> = text.chars().filter(char::is_ascii_hexdigit).collect();
    let pairs: Vec<String> = digits.chunks(2).map(|pair| pair.iter().collect()).collect();
    if_valid::<MacAddress>(pairs.join(":").to_ascii_lowercase())
}

/// Suggests `protocol/port` for input such as `9100`, `9100/tcp`, `6000:6007` or `https`.
pub(crate) fn port(text: &str) -> Option<String> {
    const SERVICES: [(&str, &str); 8] = [
        ("ssh", "tcp/22"),
        ("http", "tcp/80"),
        ("https", "tcp/443"),
        ("dns", "udp/53"),
        ("ntp", "udp/123"),
        ("mdns", "udp/5353"),
        ("postgresql", "tcp/5432"),
        ("wireguard", "udp/51820"),
    ];
    let lower = text.trim().to_ascii_lowercase();
    if let Some((_, port)) = SERVICES.iter().find(|(name, _)| *name == lower) {
        return Some((*port).to_owned());
    }
    let lower = match lower.split_once([':', ' ']) {
        Some((protocol @ ("tcp" | "udp"), ports)) => format!("{protocol}/{ports}"),
        _ => lower,
    };
    let lower = lower.replace(':', "-").replace("..", "-");
    let turned = match lower.split_once('/') {
        Some((port, protocol)) => format!("{protocol}/{port}"),
        None => format!("tcp/{lower}"),
    };
    if_valid::<OpenPort>(turned).or_else(|| if_valid::<OpenPort>(lower))
}

/// Suggests an uppercase two-letter country code.
pub(crate) fn country(text: &str) -> Option<String> {
    let code = match text.trim().to_ascii_uppercase().as_str() {
        "UK" | "EN" | "ENG" => "GB".to_owned(),
        "USA" => "US".to_owned(),
        "GER" | "DEU" => "DE".to_owned(),
        "EL" => "GR".to_owned(),
        code => code.to_owned(),
    };
    if_valid::<Country>(code)
}

/// Strips the shell's `$` and braces from a variable name.
pub(crate) fn environment(text: &str) -> Option<String> {
    let bare = text.trim().trim_start_matches('$');
    if_valid::<EnvName>(bare.trim_matches(['{', '}']).replace('-', "_"))
}

/// Suggests a file mode by stripping the `0o` prefix of Rust and Python, or by converting the
/// decimal value that Python and Ansible print.
pub(crate) fn mode(text: &str) -> Option<String> {
    let bare = text.trim().trim_start_matches("0o");
    let decimal = || bare.parse::<u16>().ok().map(|bits| format!("{bits:04o}"));
    let decimal = || decimal().and_then(if_valid::<FileMode>);
    if_valid::<FileMode>(bare.to_owned()).or_else(decimal)
}

/// Strips the leading slash, making the path relative to the recipe.
pub(crate) fn source(text: &str) -> Option<String> {
    if_valid::<SourcePath>(text.trim_start_matches('/').to_owned())
}

/// Suggests a lowercase repository name, with spaces replaced by hyphens.
pub(crate) fn repository(text: &str) -> Option<String> {
    if_valid::<RepositoryName>(normalize_host_letters(text))
}

/// Extracts the URL from an /etc/apt/sources.list line.
pub(crate) fn site(text: &str) -> Option<String> {
    let address = text
        .split_whitespace()
        .find(|word| word.starts_with("http"))?;
    if_valid::<MirrorUrl>(address.to_owned())
}

/// Strips apt's keyring directory from a signing key path.
pub(crate) fn key_file(text: &str) -> Option<String> {
    if_valid::<SigningKeyPath>(text.rsplit('/').next()?.to_owned())
}

/// Adds a missing unit suffix: `.target` for well-known targets, otherwise `.service`.
pub(crate) fn unit(text: &str) -> Option<String> {
    const TARGETS: [&str; 6] = [
        "basic",
        "multi-user",
        "network",
        "network-online",
        "sockets",
        "timers",
    ];
    let bare = text.trim();
    let kind = if TARGETS.contains(&bare) {
        "target"
    } else {
        "service"
    };
    if_valid::<UnitName>(format!("{bare}.{kind}")).filter(|_| !bare.contains('.'))
}

/// Strips `.conf` from a drop-in name.
pub(crate) fn drop_in(text: &str) -> Option<String> {
    let bare = text.trim().trim_end_matches(".conf");
    if_valid::<DropInName>(bare.replace(['.', ' '], "-"))
}

/// Trims whitespace around a config.txt line.
pub(crate) fn config_line(text: &str) -> Option<String> {
    if_valid::<ConfigLine>(text.trim().to_owned())
}

/// Strips the directory and extension from a module name.
pub(crate) fn module(text: &str) -> Option<String> {
    let file = text.trim().rsplit('/').next().unwrap_or_default();
    let bare = file.split(".ko").next().unwrap_or_default();
    if_valid::<ModuleName>(bare.to_owned())
}
