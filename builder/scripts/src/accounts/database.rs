//! Parsing and editing of passwd, group, shadow and gshadow.

use imgbuild_base::AccountIds;
use std::fmt::Write as _;

/// A malformed line in an account file.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("/etc/{file} line {line} is {text:?}: expected {fields} fields separated by ':'")]
pub(crate) struct AccountsError {
    file: &'static str,
    line: usize,
    text: String,
    fields: usize,
}

/// A passwd(5) entry.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct PasswdEntry {
    pub(crate) name: String,
    pub(crate) uid: u32,
    pub(crate) gid: u32,
    pub(crate) gecos: String,
    pub(crate) home: String,
    pub(crate) shell: String,
}

/// A group(5) entry.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct GroupEntry {
    pub(crate) name: String,
    pub(crate) gid: u32,
    pub(crate) members: Vec<String>,
}

/// Password aging and account expiry fields from shadow(5), in days.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Aging {
    pub(crate) minimum: Option<u32>,
    pub(crate) maximum: Option<u32>,
    pub(crate) warning: Option<u32>,
    pub(crate) inactive: Option<u32>,
    /// Days since 1970-01-01.
    pub(crate) expires: Option<u32>,
}

impl Aging {
    /// Returns Debian's login.defs(5) defaults for non-system accounts.
    pub(crate) fn login_defs() -> Self {
        Self {
            minimum: Some(0),
            maximum: Some(99_999),
            warning: Some(7),
            ..Self::default()
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct ShadowEntry {
    pub(crate) name: String,
    /// The password hash, or a placeholder that matches no password.
    pub(crate) hash: String,
    /// Days since 1970-01-01.
    pub(crate) changed: Option<u32>,
    pub(crate) aging: Aging,
}

/// A gshadow(5) entry.
#[derive(Clone, Debug, PartialEq, Eq)]
struct GroupPassword {
    name: String,
    hash: String,
    administrators: String,
    members: Vec<String>,
}

/// The entries of all four account files, in file order.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Accounts {
    users: Vec<PasswdEntry>,
    groups: Vec<GroupEntry>,
    /// `None` if the file does not exist because pwconv(8) has not been run.
    passwords: Option<Vec<ShadowEntry>>,
    group_passwords: Option<Vec<GroupPassword>>,
    /// Numbers that are reserved for these names, whether or not the accounts exist.
    pub(crate) pinned: AccountIds,
}

impl Accounts {
    /// Parses the account files. `shadow` and `gshadow` are optional.
    pub(crate) fn parse(
        passwd: &str,
        group: &str,
        shadow: Option<&str>,
        gshadow: Option<&str>,
    ) -> Result<Self, AccountsError> {
        Ok(Self {
            pinned: AccountIds::default(),
            users: parse_entries("passwd", passwd, 7, |fields| {
                Some(PasswdEntry {
                    name: fields[0].to_owned(),
                    uid: fields[2].parse().ok()?,
                    gid: fields[3].parse().ok()?,
                    gecos: fields[4].to_owned(),
                    home: fields[5].to_owned(),
                    shell: fields[6].to_owned(),
                })
            })?,
            groups: parse_entries("group", group, 4, |fields| {
                Some(GroupEntry {
                    name: fields[0].to_owned(),
                    gid: fields[2].parse().ok()?,
                    members: split_names(fields[3]),
                })
            })?,
            passwords: shadow
                .map(|text| {
                    parse_entries("shadow", text, 9, |fields| Some(parse_shadow_entry(fields)))
                })
                .transpose()?,
            group_passwords: gshadow
                .map(|text| {
                    parse_entries("gshadow", text, 4, |fields| {
                        Some(GroupPassword {
                            name: fields[0].to_owned(),
                            hash: fields[1].to_owned(),
                            administrators: fields[2].to_owned(),
                            members: split_names(fields[3]),
                        })
                    })
                })
                .transpose()?,
        })
    }

    pub(crate) fn render_passwd(&self) -> String {
        let mut text = String::new();
        let hash = if self.passwords.is_some() { "x" } else { "*" };
        for user in &self.users {
            let PasswdEntry {
                name,
                uid,
                gid,
                gecos,
                home,
                shell,
            } = user;
            let _ = writeln!(text, "{name}:{hash}:{uid}:{gid}:{gecos}:{home}:{shell}");
        }
        text
    }

    pub(crate) fn render_group(&self) -> String {
        let mut text = String::new();
        let hash = if self.group_passwords.is_some() {
            "x"
        } else {
            "*"
        };
        for GroupEntry { name, gid, members } in &self.groups {
            let _ = writeln!(text, "{name}:{hash}:{gid}:{}", members.join(","));
        }
        text
    }

    /// Renders the shadow(5) file, if there is one.
    pub(crate) fn render_shadow(&self) -> Option<String> {
        let mut text = String::new();
        for password in self.passwords.as_ref()? {
            let ShadowEntry {
                name,
                hash,
                changed,
                aging,
            } = password;
            let number = |value: Option<u32>| value.map_or(String::new(), |n| n.to_string());
            let _ = writeln!(
                text,
                "{name}:{hash}:{}:{}:{}:{}:{}:{}:",
                number(*changed),
                number(aging.minimum),
                number(aging.maximum),
                number(aging.warning),
                number(aging.inactive),
                number(aging.expires)
            );
        }
        Some(text)
    }

    /// Renders the gshadow(5) file, if there is one.
    pub(crate) fn render_gshadow(&self) -> Option<String> {
        let mut text = String::new();
        for group in self.group_passwords.as_ref()? {
            let GroupPassword {
                name,
                hash,
                administrators,
                members,
            } = group;
            let _ = writeln!(text, "{name}:{hash}:{administrators}:{}", members.join(","));
        }
        Some(text)
    }

    /// Creates any missing shadow files, like `shadowconfig on` from the passwd package. No account
    /// gets a usable password.
    pub(crate) fn enable_shadow(&mut self, today: u32) {
        if self.passwords.is_none() {
            let passwords = self.users.iter().map(|user| ShadowEntry {
                name: user.name.clone(),
                hash: "*".to_owned(),
                changed: Some(today),
                aging: Aging::login_defs(),
            });
            self.passwords = Some(passwords.collect());
        }
        if self.group_passwords.is_none() {
            let passwords = self.groups.iter().map(|group| GroupPassword {
                name: group.name.clone(),
                hash: "*".to_owned(),
                administrators: String::new(),
                members: group.members.clone(),
            });
            self.group_passwords = Some(passwords.collect());
        }
    }

    pub(crate) fn users(&self) -> &[PasswdEntry] {
        &self.users
    }

    pub(crate) fn groups(&self) -> &[GroupEntry] {
        &self.groups
    }

    pub(crate) fn user(&self, name: &str) -> Option<&PasswdEntry> {
        self.users.iter().find(|user| user.name == name)
    }

    pub(crate) fn user_mut(&mut self, name: &str) -> Option<&mut PasswdEntry> {
        self.users.iter_mut().find(|user| user.name == name)
    }

    pub(crate) fn user_by_id(&self, uid: u32) -> Option<&PasswdEntry> {
        self.users.iter().find(|user| user.uid == uid)
    }

    pub(crate) fn named_group(&self, name: &str) -> Option<&GroupEntry> {
        self.groups.iter().find(|group| group.name == name)
    }

    pub(crate) fn group_by_id(&self, gid: u32) -> Option<&GroupEntry> {
        self.groups.iter().find(|group| group.gid == gid)
    }

    pub(crate) fn password_mut(&mut self, name: &str) -> Option<&mut ShadowEntry> {
        let passwords = self.passwords.as_mut()?;
        passwords.iter_mut().find(|password| password.name == name)
    }

    /// Adds a new user, along with its shadow entry if shadow passwords are enabled.
    pub(crate) fn add_user(&mut self, user: PasswdEntry, password: ShadowEntry) {
        if let Some(passwords) = &mut self.passwords {
            passwords.push(password);
        }
        self.users.push(user);
    }

    /// Adds a new group with `hash` in its password field.
    pub(crate) fn add_group(&mut self, name: &str, gid: u32, hash: &str) {
        if let Some(passwords) = &mut self.group_passwords {
            passwords.push(GroupPassword {
                name: name.to_owned(),
                hash: hash.to_owned(),
                administrators: String::new(),
                members: Vec::new(),
            });
        }
        self.groups.push(GroupEntry {
            name: name.to_owned(),
            gid,
            members: Vec::new(),
        });
    }

    /// Adds a user to a group. Returns `true` if the membership is new.
    pub(crate) fn add_to_group(&mut self, user: &str, group: &str) -> bool {
        let Some(found) = self.groups.iter_mut().find(|found| found.name == group) else {
            return false;
        };
        if found.members.iter().any(|member| member == user) {
            return false;
        }
        found.members.push(user.to_owned());
        let shadowed = self.group_passwords.iter_mut().flatten();
        for password in shadowed.filter(|password| password.name == group) {
            password.members.push(user.to_owned());
        }
        true
    }

    /// Removes a user from a group. Returns `true` if the user was a member.
    pub(crate) fn remove_from_group(&mut self, user: &str, group: &str) -> bool {
        let mut left = false;
        for found in self.groups.iter_mut().filter(|found| found.name == group) {
            let before = found.members.len();
            found.members.retain(|member| member != user);
            left |= found.members.len() != before;
        }
        let shadowed = self.group_passwords.iter_mut().flatten();
        for password in shadowed.filter(|password| password.name == group) {
            password.members.retain(|member| member != user);
        }
        left
    }

    /// Removes a user along with its password and group memberships. Returns `true` if the user
    /// existed.
    pub(crate) fn remove_user(&mut self, name: &str) -> bool {
        let before = self.users.len();
        self.users.retain(|user| user.name != name);
        if let Some(passwords) = &mut self.passwords {
            passwords.retain(|password| password.name != name);
        }
        let groups: Vec<String> = self.groups.iter().map(|group| group.name.clone()).collect();
        for group in groups {
            self.remove_from_group(name, &group);
        }
        self.users.len() != before
    }

    /// Removes a group. Returns `true` if it existed.
    pub(crate) fn remove_group(&mut self, name: &str) -> bool {
        let before = self.groups.len();
        self.groups.retain(|group| group.name != name);
        if let Some(passwords) = &mut self.group_passwords {
            passwords.retain(|group| group.name != name);
        }
        self.groups.len() != before
    }
}

fn parse_shadow_entry(fields: &[&str]) -> ShadowEntry {
    let number = |at: usize| fields[at].parse().ok();
    ShadowEntry {
        name: fields[0].to_owned(),
        hash: fields[1].to_owned(),
        changed: number(2),
        aging: Aging {
            minimum: number(3),
            maximum: number(4),
            warning: number(5),
            inactive: number(6),
            expires: number(7),
        },
    }
}

fn split_names(field: &str) -> Vec<String> {
    field
        .split(',')
        .filter(|name| !name.is_empty())
        .map(str::to_owned)
        .collect()
}

fn parse_entries<T>(
    file: &'static str,
    text: &str,
    fields: usize,
    read: impl Fn(&[&str]) -> Option<T>,
) -> Result<Vec<T>, AccountsError> {
    text.lines()
        .zip(1..)
        .filter(|(line, _)| !line.trim().is_empty())
        .map(|(line, number)| {
            let found: Vec<&str> = line.split(':').collect();
            (found.len() == fields)
                .then(|| read(&found))
                .flatten()
                .ok_or_else(|| AccountsError {
                    file,
                    line: number,
                    text: line.to_owned(),
                    fields,
                })
        })
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    const PASSWD: &str =
        "root:x:0:0:root:/root:/bin/bash\nwww:x:33:33:www:/var/www:/usr/sbin/nologin\n";
    const GROUP: &str = "root:x:0:\nwww:x:33:\nadm:x:4:root,www\n";
    const SHADOW: &str = "root:*:20000:0:99999:7:::\nwww:!:20000::::::\n";
    const GSHADOW: &str = "root:*::\nwww:!::\nadm:*::root,www\n";

    fn accounts() -> Accounts {
        Accounts::parse(PASSWD, GROUP, Some(SHADOW), Some(GSHADOW)).unwrap()
    }

    #[test]
    fn account_files_round_trip() {
        let read = accounts();
        assert_eq!(read.render_passwd(), PASSWD);
        assert_eq!(read.render_group(), GROUP);
        assert_eq!(read.render_shadow().unwrap(), SHADOW);
        assert_eq!(read.render_gshadow().unwrap(), GSHADOW);
    }

    #[test]
    fn remove_user_updates_all_four_files() {
        let mut changed = accounts();
        assert!(changed.remove_user("www"));
        assert_eq!(changed.render_passwd(), "root:x:0:0:root:/root:/bin/bash\n");
        assert_eq!(
            changed.render_shadow().unwrap(),
            "root:*:20000:0:99999:7:::\n"
        );
        assert_eq!(
            changed.render_group(),
            "root:x:0:\nwww:x:33:\nadm:x:4:root\n"
        );
        assert_eq!(
            changed.render_gshadow().unwrap(),
            "root:*::\nwww:!::\nadm:*::root\n"
        );
        assert!(!changed.remove_user("www"));
    }

    #[test]
    fn enabling_shadow_is_idempotent() {
        let mut accounts = Accounts::parse(PASSWD, GROUP, None, None).unwrap();
        assert_eq!(accounts.render_shadow(), None);
        accounts.enable_shadow(20_000);
        assert_eq!(
            accounts.render_shadow().unwrap(),
            "root:*:20000:0:99999:7:::\nwww:*:20000:0:99999:7:::\n"
        );
        accounts.enable_shadow(1);
        assert!(accounts.render_shadow().unwrap().contains(":20000:"));
    }

    #[test]
    fn malformed_line_is_reported_with_its_number() {
        let error = Accounts::parse("root:x:0\n", "", None, None).unwrap_err();
        assert_eq!(
            error.to_string(),
            "/etc/passwd line 1 is \"root:x:0\": expected 7 fields separated by ':'"
        );
    }
}
