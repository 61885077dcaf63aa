//! Copies of a member's database for `member replace`, which restores none of them.

use super::database::{Database, EMPTY_REVISION};
use super::member_data::{DiskData, MemberData};
use super::members::{LockedMember, RestoreTarget};
use crate::api::{Member, MemberId};
use crate::node::RemoteNode;
use imgbuild_base::AnyError;
use imgbuild_engine::project::request::BuildRequest;
use imgbuild_recipe::resolved::MemberNode;
use serde::Deserialize;
use std::path::PathBuf;

/// A verified snapshot in the output directory.
pub(crate) struct SavedDatabase {
    pub(crate) file: PathBuf,
    pub(crate) revision: u64,
    /// In bytes.
    pub(crate) size: u64,
}

pub(crate) enum MemberDatabase {
    Blank,
    Saved(SavedDatabase),
    /// With the reason.
    Unreadable(&'static str),
}

/// A value in etcd's bucket `members`.
#[derive(Deserialize)]
struct StoredMember {
    id: u64,
    #[serde(default)]
    name: String,
    #[serde(rename = "peerURLs")]
    peer_urls: Vec<String>,
    #[serde(default, rename = "isLearner")]
    is_learner: bool,
}

impl MemberDatabase {
    /// Needs neither a quorum nor a running etcd.
    pub(crate) fn save(
        request: &BuildRequest,
        node: MemberNode<'_>,
        agent: RemoteNode<'_>,
    ) -> Result<Self, AnyError> {
        let member = LockedMember::new(node, agent);
        let prefix = RestoreTarget::find(request).file_prefix();
        Ok(
            match MemberData::save_from_disk(request, &member, prefix)? {
                DiskData::Blank => Self::Blank,
                DiskData::Unknown(reason) => Self::Unreadable(reason),
                DiskData::Saved(data) => Self::Saved(SavedDatabase {
                    file: data.file,
                    revision: data.history.revision,
                    size: data.snapshot.size,
                }),
            },
        )
    }
}

impl SavedDatabase {
    pub(crate) const fn is_empty(&self) -> bool {
        self.revision == EMPTY_REVISION
    }

    /// Returns the cluster's members as far as the database's owner has applied its log.
    pub(crate) fn list_members(&self) -> Result<Vec<Member>, AnyError> {
        let file = fs_err::File::open(&self.file)?;
        let values = Database::open(file.file())?.list_values(b"members")?;
        let parse = |value: &Vec<u8>| -> Result<Member, AnyError> {
            let stored: StoredMember =
                serde_json::from_slice(value).map_err(std::io::Error::from)?;
            Ok(Member {
                id: MemberId(stored.id),
                name: stored.name,
                peer_urls: stored.peer_urls,
                client_urls: Vec::new(),
                is_learner: stored.is_learner,
            })
        };
        values.iter().map(parse).collect()
    }
}
