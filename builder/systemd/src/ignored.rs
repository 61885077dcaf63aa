//! Finds values that systemd skips or misreads, while the rest of the file may still work.

use crate::check::UnitTextError;
use crate::name::UnitName;
use crate::span::is_span;
use crate::syntax::{LineContent, split_logical_lines, split_words};
use crate::value::FLAGS;
use crate::{settings, specifier};
use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};
use std::sync::LazyLock;

/// The alternatives for a value, by file type and key.
static RULES: LazyLock<BTreeMap<(&str, &str), Vec<&str>>> = LazyLock::new(|| {
    let (mut rules, mut file) = (BTreeMap::new(), "");
    for line in include_str!("ignored.txt").lines() {
        if line.starts_with('[') {
            file = line.trim_matches(['[', ']']);
        } else if let Some((keys, choices)) =
            line.split_once(':').filter(|_| !line.starts_with('#'))
        {
            for key in keys.split(' ') {
                rules.insert((file, key), choices.split_whitespace().collect());
            }
        }
    }
    rules
});

/// The sections of a unit that systemd's manager reads.
const SECTIONS: [&str; 9] = [
    "Unit",
    "Service",
    "Socket",
    "Timer",
    "Path",
    "Mount",
    "Automount",
    "Swap",
    "Slice",
];

/// Settings whose free text may contain a percent sign.
const VERBATIM: [&str; 3] = [
    "SetCredential",
    "SetCredentialEncrypted",
    "LogFilterPatterns",
];

/// As listed by `systemd-analyze syscall-filter`.
const SYSCALL_GROUPS: &str = "default aio basic-io chown clock cpu-emulation debug file-system \
    io-event ipc keyring memlock module mount network-io obsolete pkey privileged process raw-io \
    reboot resources sandbox setuid signal swap sync system-service timer known";

/// A name in the table, its description, and its test.
type ValueForm = (&'static str, &'static str, fn(&str) -> bool);

const FORMS: [ValueForm; 17] = [
    ("<boolean>", "yes, no", is_boolean),
    ("<number>", "a number", |text| parse_integer(text).is_some()),
    ("<size>", "a size such as 500M or 2G", is_size),
    ("<time>", "a time such as 5min", is_span),
    ("<path>", "an absolute path", is_absolute),
    ("<relative>", "a relative path", is_relative),
    ("<unit>", "a unit name", is_unit),
    ("<credential>", "NAME:PATH", is_credential),
    ("<variable>", "a variable name", is_identifier),
    ("<constant>", "a name such as SIGTERM", is_constant),
    ("<syscall>", "a system call or a known @group", is_syscall),
    ("<limit>", "a device and a limit", |text| {
        text.contains(char::is_whitespace)
    }),
    ("<cpus>", "numbers such as 0-3", is_cpu_list),
    ("<address>", "an IP address", is_address),
    ("<network>", "a network such as 10.0.0.0/24", is_network),
    ("<endpoint>", "an IP address with a port", is_endpoint),
    ("<mac>", "a MAC address", is_mac),
];

/// Returns the lines that would not have their effect. `file` is `unit`, which includes Quadlet
/// files, or `network`. The errors quote no values, since those may be secret.
pub fn ignored_lines(file: &str, text: &str) -> Vec<UnitTextError> {
    let (mut found, mut section) = (Vec::new(), String::new());
    for line in split_logical_lines(text) {
        match line.meaning {
            LineContent::Section(name) => section = name,
            LineContent::Setting { key, value } => {
                let problem = find_problem(file, &section, &key, &value);
                found.extend(problem.map(|(problem, instead)| UnitTextError {
                    line: line.number,
                    problem,
                    instead: Some(instead),
                }));
            }
            LineContent::Neither(_) => {}
        }
    }
    found
}

fn find_problem(file: &str, section: &str, key: &str, value: &str) -> Option<(String, String)> {
    let form = settings::value_format(file, section, key).filter(|_| !value.is_empty())?;
    if file == "unit" {
        let is_command = form == "command" || key == "Exec";
        if !is_command && !SECTIONS.contains(&section) {
            return None;
        }
        if specifier::find_unknown(value).is_some() && !VERBATIM.contains(&key)
            || is_command && specifier::is_in_date_format(value)
        {
            let problem = format!("systemd treats % in {key}= as a specifier");
            return Some((problem, "escape each percent sign as %%".to_owned()));
        }
        if form == "command" && value.trim_start_matches(['-', '+', '!']).starts_with('$') {
            let problem = format!("the program in {key}= cannot be a variable");
            return Some((problem, "start the command with /usr/bin/env".to_owned()));
        }
    }
    let qualified = format!("{section}.{key}");
    let choices = (RULES.get(&(file, qualified.as_str()))).or_else(|| RULES.get(&(file, key)))?;
    let (choices, words, suffix) = match choices.split_last() {
        Some((&"...", rest)) => (
            rest,
            split_words(value.trim_start_matches('~')),
            ", separated by spaces",
        ),
        Some(_) => (
            &choices[..],
            vec![value.trim_start_matches('"').to_owned()],
            "",
        ),
        None => {
            let instead = match key {
                "IPForward" => "use IPv4Forwarding= or IPv6Forwarding=",
                _ => "move it to a drop-in in /etc/systemd/networkd.conf.d",
            };
            return Some((format!("systemd ignores {key}="), instead.to_owned()));
        }
    };
    // Specifiers and the scopes of addresses are resolved on the node.
    let is_valid = |word: &String| {
        word.trim_end_matches('%').contains('%') || choices.iter().any(|it| accepts_word(it, word))
    };
    if words.iter().all(is_valid) {
        return None;
    }
    let described: Vec<&str> = (choices.iter())
        .map(|choice| value_form(choice).map_or(*choice, |(_, description, _)| description))
        .collect();
    Some((
        format!("systemd ignores this value of {key}="),
        format!("expected {}{suffix}", described.join(", ")),
    ))
}

fn value_form(name: &str) -> Option<ValueForm> {
    FORMS.into_iter().find(|(known, ..)| *known == name)
}

fn accepts_word(choice: &str, word: &str) -> bool {
    if let Some((.., test)) = value_form(choice) {
        return test(word);
    }
    if let Some((min, max)) = choice.split_once("..") {
        return (parse_integer(min)..=parse_integer(max)).contains(&parse_integer(word));
    }
    match choice.split('*').collect::<Vec<_>>()[..] {
        [start, end] => word.starts_with(start) && word.ends_with(end),
        ["", middle, ""] => word.contains(middle),
        _ => word == choice,
    }
}

fn parse_integer(text: &str) -> Option<i128> {
    match text.strip_prefix("0x") {
        Some(digits) => i128::from_str_radix(digits, 16).ok(),
        None => text.parse().ok(),
    }
}

fn is_boolean(text: &str) -> bool {
    FLAGS.iter().any(|flag| flag.eq_ignore_ascii_case(text))
}

fn is_size(text: &str) -> bool {
    let mut numbers = text.split_terminator(['B', 'K', 'M', 'G', 'T', 'P', 'E']);
    numbers.all(|number| number.trim().parse::<f64>().is_ok_and(f64::is_finite))
}

fn is_absolute(text: &str) -> bool {
    text.trim_start_matches(['|', '!', '-', '+', ' '])
        .starts_with('/')
}

fn is_relative(text: &str) -> bool {
    !text.starts_with('/') && !text.split('/').any(|part| part == "..")
}

fn is_unit(text: &str) -> bool {
    text.ends_with(".scope") || text.parse::<UnitName>().is_ok()
}

fn is_credential(text: &str) -> bool {
    let (name, source) = text.split_once(':').unwrap_or((text, ""));
    !name.contains('/') && (source.starts_with('/') || !source.contains('/'))
}

fn is_identifier(text: &str) -> bool {
    text.chars().all(|c| c.is_ascii_alphanumeric() || c == '_')
}

fn is_constant(text: &str) -> bool {
    text.starts_with(char::is_uppercase) && !text.contains(|c: char| c.is_lowercase() || c == ',')
}

fn is_syscall(text: &str) -> bool {
    let name = text.split(':').next().unwrap_or_default();
    match name.strip_prefix('@') {
        Some(group) => SYSCALL_GROUPS.split(' ').any(|known| known == group),
        None => is_identifier(name),
    }
}

fn is_cpu_list(text: &str) -> bool {
    let mut numbers = text.split([' ', ',', '-', '"']);
    numbers.all(|number| number.is_empty() || parse_integer(number).is_some())
}

/// A name server may be followed by `#` and its name.
fn without_server_name(text: &str) -> &str {
    text.split('#').next().unwrap_or_default()
}

fn is_address(text: &str) -> bool {
    without_server_name(text).parse::<IpAddr>().is_ok()
}

fn is_endpoint(text: &str) -> bool {
    without_server_name(text).parse::<SocketAddr>().is_ok()
}

fn is_network(text: &str) -> bool {
    let (address, length) = text.split_once('/').unwrap_or((text, "0"));
    matches!(
        (address.parse(), length.parse::<u8>()),
        (Ok(IpAddr::V4(_)), Ok(..=32)) | (Ok(IpAddr::V6(_)), Ok(..=128))
    )
}

fn is_mac(text: &str) -> bool {
    let parts: Vec<&str> = text.split([':', '-', '.']).collect();
    matches!(parts.len(), 3 | 4 | 6 | 16 | 20)
        && parts
            .iter()
            .all(|part| u16::from_str_radix(part, 16).is_ok())
}
