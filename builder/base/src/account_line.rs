//! Looks up fields in passwd(5) and group(5).

/// A line of passwd(5) or group(5). It may be malformed: as in glibc, that does not affect the others.
#[derive(Clone, Copy, Debug)]
pub struct AccountLine<'a>(&'a str);

impl<'a> AccountLine<'a> {
    pub fn parse_all(text: &'a str) -> impl Iterator<Item = Self> {
        text.lines().map(Self)
    }

    pub fn name(self) -> &'a str {
        self.field(0).unwrap_or_default()
    }

    /// The UID of a user, or the GID of a group.
    pub fn id(self) -> Option<u32> {
        self.field(2)?.parse().ok()
    }

    /// Only for a user.
    pub fn primary_gid(self) -> Option<u32> {
        self.field(3)?.parse().ok()
    }

    /// Only for a user.
    pub fn home(self) -> Option<&'a str> {
        self.field(5)
    }

    /// Only for a group.
    pub fn has_member(self, user: &str) -> bool {
        let members = self.field(3).unwrap_or_default();
        members.split_terminator(',').any(|member| member == user)
    }

    fn field(self, index: usize) -> Option<&'a str> {
        self.0.split(':').nth(index)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reads_users_and_groups_past_a_malformed_line() {
        let text = "etcd:x:999:998::/var/lib/etcd:/bin/sh\nbroken\nadm:x:4:ann,bob\nsys:x:3:\n";
        let [user, broken, adm, sys] = AccountLine::parse_all(text).collect::<Vec<_>>()[..] else {
            panic!("expected four lines");
        };
        assert_eq!((user.name(), user.home()), ("etcd", Some("/var/lib/etcd")));
        assert_eq!((user.id(), user.primary_gid()), (Some(999), Some(998)));
        assert_eq!((broken.name(), broken.id()), ("broken", None));
        assert!(adm.has_member("bob") && !adm.has_member("bo") && !sys.has_member(""));
    }
}
