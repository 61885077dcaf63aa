//! Checks every key of the language: an invalid value must be rejected by the parser, with a span
//! and a hint, and by the JSON Schema, using a third-party validator.

use imgbuild_recipe::etcd_options::{self, OptionKind, OptionOwner};
use imgbuild_recipe::language::{DefaultSpec, Section, ValueShape};
use imgbuild_recipe::{RECIPE, builtin, load, schema};
use jsonschema::Validator;
use toml::{Table, Value};

/// A minimal valid recipe.
const GOOD: &str = r#"
cluster = { name = "home" }
image = { board = "vm" }
network = { subnet = "10.0.0.0/24" }
node = [{ name = "a", address = "10.0.0.10" }]
"#;

fn validator() -> Validator {
    jsonschema::draft202012::new(&schema()).unwrap()
}

fn json(table: &Table) -> serde_json::Value {
    serde_json::to_value(table).unwrap()
}

/// Returns a valid value for `shape`.
pub(crate) fn right(shape: &ValueShape) -> Value {
    match shape {
        ValueShape::Text(text) => text.example.into(),
        ValueShape::Integer { min, .. } => i64::try_from(*min).unwrap().into(),
        ValueShape::Flag => true.into(),
        ValueShape::Choice(choices) => choices[0].name.into(),
        ValueShape::List(item) => Value::Array(vec![right(item)]),
        ValueShape::Table(section) => Value::Table(required(section)),
        ValueShape::Tables(section) => Value::Array(vec![Value::Table(required(section))]),
        ValueShape::Map(map) => one(map.names.example, map.values.example.into()),
        ValueShape::EtcdOptions(_) => one("pre-vote", true.into()),
        ValueShape::Pairs(_) | ValueShape::Vars => Value::Table(Table::new()),
    }
}

/// Returns a table with a single key.
fn one(name: &str, value: Value) -> Value {
    Value::Table(Table::from_iter([(name.to_owned(), value)]))
}

/// Returns a table with only the section's required keys.
fn required(section: &'static Section) -> Table {
    section
        .keys()
        .filter(|key| matches!(key.absent, DefaultSpec::Mistake))
        .map(|key| (key.spec.name.to_owned(), right(&key.shape())))
        .collect()
}

/// Returns values that are invalid for every key of this shape.
fn list_wrong_values(shape: &ValueShape) -> Vec<Value> {
    match shape {
        ValueShape::Text(_) => vec![7.into(), true.into(), "\u{7} no \"such\" value ".into()],
        ValueShape::Integer { min, max } => {
            let (min, max) = (i64::try_from(*min).unwrap(), i64::try_from(*max).unwrap());
            vec![
                "many".into(),
                1.5.into(),
                (min - 1).into(),
                (max + 1).into(),
            ]
        }
        ValueShape::Flag => vec!["yes".into(), 1.into()],
        ValueShape::Choice(_) => vec!["nonesuch".into(), 7.into()],
        ValueShape::List(item) => {
            let mut all = vec![right(item), 7.into()];
            all.extend(
                list_wrong_values(item)
                    .into_iter()
                    .map(|one| Value::Array(vec![one])),
            );
            all
        }
        ValueShape::Table(_) | ValueShape::Tables(_) => vec![7.into(), "x".into()],
        ValueShape::Map(map) => vec![
            7.into(),
            one(map.names.example, 7.into()),
            one(map.names.example, "\u{7}".into()),
            one("no such name", map.values.example.into()),
        ],
        ValueShape::EtcdOptions(_) => {
            let mut all = vec![7.into(), one("no-such-option", true.into())];
            for option in etcd_options::ALL {
                let values = match option.kind {
                    _ if option.keeper != OptionOwner::Recipe => vec!["kept".into()],
                    OptionKind::Flag => vec!["true".into(), 1.into()],
                    OptionKind::Duration => vec!["soon".into(), 5.into()],
                    OptionKind::Number(_) => vec!["7".into(), (-1).into(), 1.5.into()],
                    OptionKind::Text => vec![7.into(), true.into()],
                    OptionKind::Path => vec!["here".into(), 7.into()],
                    OptionKind::Choice(_) => vec!["nonesuch".into(), 7.into()],
                    OptionKind::List | OptionKind::Joined => {
                        vec!["a".into(), Value::Array(vec![7.into()])]
                    }
                    OptionKind::Gates => vec![Value::Array(vec!["A=maybe".into()]), true.into()],
                };
                all.extend(values.into_iter().map(|value| one(option.name, value)));
            }
            all
        }
        ValueShape::Vars => vec![7.into(), one("no such name", 1.into())],
        ValueShape::Pairs(_) => vec![
            7.into(),
            "x".into(),
            one("nonesuch.x", 1.into()),
            one("vm.x", true.into()),
        ],
    }
}

/// A key's path from the root, and its shape.
pub(crate) struct Place {
    pub(crate) path: Vec<&'static str>,
    pub(crate) shape: ValueShape,
}

/// Returns all keys below `section`, including subsections.
pub(crate) fn places(section: &'static Section, above: &[&'static str]) -> Vec<Place> {
    let mut all = Vec::new();
    for key in section.keys() {
        let mut path = above.to_vec();
        path.push(key.spec.name);
        let shape = key.shape();
        let inner = match &shape {
            ValueShape::Table(inner) | ValueShape::Tables(inner) => places(inner, &path),
            _ => Vec::new(),
        };
        all.push(Place { path, shape });
        all.extend(inner);
    }
    all
}

/// Returns a valid recipe with `value` at `path`. Intermediate sections get their required keys.
pub(crate) fn with(path: &[&'static str], value: Value) -> Table {
    fn put(table: &mut Table, section: &'static Section, path: &[&'static str], value: Value) {
        let [name, rest @ ..] = path else {
            panic!("a path has a key")
        };
        let shape = &section.key(name).unwrap().shape();
        if rest.is_empty() {
            table.insert((*name).to_owned(), value);
            return;
        }
        let inner = table
            .entry((*name).to_owned())
            .or_insert_with(|| right(shape));
        match (shape, inner) {
            (ValueShape::Table(section), Value::Table(inner)) => put(inner, section, rest, value),
            (ValueShape::Tables(section), Value::Array(all)) => {
                put(all[0].as_table_mut().unwrap(), section, rest, value);
            }
            (shape, inner) => panic!("{name} is {shape:?} and has {inner}"),
        }
    }
    let mut recipe = GOOD.parse().unwrap();
    put(&mut recipe, &RECIPE, path, value);
    recipe
}

#[test]
fn parser_and_schema_reject_every_invalid_value() {
    let validator = validator();
    let places = places(&RECIPE, &[]);
    assert!(places.len() > 50, "the whole language is walked through");
    for place in &places {
        let name = place.path.join(".");
        for value in list_wrong_values(&place.shape) {
            let recipe = with(&place.path, value.clone());
            assert!(
                !validator.is_valid(&json(&recipe)),
                "the schema takes {name} = {value}"
            );
            let text = toml::to_string(&recipe).unwrap();
            let errors = load(&text, "wrong.toml").expect_err(&format!("{name} = {value}"));
            let last = place.path.last().unwrap();
            let about = errors.mistakes().iter().find(|mistake| {
                mistake.message.contains(last)
                    && !mistake.label.is_empty()
                    && mistake.help.is_some()
            });
            assert!(
                about.is_some(),
                "{name} = {value}: no mistake names the key and has a hint: {:#?}",
                errors.mistakes()
            );
        }
    }
}

#[test]
fn parser_and_schema_reject_missing_required_keys() {
    let validator = validator();
    for place in places(&RECIPE, &[]) {
        let (ValueShape::Table(section) | ValueShape::Tables(section)) = place.shape else {
            continue;
        };
        for key in section.keys() {
            let name = key.spec.name;
            if !matches!(key.absent, DefaultSpec::Mistake) {
                continue;
            }
            let mut path = place.path.clone();
            path.push(name);
            // Build a section with all of the other required keys.
            let mut table = required(section);
            table.remove(name);
            let value = match place.shape {
                ValueShape::Tables(_) => Value::Array(vec![Value::Table(table)]),
                _ => Value::Table(table),
            };
            let recipe = with(&place.path, value);
            assert!(!validator.is_valid(&json(&recipe)), "without {path:?}");
            let errors = load(&toml::to_string(&recipe).unwrap(), "missing.toml").unwrap_err();
            assert!(
                errors
                    .mistakes()
                    .iter()
                    .any(|mistake| mistake.message.contains(name)),
                "without {path:?}: {errors:?}"
            );
        }
    }
}

#[test]
fn schema_accepts_builtin_recipes_and_rejects_unknown_keys() {
    let validator = validator();
    for recipe in builtin::ALL.iter() {
        let mut table: Table = recipe.text.parse().unwrap();
        let errors: Vec<String> = validator
            .iter_errors(&json(&table))
            .map(|error| format!("{}: {error}", error.instance_path()))
            .collect();
        assert!(errors.is_empty(), "{}: {errors:#?}", recipe.name);
        table["image"]
            .as_table_mut()
            .unwrap()
            .insert("colour".to_owned(), "red".into());
        assert!(!validator.is_valid(&json(&table)), "{}", recipe.name);
    }
}
