//! Quorum size and failure tolerance of a cluster.
//!
//! etcd commits a write once a majority has it (Raft). With two members the majority is both, so a
//! two-node cluster tolerates no failure and is less available than a single node.

use std::fmt;

/// A cluster's size and the resulting quorum.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Quorum {
    members: usize,
}

impl Quorum {
    /// Creates the quorum for a cluster of `members` members.
    pub const fn of(members: usize) -> Self {
        Self { members }
    }

    /// Returns the number of members.
    pub const fn members(self) -> usize {
        self.members
    }

    /// Returns the number of members that must be up.
    pub const fn majority(self) -> usize {
        imgbuild_recipe::resolved::majority(self.members)
    }

    /// Returns the number of members that may be down.
    pub const fn tolerance(self) -> usize {
        self.members.saturating_sub(self.majority())
    }
}

impl fmt::Display for Quorum {
    /// Describes in one sentence how many members must be up and how many may fail.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.members == 0 {
            return f.write_str("No etcd.");
        }
        if self.members == 1 {
            return f.write_str("One member: if it is down, the cluster is down.");
        }
        let failures = match self.tolerance() {
            0 => "the cluster tolerates no failures".to_owned(),
            some => format!("the cluster tolerates the failure of {some}"),
        };
        let (majority, members) = (self.majority(), self.members);
        write!(f, "{majority} of {members} members must be up; {failures}.")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn computes_majority_and_tolerance() {
        let seen: Vec<(usize, usize)> = (1..=7)
            .map(|members| {
                (
                    Quorum::of(members).majority(),
                    Quorum::of(members).tolerance(),
                )
            })
            .collect();
        let known = [(1, 0), (2, 0), (2, 1), (3, 1), (3, 2), (4, 2), (4, 3)];
        assert_eq!(seen, known);
    }

    #[test]
    fn displays_as_a_sentence() {
        let say = |members| Quorum::of(members).to_string();
        assert_eq!(say(0), "No etcd.");
        assert_eq!(say(1), "One member: if it is down, the cluster is down.");
        assert_eq!(
            say(2),
            "2 of 2 members must be up; the cluster tolerates no failures."
        );
        assert_eq!(
            say(5),
            "3 of 5 members must be up; the cluster tolerates the failure of 2."
        );
    }
}
