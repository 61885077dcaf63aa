use crate::build_info::BuildInfo;
use time::OffsetDateTime;
use time::format_description::well_known::Rfc3339;

/// Source of the stub that answers go's git queries.
const GIT: &str = include_str!("git.go");

/// The commit to stamp into binaries, with the details that go would normally get from git.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Commit {
    revision: String,
    seconds: i64,
    modified: bool,
    tags: Vec<String>,
}

/// Invalid commit metadata.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum CommitError {
    #[error("{0:?} is not a commit hash: expected 40 or 64 hexadecimal digits")]
    Revision(String),
    #[error("{0:?} is not a commit time: expected a form such as 2026-10-22T22:52:36Z")]
    Time(String),
    #[error("{0:?} is not a valid tag: expected letters, digits, '.', '-', '+' and '/'")]
    Tag(String),
}

impl Commit {
    /// Returns the commit stamped into a binary, if any. `tags` are the tags that point to it.
    pub fn of(info: &BuildInfo, tags: Vec<String>) -> Result<Option<Self>, CommitError> {
        let setting = |name: &str| info.settings.get(name).map(String::as_str);
        let (Some("git"), Some(revision), Some(time)) =
            (setting("vcs"), setting("vcs.revision"), setting("vcs.time"))
        else {
            return Ok(None);
        };
        let hex = |byte: u8| matches!(byte, b'0'..=b'9' | b'a'..=b'f');
        if !matches!(revision.len(), 40 | 64) || !revision.bytes().all(hex) {
            return Err(CommitError::Revision(revision.to_owned()));
        }
        let plain = |byte: u8| byte.is_ascii_alphanumeric() || b".-+/".contains(&byte);
        if let Some(tag) = tags.iter().find(|tag| !tag.bytes().all(plain)) {
            return Err(CommitError::Tag(tag.clone()));
        }
        let when = OffsetDateTime::parse(time, &Rfc3339);
        Ok(Some(Self {
            revision: revision.to_owned(),
            seconds: when
                .map_err(|_| CommitError::Time(time.to_owned()))?
                .unix_timestamp(),
            modified: setting("vcs.modified") == Some("true"),
            tags,
        }))
    }

    pub fn revision(&self) -> &str {
        &self.revision
    }

    /// Generates the source of the git stub, which is go's only information about the commit.
    pub fn git(&self) -> String {
        let changed = if self.modified { " M file\\n" } else { "" };
        let tags: Vec<String> = self.tags.iter().map(|tag| format!("{tag:?}")).collect();
        format!(
            "{GIT}\nconst (\n\trevision = {:?}\n\tseconds = \"{}\"\n\tchanged = \"{changed}\"\n)\n\n\
             var tags = []string{{{}}}\n",
            self.revision,
            self.seconds,
            tags.join(", ")
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::assert_matches;

    fn stamped(revision: &str, time: &str) -> BuildInfo {
        let own = |(name, value): (&str, &str)| (name.to_owned(), value.to_owned());
        let settings = [
            ("vcs", "git"),
            ("vcs.revision", revision),
            ("vcs.time", time),
        ];
        BuildInfo {
            settings: settings.map(own).into(),
            ..BuildInfo::default()
        }
    }

    #[test]
    fn reads_the_commit_from_build_info() {
        let (revision, time) = ("a".repeat(40), "2026-10-22T22:52:36Z");
        let tags = vec!["server/v3.6.16".to_owned()];
        let commit = Commit::of(&stamped(&revision, time), tags)
            .unwrap()
            .unwrap();
        assert_eq!(commit.revision(), revision);
        let git = commit.git();
        for line in [
            "seconds = \"1792709556\"",
            "changed = \"\"",
            "var tags = []string{\"server/v3.6.16\"}",
        ] {
            assert!(git.contains(line), "{line} is not in {git}");
        }
        assert_eq!(Commit::of(&BuildInfo::default(), Vec::new()), Ok(None));
    }

    #[test]
    fn rejects_invalid_revisions_times_and_tags() {
        let (revision, time) = ("a".repeat(40), "2026-10-22T22:52:36Z");
        let of = |revision: &str, time: &str, tag: &str| {
            Commit::of(&stamped(revision, time), vec![tag.to_owned()]).unwrap_err()
        };
        let quote = "\"\n".repeat(20);
        assert_eq!(of(&quote, time, ""), CommitError::Revision(quote.clone()));
        assert_matches!(of(&revision, "now", ""), CommitError::Time(_));
        assert_matches!(of(&revision, time, "a\"b"), CommitError::Tag(_));
    }
}
