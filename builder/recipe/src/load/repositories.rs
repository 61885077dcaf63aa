//! Reads `[[repository]]`: third-party apt repositories.

use crate::checker::{Located, Reported, Table, error_at};
use crate::keys::repository as keys;
use crate::resolved::Repository;
use crate::values::RepositoryName;

pub(super) fn read(tables: &[Table<'_>]) -> Result<Vec<Repository>, Reported> {
    let mut names = Vec::new();
    let all: Vec<_> = tables
        .iter()
        .map(|table| read_repository(table, &mut names))
        .collect();
    all.into_iter().collect()
}

fn read_repository(
    table: &Table<'_>,
    names: &mut Vec<Located<RepositoryName>>,
) -> Result<Repository, Reported> {
    let name = table.get(&keys::NAME);
    let name = name.and_then(|name| check_name(table, name, names));
    let url = table.get(&keys::URL);
    let suite = table.get(&keys::SUITE);
    let components = table.get_list(&keys::COMPONENTS);
    let signed_by = match table.span_of(&keys::SIGNED_BY) {
        None if !table.is_misspelt(&keys::SIGNED_BY) => Err(report_missing_key(table)),
        _ => table.get(&keys::SIGNED_BY),
    };
    let (suite, components) = (suite?, components?);
    let is_flat = suite.value.is_flat();
    if let (true, Some(at)) = (is_flat, table.span_of(&keys::COMPONENTS)) {
        let message = format!(
            "`{}`: a repository without suites has no components",
            table.key_path(&keys::COMPONENTS)
        );
        return Err(table.checker().report(
            error_at(at, message)
                .label("has no effect")
                .also(suite.span, "a directory, not a suite")
                .help("remove it, or write the suite without `/`"),
        ));
    }
    let components = components.into_iter().map(|found| found.value);
    Ok(Repository {
        name: name?,
        url: url?.value,
        suite: suite.value,
        components: components.filter(|_| !is_flat).collect(),
        signed_by: signed_by?.value.0,
    })
}

/// Reports a missing signing key. Without one, a man in the middle could choose what is installed.
fn report_missing_key(table: &Table<'_>) -> Reported {
    let path = table.key_path(&keys::SIGNED_BY);
    let message = format!("`{path}` is missing: anything from that server would be installed");
    table.checker().report(
        error_at(table.span(), message)
            .label("needs a signing key")
            .help(
                "save the key from the repository's setup instructions next to the recipe, and add \
                 `signed_by = \"FILE\"`",
            ),
    )
}

fn check_name(
    table: &Table<'_>,
    name: Located<RepositoryName>,
    names: &mut Vec<Located<RepositoryName>>,
) -> Result<RepositoryName, Reported> {
    if let Some(first) = names.iter().find(|first| first.value == name.value) {
        let path = table.key_path(&keys::NAME);
        let message = format!("`{path}`: there are two repositories named {}", name.value);
        return Err(table.checker().report(
            error_at(name.span, message)
                .label("again")
                .also(first.span.clone(), "first here")
                .help("use a different name for each"),
        ));
    }
    names.push(name.clone());
    Ok(name.value)
}

/// Checks that a package's repository is defined in the recipe.
pub(super) fn check_known(
    table: &Table<'_>,
    key: &'static dyn crate::checker::KeyDeclaration,
    found: &Located<RepositoryName>,
    repositories: &[Repository],
) -> Result<(), Reported> {
    if repositories.iter().any(|one| one.name == found.value) {
        return Ok(());
    }
    let path = table.key_path(key);
    let message = format!("`{path}`: there is no [[repository]] {}", found.value);
    let names: Vec<&str> = repositories.iter().map(|one| one.name.as_str()).collect();
    let help = if names.is_empty() {
        format!(
            "add a [[repository]] section with `name = \"{}\"`",
            found.value
        )
    } else {
        format!("the recipe has {}", names.join(", "))
    };
    Err(table.checker().report(
        error_at(found.span.clone(), message)
            .label("unknown repository")
            .help(help),
    ))
}
