//! The ways in which a deploy talks to the command that runs it.

use super::rollout::RolloutRecorder;
use crate::stage::StageCallback;
use imgbuild_base::{AnyError, Failure};

/// Called after warnings about the plan, before any node changes. An error ends the deploy.
pub type ConsentFn<'a> = &'a dyn Fn(Question) -> Result<(), AnyError>;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Question {
    /// About a surprise that loses nothing.
    Continue,
    /// Whether etcd's users, roles and permissions that were made by hand may be removed.
    RemoveUsers,
}

#[derive(Clone, Copy)]
pub struct DeployCallbacks<'a> {
    /// Writes the lock. It is called after all checks, and before the first node changes.
    pub record: RolloutRecorder<'a>,
    pub consent: ConsentFn<'a>,
    pub report: StageCallback<'a>,
}

impl<'a> DeployCallbacks<'a> {
    /// For commands that write the lock which they deploy, and ask nothing.
    pub fn with_recorder(record: RolloutRecorder<'a>, report: StageCallback<'a>) -> Self {
        Self {
            record,
            consent: &|question| match question {
                Question::Continue => Ok(()),
                Question::RemoveUsers => {
                    let error =
                        Failure::Cluster.error("the recipe's etcd users have not been deployed");
                    Err(error.hint("run `imgbuild deploy NAME` first"))
                }
            },
            report,
        }
    }
}
