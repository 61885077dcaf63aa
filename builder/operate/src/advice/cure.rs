//! The one step that an urgent finding asks for, and the order in which such steps must be taken.

/// The kinds of cures, the first one first. No cure may need one of a later kind: then taking the first
/// step again and again ends at a healthy cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum CureOrder {
    /// This machine lacks the keys or the route, so all else that it finds may be wrong.
    Access,
    /// A restore or a move has left the members stopped or elsewhere.
    Unfinished,
    /// Certificates keep members or commands out.
    Certificates,
    /// A node is off. It may have the only copy of the data, so nothing is replaced or restored before.
    Power,
    /// A full disk keeps etcd from starting, and looks like damage.
    Space,
    /// The cluster as a whole must get its data back.
    Data,
    /// One member must join again.
    Member,
    /// Defragmenting and restarts need all members.
    Quota,
    /// etcd has failed or stopped on a member, so waiting does not help.
    Failure,
    /// etcd does not work yet, for no known reason. Deploys wait for it.
    Startup,
    /// A change of a node's system, which may also repair its services.
    System,
    /// The cause is in a service's log.
    Service,
}

/// A single step: one complete command, or one act.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Cure {
    pub order: CureOrder,
    /// An instruction that fits on a line. Backticks enclose only a command that can be typed right now,
    /// with `NAME` for the recipe.
    pub step: String,
}

impl CureOrder {
    /// Returns the cure of running imgbuild with these arguments.
    pub(crate) fn run(self, arguments: impl AsRef<str>) -> Cure {
        self.act(format!("run `imgbuild {}`", arguments.as_ref()))
    }

    pub(crate) fn act(self, step: impl Into<String>) -> Cure {
        Cure {
            order: self,
            step: step.into(),
        }
    }

    /// Returns the cure of reading a unit's log, or the node's if `unit` is empty.
    pub(crate) fn read_log(self, node: &str, unit: &str) -> Cure {
        let command = format!("imgbuild logs NAME {node} {unit}");
        self.act(format!("see why with `{}`", command.trim_end()))
    }
}
