//! Reads `[[program]]`.

use super::declaration::{ArtifactDeclaration, PlaceSpan};
use super::files::check_destination;
use crate::checker::{KeyDeclaration, Located, LocatedPair, Reported, Table, error_at};
use crate::keys::artifact::NAME;
use crate::keys::program as keys;
use crate::resolved::{ArtifactPlace, ArtifactSource, GoProgram};
use crate::values::{ArtifactName, CommandPath, GoSource, binary_name};
use imgbuild_base::Arch;
use std::collections::BTreeMap;
use std::fmt::Display;

pub(super) fn read(table: &Table<'_>, _: Arch) -> Result<ArtifactDeclaration, Reported> {
    let go = table.get(&keys::GO);
    let commands = table.get(&keys::COMMANDS);
    let tags = table.get_list(&keys::TAGS);
    let set = table.get_optional(&keys::SET);
    let replace = table.get_optional(&keys::REPLACE);
    let toolchain = table.get_optional(&keys::TOOLCHAIN);
    let bin_dir = table.get(&keys::BIN_DIR);

    let (go, commands, replace, toolchain, bin_dir) =
        (go?, commands?, replace?, toolchain?, bin_dir?);
    if let (GoSource::Local(_), Some(replace)) = (&go.value, &replace) {
        let message = "`program.replace` applies only to published modules";
        return Err(table.checker().report(
            error_at(replace.span.clone(), message)
                .label("has no effect")
                .also(go.span, "a directory")
                .help("write `replace` directives in the program's go.mod"),
        ));
    }
    let mut places = vec![PlaceSpan::new(ArtifactPlace::Source, table, &keys::GO, &go)];
    if let Some(found) = &toolchain {
        places.push(PlaceSpan::new(
            ArtifactPlace::Toolchain,
            table,
            &keys::TOOLCHAIN,
            found,
        ));
    }

    let binaries = resolve_binaries(table, &go, &commands)?;
    for (name, command) in &binaries {
        let (key, written): (&'static dyn KeyDeclaration, _) = if commands.written {
            (&keys::COMMANDS, command.with_value(()))
        } else {
            (&keys::GO, go.with_value(()))
        };
        places.push(PlaceSpan::new(
            ArtifactPlace::Command(name.clone()),
            table,
            key,
            &written,
        ));
        let (key, written): (&'static dyn KeyDeclaration, _) = if bin_dir.written {
            (&keys::BIN_DIR, bin_dir.with_value(()))
        } else {
            (key, written)
        };
        let path = bin_dir.value.tree_path().join(name);
        let path = path.map_err(|why| table.report_error(&why.to_string()))?;
        check_destination(table, key, &path, &written.span)?;
        places.push(PlaceSpan::new(
            ArtifactPlace::Path(path),
            table,
            key,
            &written,
        ));
    }

    let mut tags: Vec<String> = tags?.iter().map(|tag| tag.value.to_string()).collect();
    tags.sort();
    tags.dedup();
    let first_binary = binaries.keys().next().map(String::as_str);
    let default_name = go.value.binary_name().or(first_binary).unwrap_or_default();
    Ok(ArtifactDeclaration {
        default_name: ArtifactName::derive_from(default_name),
        source: ArtifactSource::Program(GoProgram {
            commands: binaries
                .into_iter()
                .map(|(name, dir)| (name, dir.value))
                .collect(),
            go: go.value,
            tags,
            set: collect_entries(
                table,
                &keys::SET,
                set?,
                ArtifactPlace::Variable,
                &mut places,
            ),
            replace: collect_entries(
                table,
                &keys::REPLACE,
                replace,
                ArtifactPlace::Replacement,
                &mut places,
            ),
            toolchain: toolchain.map(|found| found.value.to_string()),
            bin_dir: bin_dir.value.into_tree_path(),
        }),
        places,
    })
}

/// Returns the directory of each binary.
fn resolve_binaries(
    table: &Table<'_>,
    go: &Located<GoSource>,
    commands: &Located<Vec<Located<CommandPath>>>,
) -> Result<BTreeMap<String, Located<String>>, Reported> {
    if commands.value.is_empty() {
        return Err(table.checker().report(
            error_at(commands.span.clone(), "`program.commands` is empty")
                .label("nothing would be compiled")
                .help(
                    "list directories of main packages, or remove it to compile the top directory",
                ),
        ));
    }
    let mut binaries = BTreeMap::<String, Located<String>>::new();
    for command in &commands.value {
        let dir = command.value.normalized();
        let name = match dir {
            "." => top_binary(table, go)?,
            _ => binary_name(dir).to_owned(),
        };
        if let Some(first) = binaries.get(&name) {
            return Err(table.report_duplicate(
                format!("`program.commands`: two binaries would be named {name}"),
                command.span.clone(),
                first.span.clone(),
                "remove one, or move it to a separate [[program]] with a different `bin_dir`",
            ));
        }
        binaries.insert(name, command.with_value(dir.to_owned()));
    }
    Ok(binaries)
}

/// Returns the name of the binary for the command `.`.
fn top_binary(table: &Table<'_>, go: &Located<GoSource>) -> Result<String, Reported> {
    match (table.get_optional(&NAME)?, go.value.binary_name()) {
        (Some(name), _) => Ok(name.value.to_string()),
        (None, Some(name)) => Ok(name.to_owned()),
        (None, None) => Err(table.checker().report(
            error_at(go.span.clone(), "`program.name` is missing")
                .label("cannot be the name of the binary")
                .help("add `name = \"NAME\"` to this section"),
        )),
    }
}

/// Returns a map's entries, and adds the location of each name to `places`.
fn collect_entries<N: Display, V: Display>(
    table: &Table<'_>,
    key: &'static dyn KeyDeclaration,
    map: Option<Located<Vec<LocatedPair<N, V>>>>,
    place: fn(String) -> ArtifactPlace,
    places: &mut Vec<PlaceSpan>,
) -> BTreeMap<String, String> {
    let mut entries = BTreeMap::new();
    for (name, value) in map.into_iter().flat_map(|map| map.value) {
        places.push(PlaceSpan::new(
            place(name.value.to_string()),
            table,
            key,
            &name,
        ));
        entries.insert(name.value.to_string(), value.value.to_string());
    }
    entries
}
