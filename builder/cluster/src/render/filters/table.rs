//! The list of filters. Their names and parameters are those of Jinja and Ansible.

use super::{addresses, collections, json, password, regex, scalars, strings, yaml};
use crate::render::session::RenderSession;
use minijinja::value::Rest;
use minijinja::{Value, filters};
use std::collections::BTreeMap;
use std::sync::Arc;

pub(super) struct Filter {
    pub(super) function: Value,
    /// The parameters after the input. If there are any, the function gets them by position.
    pub(super) parameters: &'static [&'static str],
}

/// A name without a function stands for minijinja's filter.
macro_rules! table {
    ($($name:ident $(($($parameter:ident)*))? $(=> $function:expr)?,)*) => {
        [$((stringify!($name), Filter {
            function: Value::from_function(table!(@ $name $($function)?)),
            parameters: &[$($(stringify!($parameter)),*)?],
        })),*]
    };
    (@ $name:ident) => { filters::$name };
    (@ $name:ident $function:expr) => { $function };
}

pub(super) fn all_filters(session: &Arc<RenderSession>) -> BTreeMap<&'static str, Filter> {
    let session = Arc::clone(session);
    BTreeMap::from(table! {
        abs, attr, capitalize, chain, first, float, format, int, items, last, length, lines, list,
        lower, pprint, reverse, safe, string, title, upper, zip,
        b64decode => strings::b64decode,
        b64encode => strings::b64encode,
        batch(linecount fill_with),
        bool => scalars::bool,
        combine => collections::combine,
        count => filters::length,
        d(default_value boolean) => filters::default,
        default(default_value boolean),
        dictsort(case_sensitive by reverse) => collections::dictsort,
        e => strings::escape,
        escape => strings::escape,
        groupby(attribute default case_sensitive) => collections::groupby,
        indent(width first blank) => strings::indent,
        ipsubnet => addresses::ipsubnet,
        join(d attribute) => collections::join,
        map => collections::map,
        max(case_sensitive attribute) => collections::min_or_max::<true>,
        min(case_sensitive attribute) => collections::min_or_max::<false>,
        nthhost => addresses::nthhost,
        password_hash(hashtype salt salt_size rounds ident) => move |args: Rest<Value>| {
            password::hash(&args, &session)
        },
        quote => strings::quote,
        regex_replace(pattern replacement ignorecase multiline count mandatory_count) => regex::replace,
        reject => collections::select::<false>,
        rejectattr => collections::selectattr::<false>,
        replace(old new count) => strings::replace,
        round(precision method) => scalars::round,
        select => collections::select::<true>,
        selectattr => collections::selectattr::<true>,
        slice(slices fill_with),
        sort(reverse case_sensitive attribute) => collections::sort,
        split(sep maxsplit),
        sum(attribute start) => collections::sum,
        ternary(true_val false_val none_val) => scalars::ternary,
        to_json(indent sort_keys ensure_ascii) => json::to_json,
        to_nice_json(indent sort_keys ensure_ascii) => json::to_nice_json,
        to_nice_yaml(indent width sort_keys explicit_start) => yaml::to_nice_yaml,
        to_yaml => json::to_yaml,
        tojson(indent) => json::tojson,
        trim(chars),
        unique(case_sensitive attribute) => collections::unique,
        urlencode => strings::urlencode,
        with_port => addresses::with_port,
    })
}
