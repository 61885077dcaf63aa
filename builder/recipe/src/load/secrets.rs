//! Reads `[[secret]]`.

use crate::checker::{KeyDeclaration, Located, Reported, Table, error_at};
use crate::error::closest_match;
use crate::keys::words::SecretWord;
use crate::keys::{FILE, NODE, file, node, secret as keys};
use crate::resolved::{KeyKind, Secret, SecretKind, SecretSource};
use crate::values::{SecretName, UserFilePath};

pub(super) fn read(tables: &[Table<'_>]) -> Result<Vec<Secret>, Reported> {
    let mut seen: Vec<Located<SecretName>> = Vec::new();
    let mut secrets = Vec::new();
    for table in tables {
        let name = table.get(&keys::NAME);
        if let Ok(name) = &name {
            if let Some(first) = seen.iter().find(|it| it.value.matches(name.value.as_str())) {
                table.report_duplicate(
                    format!("`secret.name`: {} is used by two secrets", name.value),
                    name.span.clone(),
                    first.span.clone(),
                    "use a different name for each secret; '-' and '_' count as the same",
                );
            }
            seen.push(name.clone());
        }
        secrets.push(read_secret(table, name));
    }
    secrets.into_iter().collect()
}

fn read_secret(
    table: &Table<'_>,
    name: Result<Located<SecretName>, Reported>,
) -> Result<Secret, Reported> {
    let per_node = table.get(&keys::PER_NODE);
    let kind = read_kind(table);
    let generation = table.get(&keys::GENERATION);
    let (path, per_node) = (table.get_optional(&keys::SOURCE)?, per_node?.value);
    let source = match path {
        Some(path) => read_file(table, path, per_node)?,
        None => SecretSource::Derived {
            kind: kind?,
            generation: generation?.value,
        },
    };
    Ok(Secret {
        name: name?.value,
        per_node,
        source,
    })
}

fn read_kind(table: &Table<'_>) -> Result<SecretKind, Reported> {
    let (word, length) = (table.get(&keys::KIND), table.get(&keys::LENGTH));
    let (word, length) = (word?, length?);
    let key = match word.value {
        SecretWord::Password => {
            return Ok(SecretKind::Password {
                length: length.value,
            });
        }
        SecretWord::Bytes => {
            return Ok(SecretKind::Bytes {
                length: length.value,
            });
        }
        SecretWord::P256 => SecretKind::Key(KeyKind::P256),
        SecretWord::Rsa2048 => SecretKind::Key(KeyKind::Rsa2048),
        SecretWord::Rsa4096 => SecretKind::Key(KeyKind::Rsa4096),
        SecretWord::Ed25519 => SecretKind::Key(KeyKind::Ed25519),
        SecretWord::Wireguard => SecretKind::Wireguard,
    };
    if length.written {
        return Err(table.checker().report(
            error_at(length.span, "`secret.length` cannot be set for a key pair")
                .label("has no effect")
                .also(word.span, "determines the size")
                .help("remove it"),
        ));
    }
    Ok(key)
}

fn read_file(
    table: &Table<'_>,
    path: Located<UserFilePath>,
    per_node: bool,
) -> Result<SecretSource, Reported> {
    let for_derived: [&'static dyn KeyDeclaration; 3] =
        [&keys::KIND, &keys::LENGTH, &keys::GENERATION];
    for key in for_derived {
        if let Some(span) = table.span_of(key) {
            let message = format!("`{}` cannot be combined with `source`", table.key_path(key));
            table.checker().report(
                error_at(span, message)
                    .label("only for derived secrets")
                    .also(path.span.clone(), "the file with the value")
                    .help("remove one of the two"),
            );
        }
    }
    let (why, help) = match (per_node, path.value.as_str().contains("{name}")) {
        (true, false) => (
            "with `per_node`, each node needs its own file",
            "put {name} into the path, as in \"secrets/{name}.age\"",
        ),
        (false, true) => ("{name} needs `per_node`", "add `per_node = true`"),
        _ => return Ok(SecretSource::File { path: path.value }),
    };
    let message = format!("`secret.source`: {why}");
    Err(table
        .checker()
        .report(error_at(path.span, message).help(help)))
}

/// Checks that the secrets that files name exist.
pub(super) fn check_files(root: &Table<'_>, secrets: &[Secret]) -> Result<(), Reported> {
    let mut files = root.sections(&FILE)?;
    for table in root.sections(&NODE)? {
        files.extend(table.sections(&node::FILE)?);
    }
    let mut result = Ok(());
    for table in &files {
        if let Some(name) = table.get_optional(&file::SECRET)? {
            result = result.and(find(table, &file::SECRET, &name, secrets).map(drop));
        }
    }
    result
}

/// Returns the secret that `name`, the value of `key`, refers to.
pub(super) fn find<'s>(
    table: &Table<'_>,
    key: &'static dyn KeyDeclaration,
    name: &Located<SecretName>,
    secrets: &'s [Secret],
) -> Result<&'s Secret, Reported> {
    let wanted = name.value.as_str();
    let found = secrets.iter().find(|secret| secret.name.matches(wanted));
    found.ok_or_else(|| {
        let help = match closest_match(wanted, secrets.iter().map(|secret| secret.name.as_str())) {
            Some(near) => format!("did you mean \"{near}\"?"),
            None => format!("add [[secret]] with `name = \"{wanted}\"`"),
        };
        let message = format!("`{}`: there is no secret {wanted}", table.key_path(key));
        let wrong = error_at(name.span.clone(), message).label("not defined");
        table.checker().report(wrong.help(help))
    })
}
