//! Follows the hints of recipe errors as a user would, for every key of the language, and checks
//! that the result is accepted.

use crate::every_key::{Place, places, right, with};
use imgbuild_base::edit_distance;
use imgbuild_recipe::language::{Section, ValueShape};
use imgbuild_recipe::{RECIPE, RecipeError, load};
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::LazyLock;
use toml::{Table, Value};

fn collect_errors(recipe: &Table) -> Vec<RecipeError> {
    match load(&toml::to_string(recipe).unwrap(), "test.toml") {
        Ok(_) => Vec::new(),
        Err(errors) => errors.mistakes().to_vec(),
    }
}

/// Returns the section at `path`, or the first one if it is repeated.
fn section_mut<'a>(recipe: &'a mut Table, path: &[&str]) -> &'a mut Table {
    path.iter()
        .fold(recipe, |table, name| match table.get_mut(*name).unwrap() {
            Value::Array(all) => all[0].as_table_mut().unwrap(),
            one => one.as_table_mut().unwrap(),
        })
}

/// Returns a recipe with `word = value` in the section at `path`, whether or not it has such a key.
fn with_word(path: &[&'static str], word: &str, value: Value) -> Table {
    let mut recipe = with(&["cluster", "name"], "home".into());
    let is_there = path.len() == 1 && recipe.contains_key(path[0]);
    if let Some(place) = find(path).filter(|_| !is_there) {
        recipe = with(path, right(&place.shape));
    }
    section_mut(&mut recipe, path).insert(word.to_owned(), value);
    recipe
}

fn find(path: &[&str]) -> Option<&'static Place> {
    static ALL: LazyLock<Vec<Place>> = LazyLock::new(|| places(&RECIPE, &[]));
    ALL.iter().find(|place| place.path == path)
}

fn between<'a>(text: &'a str, before: &str, after: &str) -> Option<&'a str> {
    Some(text.split_once(before)?.1.split_once(after)?.0)
}

/// Parses the longest TOML value at the start of `text`.
fn leading_value(text: &str) -> Option<Value> {
    let mut ends = (1..=text.len()).rev();
    ends.find_map(|end| {
        format!("x = {}", text.get(..end)?)
            .parse::<Table>()
            .ok()?
            .remove("x")
    })
}

/// Returns the error that rejects the form of `value` at `path`. Errors about how the key goes
/// together with others do not count, since the test's recipe has nothing else.
fn find_error(path: &[&'static str], value: &Value) -> Option<RecipeError> {
    // Examples of keys and hashes are abbreviated.
    if value.to_string().contains("...") {
        return None;
    }
    let name = format!("`{}`", path.join("."));
    collect_errors(&with(path, value.clone()))
        .into_iter()
        .find(|mistake| {
            let is_about_form = mistake.label.starts_with("expected: ")
                || mistake.message.starts_with(&format!("{name} must be"))
                || mistake.message.starts_with(&format!("{name} cannot be "))
                    && mistake.label.starts_with("expected");
            mistake.message.starts_with(&name) && is_about_form
        })
}

/// Returns the value that a hint proposes, if it proposes one.
fn proposal(hint: &str) -> Option<Value> {
    const LEADS: [&str; 7] = [
        "did you mean ",
        "for example ",
        "write it in quotes: ",
        "write it without quotes: ",
        "write it without brackets: ",
        "write it in brackets: ",
        "write ",
    ];
    let rest = LEADS.iter().find_map(|lead| hint.strip_prefix(lead))?;
    let rest = rest.trim_start_matches('`');
    leading_value(rest).or_else(|| leading_value(rest.split_once(" = ")?.1))
}

/// Returns values that people write by mistake, for any key.
fn list_near_misses(shape: &ValueShape) -> Vec<Value> {
    let good = right(shape);
    let mut all: Vec<Value> = vec![0.into(), 7.into(), 644.into(), 8080.into(), 3.6.into()];
    all.extend([true.into(), "yes".into(), "7".into(), "".into()]);
    all.extend(["a b", "/", "A_b", "8080/tcp", "10.0.0.1", "a, b"].map(Value::from));
    let texts = match shape {
        ValueShape::List(item) => right(item),
        _ => good.clone(),
    };
    if let Some(text) = texts.as_str() {
        let changed = [
            text.to_owned(),
            text.to_uppercase(),
            format!(" {text} "),
            format!("{text}/"),
            format!("{text}, {text}"),
            text.chars().skip(1).collect(),
            format!("https://{text}"),
        ];
        all.extend(changed.map(Value::from));
    }
    all.push(good.to_string().into());
    let lists: Vec<Value> = all.iter().map(|one| vec![one.clone()].into()).collect();
    all.extend(lists);
    all
}

fn is_section(shape: &ValueShape) -> bool {
    !matches!(
        shape,
        ValueShape::Text(_)
            | ValueShape::Integer { .. }
            | ValueShape::Flag
            | ValueShape::Choice(_)
            | ValueShape::List(_)
    )
}

#[track_caller]
fn assert_none(failures: &BTreeSet<String>) {
    let lines: Vec<&str> = failures.iter().map(String::as_str).collect();
    assert!(lines.is_empty(), "{}", lines.join("\n"));
}

#[test]
fn suggested_values_are_accepted() {
    let (mut failures, mut followed) = (BTreeSet::new(), 0);
    for Place { path, shape } in places(&RECIPE, &[]) {
        if is_section(&shape) {
            continue;
        }
        let mut tried = Vec::new();
        for value in list_near_misses(&shape) {
            let Some(hint) = find_error(&path, &value).and_then(|mistake| mistake.help) else {
                continue;
            };
            // A hint about an item of an array proposes an item.
            let next = match (proposal(&hint), &shape) {
                (None, _) => continue,
                (Some(item), ValueShape::List(_)) if value.is_array() => vec![item].into(),
                (Some(whole), _) => whole,
            };
            if tried.contains(&next) {
                continue;
            }
            followed += 1;
            if let Some(again) = find_error(&path, &next) {
                let name = path.join(".");
                failures.insert(format!("{name} = {value}: {hint} -> {again}"));
            }
            tried.push(next);
        }
    }
    assert!(followed > 300, "only {followed} hints were understood");
    assert_none(&failures);
}

/// Follows the hint for the unknown key `word` in the section at `path`. Returns the path at which
/// the value ends up, or `None` if the hint does not propose one.
fn follow_unknown(
    path: &[&'static str],
    word: &str,
    value: &Value,
    failures: &mut BTreeSet<String>,
) -> Option<Vec<&'static str>> {
    let mut recipe = with_word(path, word, value.clone());
    // A misspelt key replaces the right one.
    let section = section_mut(&mut recipe, path);
    section.retain(|name, _| name == word || edit_distance(name, word) > 1);
    let unknown = format!("has no key `{word}`");
    let mut all = collect_errors(&recipe).into_iter();
    let hint = all.find(|one| one.message.ends_with(&unknown))?.help?;
    let mut value = value.clone();
    if let Some((_, example)) = hint
        .split_once(", as in `")
        .and_then(|(_, it)| it.split_once(" = "))
    {
        value = leading_value(example).unwrap();
    } else if hint.ends_with("It is true or false") {
        value = true.into();
    }
    let target = if let Some(name) = between(&hint, "did you mean `", "`") {
        [path, &[name]].concat().join(".")
    } else if let Some(header) = between(&hint, "did you mean a section [", "]") {
        let name = header.trim_start_matches('[');
        value = right(&find(&name.split('.').collect::<Vec<_>>()).unwrap().shape);
        name.to_owned()
    } else if hint.contains("belongs at the top") {
        word.to_owned()
    } else {
        let leads = ["belongs in [", "is a key of [", "set it in ["];
        let header = leads.iter().find_map(|lead| between(&hint, lead, "]"))?;
        let name = header.trim_start_matches('[');
        let is_repeated = find(&name.split('.').collect::<Vec<_>>())
            .is_some_and(|place| matches!(place.shape, ValueShape::Tables(_)));
        if is_repeated != header.starts_with('[') {
            failures.insert(format!("{hint}: wrong number of brackets"));
        }
        format!("{name}.{word}")
    };
    let written = format!("{}.{word} = {value}: {hint}", path.join("."));
    let Some(target) = find(&target.split('.').collect::<Vec<_>>()) else {
        failures.insert(format!("{written} -> there is no {target}"));
        return None;
    };
    if let Some(again) = find_error(&target.path, &value) {
        failures.insert(format!("{written} -> {again}"));
    }
    Some(target.path.clone())
}

#[test]
fn misspelt_keys_lead_to_the_right_one() {
    let mut failures = BTreeSet::new();
    for Place { path, shape } in places(&RECIPE, &[]) {
        let (name, above) = path.split_last().unwrap();
        let section = section_of(above);
        let doubled = format!("{name}{}", &name[name.len() - 1..]);
        let found = follow_unknown(above, &doubled, &right(&shape), &mut failures);
        if section.key(&doubled).is_none() && found.as_ref() != Some(&path) {
            failures.insert(format!("{doubled} in {above:?} leads to {found:?}"));
        }
        for word in section.key(name).unwrap().spec.aka {
            if section.key(word).is_none() {
                for value in [right(&shape), true.into(), 8080.into()] {
                    follow_unknown(above, word, &value, &mut failures);
                }
            }
        }
    }
    assert_none(&failures);
}

fn section_of(path: &[&str]) -> &'static Section {
    match find(path).map(|place| &place.shape) {
        Some(ValueShape::Table(section) | ValueShape::Tables(section)) => section,
        _ => &RECIPE,
    }
}

#[test]
fn misplaced_keys_lead_to_a_section_that_accepts_them() {
    let all = places(&RECIPE, &[]);
    let sections = all
        .iter()
        .filter(|place| matches!(place.shape, ValueShape::Table(_) | ValueShape::Tables(_)))
        .map(|place| place.path.clone());
    let mut keys: Vec<(&str, Value)> = Vec::new();
    for place in all.iter().filter(|place| !is_section(&place.shape)) {
        let key = (*place.path.last().unwrap(), right(&place.shape));
        if !keys.contains(&key) {
            keys.push(key);
        }
    }
    let (mut failures, mut followed) = (BTreeSet::new(), 0);
    // Each key is tried in every third section, which keeps the test short.
    for (at, path) in sections.chain([Vec::new()]).enumerate() {
        let section = section_of(&path);
        let keys = keys.iter().skip(at % 3).step_by(3);
        for (word, value) in keys.filter(|(word, _)| section.key(word).is_none()) {
            followed += usize::from(follow_unknown(&path, word, value, &mut failures).is_some());
        }
    }
    assert!(followed > 300, "only {followed} hints were understood");
    assert_none(&failures);
}

fn hint_for(path: &[&'static str], word: &str, value: Value) -> String {
    let mut all = collect_errors(&with_word(path, word, value)).into_iter();
    let about = all.find(|mistake| {
        mistake.message.contains(word) && !mistake.message.contains("has no effect")
    });
    about.and_then(|mistake| mistake.help).unwrap_or_default()
}

#[test]
fn hints_do_not_point_to_unrelated_keys() {
    let url = hint_for(&["file"], "url", "https://example.org/a".into());
    assert!(
        url.contains("write [[download]] instead of [[file]]"),
        "{url}"
    );
    let nodes = hint_for(&["file"], "modes", vec!["a"].into());
    assert!(!nodes.contains("did you mean `mode`?"), "{nodes}");
    let port = hint_for(&["firewall"], "open", vec![8080].into());
    assert_eq!(port, "did you mean \"tcp/8080\"?");
}

fn sources(dir: &Path) -> Vec<PathBuf> {
    let entries = fs_err::read_dir(dir).unwrap();
    let paths = entries.map(|entry| entry.unwrap().path());
    paths
        .flat_map(|path| match path.extension() {
            _ if path.is_dir() => sources(&path),
            Some(extension) if extension == "rs" => vec![path],
            _ => Vec::new(),
        })
        .collect()
}

/// Every `key = value` that a message or a key's description shows must be valid in some section.
#[test]
fn examples_in_messages_are_accepted() {
    let all = places(&RECIPE, &[]);
    let (mut failures, mut followed) = (BTreeSet::new(), 0);
    let crates = fs_err::read_dir(Path::new(env!("CARGO_MANIFEST_DIR")).join("..")).unwrap();
    for file in crates.flat_map(|one| sources(&one.unwrap().path().join("src"))) {
        let text = fs_err::read_to_string(&file).unwrap();
        let code = text.split("#[cfg(test)]").next().unwrap().lines();
        let code: Vec<&str> = code
            .map(str::trim)
            .filter(|line| !line.starts_with("//"))
            .collect();
        let code = code.join("\n").replace("\\\n", "").replace("\\\"", "\"");
        for example in code.split('`').filter(|part| !part.contains(['\n', '{'])) {
            let Some((name, value)) = example.split_once(" = ") else {
                continue;
            };
            let is_placeholder = value.contains("...")
                || value
                    .split('"')
                    .any(|word| word.len() > 3 && word.bytes().all(|b| b.is_ascii_uppercase()));
            let name: Vec<&str> = name.split('.').collect();
            let keys: Vec<&Place> = all.iter().filter(|key| key.path.ends_with(&name)).collect();
            let Some(value) = leading_value(value).filter(|_| !is_placeholder && !keys.is_empty())
            else {
                continue;
            };
            followed += 1;
            if keys
                .iter()
                .all(|key| find_error(&key.path, &value).is_some())
            {
                failures.insert(format!("{}: {example}", file.display()));
            }
        }
    }
    assert!(followed > 30, "only {followed} examples were found");
    assert_none(&failures);
}
