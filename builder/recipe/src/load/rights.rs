//! Reads `[[etcd.role]]` and `[[etcd.user]]`.

use super::{secrets, subjects};
use crate::checker::{KeyDeclaration, Located, Reported, Table, error_at};
use crate::error::{closest_match, format_alternatives};
use crate::keys::etcd::{self as keys, role, user};
use crate::resolved::{
    EtcdAccess, EtcdUser, MAX_PASSWORD, Node, Permission, ROOT, Role, Secret, SecretKind,
};
use crate::values::{RoleName, SecretName, SubjectName};
use std::collections::BTreeMap;

/// Reads etcd's roles and users. Returns `None` if there are no users, since authentication is then
/// disabled.
pub(super) fn read(
    table: &Table<'_>,
    secrets: Result<&[Secret], Reported>,
) -> Result<Option<EtcdAccess>, Reported> {
    let roles = table
        .sections(&keys::ROLE)
        .and_then(|tables| read_roles(&tables));
    let users = table.sections(&keys::USER)?;
    let users = read_users(&users, roles.as_ref().ok().map(Vec::as_slice), secrets);
    let (roles, users) = (roles?, users?);
    Ok((!users.is_empty()).then_some(EtcdAccess { roles, users }))
}

fn read_roles(tables: &[Table<'_>]) -> Result<Vec<Role>, Reported> {
    let mut names = SectionNames::new(
        &role::NAME,
        "is a built-in role with full access",
        "remove this section, and assign the role to a user: `roles = [\"root\"]`",
    );
    let mut roles = Vec::new();
    for table in tables {
        let name = table.get(&role::NAME);
        if let Ok(name) = &name {
            names.add(table, name.with_value(name.value.to_string()));
        }
        roles.push(read_role(table, name));
    }
    roles.into_iter().collect()
}

fn read_role(
    table: &Table<'_>,
    name: Result<Located<RoleName>, Reported>,
) -> Result<Role, Reported> {
    let lists = [
        (&role::READ, Permission::Read),
        (&role::WRITE, Permission::Write),
        (&role::READ_WRITE, Permission::ReadWrite),
    ]
    .map(|(key, permission)| (table.get_list(key), permission));
    let name = name?.value;
    let mut keys = BTreeMap::new();
    for (list, permission) in lists {
        for found in list? {
            let known = keys.entry(found.value).or_insert(permission);
            *known = known.union(permission);
        }
    }
    if keys.is_empty() {
        return Err(table.checker().report(
            error_at(
                table.span(),
                format!("`etcd.role`: the role {name} has no permissions"),
            )
            .label("no keys")
            .help("add, for example, `read_write = [\"/app/*\"]`"),
        ));
    }
    Ok(Role { name, keys })
}

/// Reads the users and checks their roles against `roles`, if available.
fn read_users(
    tables: &[Table<'_>],
    roles: Option<&[Role]>,
    secrets: Result<&[Secret], Reported>,
) -> Result<Vec<EtcdUser>, Reported> {
    let mut names = SectionNames::new(
        &user::NAME,
        "is the administrator, with full access",
        "remove this section: its certificate is client.crt in the admin bundle",
    );
    let mut users = Vec::new();
    for table in tables {
        let name = table.get(&user::NAME);
        if let Ok(name) = &name {
            names.add(table, name.with_value(name.value.as_str().to_owned()));
        }
        let has = table.get_list(&user::ROLES);
        if let (Ok(has), Some(roles)) = (&has, roles) {
            has.iter().for_each(|role| check_role(table, role, roles));
        }
        let password = read_password(table, name.as_ref().ok(), secrets);
        users.push(name.and_then(|name| {
            let mut roles: Vec<RoleName> = has?.into_iter().map(|role| role.value).collect();
            roles.sort_unstable();
            roles.dedup();
            Ok(EtcdUser {
                name: name.value,
                roles,
                password: password?,
                node: None,
            })
        }));
    }
    users.into_iter().collect()
}

fn read_password(
    table: &Table<'_>,
    user: Option<&Located<SubjectName>>,
    secrets: Result<&[Secret], Reported>,
) -> Result<Option<SecretName>, Reported> {
    let section = table.section(&user::PASSWORD)?;
    if !section.is_present() {
        return Ok(None);
    }
    let name = section.get(&user::PASSWORD_SECRET)?;
    let secret = secrets::find(&section, &user::PASSWORD_SECRET, &name, secrets?)?;
    let refuse = |span, why: String, help: &str| {
        let wrong = error_at(span, format!("`etcd.user.password`: {why}"));
        Err(table.checker().report(wrong.help(help)))
    };
    match secret.kind() {
        None
        | Some(SecretKind::Password {
            length: ..=MAX_PASSWORD,
        }) => {}
        Some(_) => {
            let why = format!(
                "{} is not a password of up to {MAX_PASSWORD} characters",
                name.value
            );
            return refuse(
                name.span,
                why,
                "use a [[secret]] without `kind` and `length`",
            );
        }
    }
    match user {
        Some(user) if user.value.as_str().contains(':') => refuse(
            user.span.clone(),
            "the name of a user with a password cannot contain ':'".to_owned(),
            "rename the user: etcdctl treats the rest of the name as the password",
        ),
        Some(user) if secret.per_node && !user.value.is_per_node() => refuse(
            name.span,
            format!(
                "{} differs between nodes, but the user has one password",
                name.value
            ),
            "remove `per_node` from the secret, or put {name} into the user's name",
        ),
        _ => Ok(Some(secret.name.clone())),
    }
}

/// Replaces each user with a placeholder in its name by one user for each node. `table` is
/// `[etcd]`.
pub(super) fn expand_per_node_users(
    table: &Table<'_>,
    rights: &mut EtcdAccess,
    nodes: &[Node],
) -> Result<(), Reported> {
    let written = std::mem::take(&mut rights.users);
    for (table, one) in table.sections(&keys::USER)?.iter().zip(&written) {
        if !one.name.is_per_node() {
            rights.users.push(one.clone());
            continue;
        }
        for node in nodes {
            let name = subjects::for_node(table, &user::NAME, &one.name, node)?;
            let mut others = written.iter().chain(&rights.users);
            if name.as_str() == ROOT || others.any(|other| other.name == name) {
                let span = table.span_of(&user::NAME).unwrap_or_else(|| table.span());
                return Err(table.checker().report(
                    error_at(span, format!("`etcd.user.name`: {name} is defined twice"))
                        .label(format!("{name} for the node {}", node.name))
                        .help("rename one of the users"),
                ));
            }
            rights.users.push(EtcdUser {
                name,
                node: Some(node.name.clone()),
                ..one.clone()
            });
        }
    }
    Ok(())
}

fn check_role(table: &Table<'_>, role: &Located<RoleName>, roles: &[Role]) {
    let known = || roles.iter().map(|known| known.name.as_str()).chain([ROOT]);
    let name = role.value.as_str();
    if known().any(|known| known == name) {
        return;
    }
    let help = match closest_match(name, known()) {
        Some(near) => format!("did you mean \"{near}\"?"),
        None => format!(
            "add [[etcd.role]] with `name = \"{name}\"`, or use {}",
            format_alternatives(known())
        ),
    };
    let message = format!(
        "`{}`: there is no role {name}",
        table.key_path(&user::ROLES)
    );
    let wrong = error_at(role.span.clone(), message).label("not defined");
    table.checker().report(wrong.help(help));
}

/// Tracks the names of roles or users. etcd reserves `root`.
struct SectionNames {
    key: &'static dyn KeyDeclaration,
    root: &'static str,
    instead: &'static str,
    seen: Vec<Located<String>>,
}

impl SectionNames {
    const fn new(
        key: &'static dyn KeyDeclaration,
        root: &'static str,
        instead: &'static str,
    ) -> Self {
        Self {
            key,
            root,
            instead,
            seen: Vec::new(),
        }
    }

    /// Records a name, reporting it if it is reserved or a duplicate.
    fn add(&mut self, table: &Table<'_>, name: Located<String>) {
        let complain = |why: &str| {
            let message = format!("`{}`: {} {why}", table.key_path(self.key), name.value);
            error_at(name.span.clone(), message)
        };
        let first = self.seen.iter().find(|first| first.value == name.value);
        if name.value == ROOT {
            let wrong = complain(self.root).label("taken").help(self.instead);
            table.checker().report(wrong);
        } else if let Some(first) = first {
            let wrong = complain("is defined twice").label("again");
            let wrong = wrong.also(first.span.clone(), "first here");
            table.checker().report(wrong.help("merge both sections"));
        }
        self.seen.push(name);
    }
}
