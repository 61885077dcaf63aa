//! Reads all of etcd's users and roles.

use super::client::EtcdClient;
use super::endpoint::Endpoint;
use super::error::ApiError;
use super::proto;
use imgbuild_recipe::resolved::Permission;
use imgbuild_recipe::values::KeyPattern;
use std::collections::BTreeMap;
use std::fmt;

/// Begins the names of the roles that imgbuild keeps for itself.
const OWN_ROLES: &str = "imgbuild";

#[derive(Clone, Debug, Default)]
pub(crate) struct AuthState {
    /// With their roles.
    pub(crate) users: BTreeMap<String, Vec<String>>,
    pub(crate) roles: BTreeMap<String, Vec<Grant>>,
}

/// A role's permission for the keys from `first` to before `end`, or for `first` alone if `end` is empty.
#[derive(Clone, Debug)]
pub(crate) struct Grant {
    pub(crate) permission: Permission,
    pub(crate) first: Vec<u8>,
    pub(crate) end: Vec<u8>,
}

impl Grant {
    /// Returns `None` if a recipe cannot name these keys.
    pub(crate) fn to_pattern(&self) -> Option<KeyPattern> {
        let text = match (&self.first[..], &self.end[..]) {
            ([] | [0], [0]) => "*".to_owned(),
            ([.., b'*'], []) => return None,
            (key, []) => str::from_utf8(key).ok()?.to_owned(),
            ([start @ .., last], [end_start @ .., end])
                if start == end_start && last.checked_add(1) == Some(*end) =>
            {
                format!("{}*", str::from_utf8(&self.first).ok()?)
            }
            _ => return None,
        };
        text.parse().ok()
    }
}

impl fmt::Display for Grant {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self.permission {
            Permission::Read => "read",
            Permission::Write => "write",
            Permission::ReadWrite => "read and write",
        })?;
        let (first, end) = (self.first.escape_ascii(), self.end.escape_ascii());
        match self.to_pattern() {
            Some(pattern) => write!(f, " {pattern}"),
            None if self.end.is_empty() => write!(f, " \"{first}\""),
            None => write!(f, " from \"{first}\" to \"{end}\""),
        }
    }
}

impl From<proto::RangePermission> for Grant {
    fn from(granted: proto::RangePermission) -> Self {
        Self {
            permission: match granted.perm_type {
                proto::PERMISSION_READ => Permission::Read,
                proto::PERMISSION_WRITE => Permission::Write,
                _ => Permission::ReadWrite,
            },
            first: granted.key,
            end: granted.range_end,
        }
    }
}

impl EtcdClient {
    /// Asks by a login without a name. `Auth/AuthStatus` goes through the log, and crashes every member with etcd 3.4.
    pub fn is_auth_enabled(&self, at: &Endpoint) -> Result<bool, ApiError> {
        match self.call_method::<()>(at, "Auth/Authenticate", ()) {
            Err(error) if error.is_auth_disabled() => Ok(false),
            Err(error) if !error.is_failed_login() => Err(error),
            _ => Ok(true),
        }
    }

    /// Leaves out imgbuild's own roles.
    pub(crate) fn read_auth_state(&self, at: &Endpoint) -> Result<AuthState, ApiError> {
        let request = |name: &str| proto::RoleRequest {
            name: name.to_owned(),
        };
        let list = |method, name: &str| {
            let answer: proto::NamesResponse = self.call_method(at, method, request(name))?;
            Ok::<_, ApiError>(answer.names)
        };
        let is_foreign = |role: &String| {
            let rest = role.strip_prefix(OWN_ROLES);
            !rest.is_some_and(|rest| rest.starts_with([':', '/']))
        };
        let mut state = AuthState::default();
        for user in list("Auth/UserList", "")? {
            let roles = list("Auth/UserGet", &user)?.into_iter().filter(is_foreign);
            state.users.insert(user, roles.collect());
        }
        for role in list("Auth/RoleList", "")?.into_iter().filter(is_foreign) {
            let proto::RangePermissions { perm } =
                self.call_method(at, "Auth/RoleGet", request(&role))?;
            let grants = perm.into_iter().map(Grant::from);
            state.roles.insert(role, grants.collect());
        }
        Ok(state)
    }
}
