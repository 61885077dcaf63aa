//! The filters of templates: Jinja's, and some for quoting and for addresses, named as in Ansible.

use super::session::Session;
use super::{limits, operators};
use base64::prelude::{BASE64_STANDARD, Engine as _};
use ipnet::IpNet;
use minijinja::value::{Kwargs, Rest, ValueKind};
use minijinja::{Environment, Error, ErrorKind, State, Value, escape_formatter, filters};
use serde::Serialize as _;
use std::fmt::Write as _;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::sync::Arc;

macro_rules! table {
    ($($name:literal => $function:path),* ; $($jinja:ident)*) => {
        vec![
            $(($name, Value::from_function($function)),)*
            $((stringify!($jinja), Value::from_function(filters::$jinja)),)*
        ]
    };
}

/// Returns every filter except `default`, which is the only one that accepts undefined values.
fn all() -> Vec<(&'static str, Value)> {
    table! {
        "b64decode" => b64decode, "b64encode" => b64encode, "count" => filters::length,
        "e" => filters::escape, "ipsubnet" => ipsubnet, "nthhost" => nthhost, "quote" => quote,
        "to_json" => to_json, "to_yaml" => to_yaml, "tojson" => to_json, "with_port" => with_port;
        abs attr batch bool capitalize chain dictsort escape first float format groupby indent int
        items join last length lines list lower map max min pprint reject rejectattr replace
        reverse round select selectattr slice sort split string sum title trim unique upper
        urlencode zip
    }
}

pub(super) fn names() -> Vec<&'static str> {
    let mut names: Vec<&str> = all().into_iter().map(|(name, _)| name).collect();
    names.push("default");
    names.sort_unstable();
    names
}

/// Adds the filters, and checks all values that pass through them or are printed.
pub(super) fn register(environment: &mut Environment<'_>, session: &Arc<Session>) {
    for (name, filter) in all() {
        let session = Arc::clone(session);
        environment.add_filter(name, move |state: &State<'_, '_>, args: Rest<Value>| {
            apply(name, &filter, state, &args, &session)
        });
    }
    let measuring = Arc::clone(session);
    environment.add_filter(operators::FILTER, move |value: Value| {
        measuring.budget.charge(&value, &|_| Ok(())).map(|()| value)
    });
    environment.set_unknown_method_callback(method);
    let session = Arc::clone(session);
    environment.set_formatter(move |output, state, value| {
        // Only an `if` expression without `else` gets here with an undefined value.
        if value.is_undefined() {
            return Ok(());
        }
        session.budget.charge(value, &printable)?;
        match value.kind() {
            // As written in the recipe, instead of Python's `True`.
            ValueKind::Bool => Ok(write!(output, "{}", value.is_true())?),
            _ => escape_formatter(output, state, value),
        }
    });
}

fn invalid(message: impl Into<String>) -> Error {
    Error::new(ErrorKind::InvalidOperation, message.into())
}

fn defined(value: &Value) -> Result<(), Error> {
    match value.kind() {
        ValueKind::Undefined | ValueKind::Invalid => Err(ErrorKind::UndefinedError.into()),
        _ => Ok(()),
    }
}

fn printable(value: &Value) -> Result<(), Error> {
    if value.kind() == ValueKind::Bytes {
        return Err(invalid("binary data must be encoded with `b64encode`"));
    }
    defined(value)
}

fn apply(
    name: &str,
    filter: &Value,
    state: &State<'_, '_>,
    args: &[Value],
    session: &Session,
) -> Result<Value, Error> {
    // Many of Jinja's filters would turn an undefined value into an empty string.
    let check: &dyn Fn(&Value) -> Result<(), Error> = match name {
        "map" | "reject" | "select" => &|_| Ok(()),
        "b64encode" | "length" => &defined,
        _ => &printable,
    };
    for arg in args {
        session.budget.charge(arg, check)?;
    }
    check_growth(name, args)?;
    let input = args.first().and_then(Value::as_str);
    let placeholder = input.and_then(|text| session.placeholder_in(text));
    match (filter.call(state, args), placeholder) {
        (Ok(_), Some(placeholder)) if name == "b64encode" => Ok(placeholder.into()),
        // The real secret may well be a number, or base64.
        (Err(error), Some(placeholder)) if error.kind() == ErrorKind::InvalidOperation => {
            Ok(placeholder.into())
        }
        (result, _) => result,
    }
}

/// Stops the filters that multiply their input before they allocate too much.
fn check_growth(name: &str, args: &[Value]) -> Result<(), Error> {
    let Some((input, rest)) = args.split_first() else {
        return Ok(());
    };
    let length = |value: &Value| value.len().unwrap_or(1);
    let text = input.as_str().unwrap_or_default();
    let largest_number = || {
        let keyword = |kwargs: &Value| kwargs.get_attr("width").ok()?.as_usize();
        let numbers = rest
            .iter()
            .filter_map(|arg| arg.as_usize().or_else(|| keyword(arg)));
        numbers.max().unwrap_or_default()
    };
    let (count, size) = match (name, rest) {
        ("indent", _) => (text.lines().count().max(1), largest_number()),
        ("batch" | "slice", _) => (size_of::<Value>(), largest_number()),
        ("join", [separator, ..]) => (length(input), length(separator)),
        ("replace", [old, new, ..]) => {
            let matches = text.matches(old.as_str().unwrap_or_default());
            (matches.count(), length(new))
        }
        _ => return Ok(()),
    };
    if count.saturating_mul(size) > limits::OUTPUT {
        return Err(limits::exceeded());
    }
    Ok(())
}

/// Provides the methods of Python's strings and dictionaries that templates commonly use.
fn method(
    state: &State<'_, '_>,
    value: &Value,
    name: &str,
    args: &[Value],
) -> Result<Value, Error> {
    let with_value = || [std::slice::from_ref(value), args].concat();
    match (value.kind(), name, args) {
        (ValueKind::Map, "items", []) => state.apply_filter("items", &with_value()),
        (ValueKind::Map, "keys", []) => Ok(value.try_iter()?.collect()),
        (ValueKind::Map, "values", []) => {
            value.try_iter()?.map(|key| value.get_item(&key)).collect()
        }
        (ValueKind::Map, "get", [key, rest @ ..]) => match (value.get_item(key)?, rest) {
            (found, [default]) if found.is_undefined() => Ok(default.clone()),
            (found, _) => Ok(found),
        },
        (ValueKind::String, "lower" | "upper" | "replace" | "split", _) => {
            state.apply_filter(name, &with_value())
        }
        (ValueKind::String, "strip", _) => state.apply_filter("trim", &with_value()),
        (ValueKind::String, "join", [items]) => {
            state.apply_filter("join", &[items.clone(), value.clone()])
        }
        (ValueKind::String, "startswith", _) => state
            .perform_test("startingwith", &with_value())
            .map(Value::from),
        (ValueKind::String, "endswith", _) => state
            .perform_test("endingwith", &with_value())
            .map(Value::from),
        _ => Err(ErrorKind::UnknownMethod.into()),
    }
}

fn to_json(value: &Value, indent: Option<u8>, kwargs: Kwargs) -> Result<String, Error> {
    let indent = indent.or(kwargs.get::<Option<u8>>("indent")?);
    kwargs.assert_all_used()?;
    let mut output = limits::Output::default();
    let written = match indent {
        None => serde_json::to_writer(&mut output, value),
        Some(width) => {
            let indent = vec![b' '; width.into()];
            let formatter = serde_json::ser::PrettyFormatter::with_indent(&indent);
            value.serialize(&mut serde_json::Serializer::with_formatter(
                &mut output,
                formatter,
            ))
        }
    };
    written.map_err(|error| invalid(format!("cannot write JSON: {error}")))?;
    Ok(output.into_text())
}

/// Writes YAML's flow style, which fits on one line and thus at any indentation.
fn to_yaml(value: &Value) -> Result<String, Error> {
    let json = serde_json::to_string(value);
    let json = json.map_err(|error| invalid(format!("cannot write YAML: {error}")))?;
    let mut yaml = String::with_capacity(json.len());
    for c in json.chars() {
        // JSON allows these in strings, but YAML rejects them or reads them as line breaks.
        if c.is_control() || matches!(c, '\u{2028}' | '\u{2029}' | '\u{fffe}' | '\u{ffff}') {
            write!(yaml, "\\u{:04x}", u32::from(c))?;
        } else {
            yaml.push(c);
        }
    }
    Ok(yaml)
}

/// Quotes a word for a POSIX shell, or each word in a list.
fn quote(value: &Value) -> Result<String, Error> {
    let text = match value.kind() {
        ValueKind::Seq | ValueKind::Iterable => {
            let words: Result<Vec<_>, _> = value.try_iter()?.map(|word| quote(&word)).collect();
            return Ok(words?.join(" "));
        }
        ValueKind::Bool => value.is_true().to_string(),
        _ => value.to_string(),
    };
    if text.contains('\0') {
        return Err(invalid("a shell word cannot contain a NUL character"));
    }
    Ok(imgbuild_base::quoted(text))
}

fn b64encode(value: &Value) -> String {
    match value.as_bytes() {
        Some(bytes) => BASE64_STANDARD.encode(bytes),
        None => BASE64_STANDARD.encode(value.to_string()),
    }
}

fn b64decode(text: &str) -> Result<Value, Error> {
    let bytes = BASE64_STANDARD.decode(text.trim());
    let bytes = bytes.map_err(|_| invalid("the value is not base64"))?;
    Ok(match String::from_utf8(bytes) {
        Ok(text) => text.into(),
        Err(error) => Value::from_bytes(error.into_bytes()),
    })
}

/// Appends a port to an address or a host name, with brackets around an IPv6 address.
fn with_port(host: &str, port: u16) -> String {
    match host.parse::<Ipv6Addr>() {
        Ok(_) => format!("[{host}]:{port}"),
        Err(_) => format!("{host}:{port}"),
    }
}

fn network(text: &str) -> Result<IpNet, Error> {
    let expected = |_| invalid(format!("{text:?} is not a network such as 10.244.0.0/16"));
    text.parse().map_err(expected)
}

/// Returns the address at `offset` in `network`, if it is that large.
fn address_at(network: IpNet, offset: u128) -> Option<IpAddr> {
    let address = match network.network() {
        IpAddr::V4(first) => {
            Ipv4Addr::from_bits(first.to_bits().checked_add(offset.try_into().ok()?)?).into()
        }
        IpAddr::V6(first) => Ipv6Addr::from_bits(first.to_bits().checked_add(offset)?).into(),
    };
    Some(address).filter(|address: &IpAddr| network.contains(address))
}

fn nthhost(text: &str, number: u64) -> Result<String, Error> {
    let address = address_at(network(text)?, number.into());
    let address = address.ok_or_else(|| invalid(format!("{text} has no address {number}")))?;
    Ok(address.to_string())
}

/// Divides a network into subnets of the given prefix length, and returns the one at `index`.
fn ipsubnet(text: &str, prefix: u8, index: u64) -> Result<String, Error> {
    let network = network(text)?;
    let subnet = || {
        let host_bits = network.max_prefix_len().checked_sub(prefix)?;
        let offset = 1_u128
            .checked_shl(host_bits.into())?
            .checked_mul(index.into())?;
        let subnet = IpNet::new(address_at(network, offset)?, prefix).ok()?;
        network.contains(&subnet).then(|| subnet.to_string())
    };
    subnet().ok_or_else(|| invalid(format!("{text} has no /{prefix} subnet with index {index}")))
}
