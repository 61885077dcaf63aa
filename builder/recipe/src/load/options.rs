//! Reads `[etcd.options]` and `[etcd.environment]` for the cluster or a node.

use crate::checker::{KeyDeclaration, Reported, Table, error_at};
use crate::error::closest_match;
use crate::etcd_options::{
    self, ConfigFileKey, EtcdOption, EtcdSeries, OptionOwner, OptionValue, OptionValueError,
};
use crate::keys::etcd as keys;
use crate::resolved::{ConfigStyle, Etcd};
use crate::values::{VariableName, VariableValue};
use std::collections::BTreeMap;
use toml::Spanned;
use toml::de::DeValue;

/// The settings that determine which options are available. Fields are `None` if `[etcd]` is
/// invalid.
#[derive(Clone, Copy)]
pub(super) struct OptionsVersion {
    series: Option<EtcdSeries>,
    style: Option<ConfigStyle>,
}

impl OptionsVersion {
    pub(super) fn of(etcd: Option<&Etcd>) -> Self {
        Self {
            series: etcd.and_then(Etcd::series),
            style: etcd.map(|etcd| etcd.config),
        }
    }
}

/// Reads a table's options and merges them over `inherits`.
pub(super) fn read(
    table: &Table<'_>,
    version: OptionsVersion,
    inherits: BTreeMap<&'static str, OptionValue>,
) -> Result<BTreeMap<&'static str, OptionValue>, Reported> {
    let read_all: Vec<Result<_, Reported>> = table
        .options(&keys::OPTIONS)?
        .into_iter()
        .map(|(name, value)| {
            let option = look_up_option(table, version, &name)?;
            Ok((option.name, read_value(table, option, value)?))
        })
        .collect();
    let own: Vec<_> = read_all.into_iter().collect::<Result<_, _>>()?;
    let mut options = inherits;
    options.extend(own);
    Ok(options)
}

/// Looks up an option, and rejects it unless this etcd supports it and recipes may set it.
fn look_up_option(
    table: &Table<'_>,
    version: OptionsVersion,
    name: &Spanned<String>,
) -> Result<&'static EtcdOption, Reported> {
    let word = name.get_ref();
    let path = table.key_path(&keys::OPTIONS);
    let complain = |message: String| error_at(name.span(), message);
    let options = || etcd_options::user_settable(version.series).map(|option| option.name);
    let wrong = match etcd_options::find(word) {
        None => {
            let flag = word.trim_start_matches('-').replace('_', "-");
            let flag = flag.to_ascii_lowercase();
            let bare = flag.trim_prefix("etcd-");
            let keyed =
                etcd_options::find(bare).filter(|option| option.keeper != OptionOwner::Recipe);
            let help = match (keyed, closest_match(bare, options())) {
                (Some(option), _) => alternative_hint(option),
                (None, Some(name)) => format!("did you mean `{name}`?"),
                (None, None) => "`etcd --help` and the recipe reference list them".to_owned(),
            };
            complain(format!("`{path}`: etcd has no option `{word}`"))
                .label("unknown option")
                .help(help)
        }
        Some(option) if option.keeper != OptionOwner::Recipe => {
            complain(format!("`{path}`: `{word}` cannot be set here"))
                .label("not allowed in options")
                .help(alternative_hint(option))
        }
        Some(option) => match (version.series, version.style) {
            (Some(series), _) if !option.is_in(series) => {
                let help = match renamed_in_series(word, series) {
                    Some(name) => format!("did you mean `{name}`?"),
                    None => "remove it, or choose another version".to_owned(),
                };
                complain(format!("`{path}`: etcd {series} has no option `{word}`"))
                    .label(format!("only in etcd {}", option.series_text()))
                    .help(help)
            }
            (_, Some(ConfigStyle::File)) if option.place == ConfigFileKey::Nowhere => complain(
                format!("`{path}`: etcd does not read `{word}` from a configuration file"),
            )
            .label("available only as a flag or an environment variable")
            .help("use config = \"environment\" or config = \"flags\" in [etcd]"),
            _ => return Ok(option),
        },
    };
    Err(table.checker().report(wrong))
}

/// Reports cluster options that a node's etcd does not support.
pub(super) fn check_inherited(
    table: &Table<'_>,
    version: OptionsVersion,
    options: BTreeMap<&'static str, OptionValue>,
) -> Result<BTreeMap<&'static str, OptionValue>, Reported> {
    type OptionMismatch = (String, &'static dyn KeyDeclaration, String);
    let misfit = |name: &&'static str| -> Option<OptionMismatch> {
        let option = etcd_options::find(name)?;
        match (version.series, version.style) {
            (Some(series), _) if !option.is_in(series) => Some((
                format!("etcd {series} has no option `{name}`"),
                &keys::VERSION,
                format!("in etcd {}", option.series_text()),
            )),
            (_, Some(ConfigStyle::File)) if option.place == ConfigFileKey::Nowhere => Some((
                format!("etcd does not read `{name}` from a configuration file"),
                &keys::CONFIG,
                "with config = \"environment\" or \"flags\"".to_owned(),
            )),
            _ => None,
        }
    };
    let Some((message, key, where_known)) = options.keys().find_map(misfit) else {
        return Ok(options);
    };
    let decided_by: [&'static dyn KeyDeclaration; 3] = [key, &keys::SOURCE, &keys::RUN];
    let span = decided_by.into_iter().find_map(|key| table.span_of(key));
    let message = format!(
        "`{}`: {message}, which [etcd.options] sets",
        table.key_path(key)
    );
    Err(table.checker().report(
        error_at(span.unwrap_or_else(|| table.span()), message)
            .label("not compatible with the cluster's options")
            .help(format!(
                "set it in [node.etcd.options] of the nodes that support it: {where_known}"
            )),
    ))
}

fn alternative_hint(option: &EtcdOption) -> String {
    match option.keeper {
        OptionOwner::Key(key) => format!("use the recipe key `{key}`"),
        OptionOwner::Builder(why) => why.to_owned(),
        OptionOwner::Recipe => String::new(),
    }
}

/// Returns an option's name in `series`, if it differs by the `experimental-` prefix.
fn renamed_in_series(word: &str, series: EtcdSeries) -> Option<&'static str> {
    let bare = word.trim_prefix("experimental-");
    etcd_options::user_settable(Some(series))
        .map(|option| option.name)
        .find(|name| name.trim_prefix("experimental-") == bare)
}

fn read_value(
    table: &Table<'_>,
    option: &'static EtcdOption,
    value: &Spanned<DeValue<'_>>,
) -> Result<OptionValue, Reported> {
    let kind = option.kind;
    let read = match value.get_ref() {
        DeValue::Boolean(flag) => kind.check_flag(*flag),
        DeValue::Integer(number) => {
            kind.check_number(u64::from_str_radix(number.as_str(), number.radix()).ok())
        }
        DeValue::String(text) => kind.check_text(text),
        DeValue::Array(items) => match items
            .iter()
            .map(|item| item.get_ref().as_str())
            .collect::<Option<Vec<_>>>()
        {
            Some(texts) => kind.check_list(&texts),
            None => Err(wrong_type_error(option)),
        },
        _ => Err(wrong_type_error(option)),
    };
    read.map_err(|OptionValueError { expected, help }| {
        let message = format!(
            "`{}.{}` must be {}",
            table.key_path(&keys::OPTIONS),
            option.name,
            kind.describe()
        );
        table.checker().report(
            error_at(value.span(), message)
                .label(format!("expected {expected}"))
                .help(help),
        )
    })
}

/// Returns the error for a value of a type that no option accepts.
fn wrong_type_error(option: &EtcdOption) -> OptionValueError {
    OptionValueError {
        expected: option.kind.describe(),
        help: format!("for example {}", option.kind.example()),
    }
}

/// Reads a table's environment variables and merges them over `inherits`.
pub(super) fn read_environment(
    table: &Table<'_>,
    inherits: BTreeMap<VariableName, VariableValue>,
) -> Result<BTreeMap<VariableName, VariableValue>, Reported> {
    let own = table.get_optional(&keys::ENVIRONMENT)?;
    let own = own.into_iter().flat_map(|found| found.value);
    let mut variables = inherits;
    variables.extend(own.map(|(name, value)| (name.value, value.value)));
    Ok(variables)
}
