//! Responses of etcd's API.

use super::proto;
use imgbuild_base::EtcdVersion;
use std::fmt;

/// A role's access to a key.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum KeyAccess {
    #[default]
    Read,
    Write,
}

/// A member's ID within its cluster.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct MemberId(pub u64);

impl MemberId {
    /// The ID in an alarm that etcd cannot attribute to a member.
    pub const UNKNOWN: Self = Self(0);
}

impl fmt::Display for MemberId {
    /// Formats the ID in hexadecimal, as etcd does.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:x}", self.0)
    }
}

/// A member's status (`Maintenance/Status`).
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct EndpointStatus {
    id: MemberId,
    cluster: u64,
    pub version: String,
    /// The storage schema version; etcd 3.6 and later.
    pub storage_version: Option<String>,
    /// The leader's ID, or 0 if the member has no leader.
    leader: MemberId,
    pub term: u64,
    /// The index of its last raft log entry.
    pub index: u64,
    /// The revision of its keys.
    pub revision: u64,
    /// Size of the database file, in bytes.
    pub size: u64,
    /// Bytes of the database file that are in use.
    pub in_use: u64,
    /// Maximum size of the database file; etcd 3.6 and later.
    pub quota: u64,
    /// Reasons why the member cannot serve all requests: a missing leader, or alarms.
    pub errors: Vec<String>,
    /// Whether the member is a non-voting learner.
    pub is_learner: bool,
    /// The target version of a downgrade in progress, such as `3.5.0`; etcd 3.6 and later.
    pub downgrades_to: Option<String>,
}

impl From<proto::StatusResponse> for EndpointStatus {
    fn from(status: proto::StatusResponse) -> Self {
        let header = status.header.unwrap_or_default();
        let downgrade = status.downgrade_info.filter(|info| info.enabled);
        Self {
            id: MemberId(header.member_id),
            cluster: header.cluster_id,
            version: status.version,
            storage_version: status.storage_version,
            leader: MemberId(status.leader),
            term: status.raft_term,
            index: status.raft_index,
            revision: header.revision,
            size: status.db_size,
            in_use: status.db_size_in_use,
            quota: status.db_size_quota,
            errors: status.errors,
            is_learner: status.is_learner,
            downgrades_to: downgrade.map(|info| info.target_version),
        }
    }
}

impl EndpointStatus {
    #[cfg(test)]
    pub(crate) fn of_member(id: MemberId) -> Self {
        Self {
            id,
            ..Self::default()
        }
    }

    pub const fn id(&self) -> MemberId {
        self.id
    }

    /// Returns the cluster ID.
    pub const fn cluster(&self) -> u64 {
        self.cluster
    }

    /// Returns the alarms among the errors, which look like `memberID:7 alarm:CORRUPT`.
    pub(crate) fn alarms(&self) -> impl Iterator<Item = Alarm> {
        self.errors.iter().filter_map(|error| {
            let field = |name: &str| error.split(' ').find_map(|word| word.strip_prefix(name));
            let mut kinds = [AlarmKind::NoSpace, AlarmKind::Corrupt].into_iter();
            let member = field("memberID:").and_then(|id| id.parse().ok());
            Some(Alarm {
                kind: kinds.find(|kind| field("alarm:") == Some(kind.as_str()))?,
                member: member.map_or(MemberId::UNKNOWN, MemberId),
            })
        })
    }

    /// Returns the version of the storage schema, or `None` if it is not a release version.
    pub fn storage_schema_version(&self) -> Option<EtcdVersion> {
        let stored = self.storage_version.as_ref().unwrap_or(&self.version);
        stored.parse().ok()
    }

    /// Returns the leader's ID, which may be this member's.
    pub fn leader(&self) -> Option<MemberId> {
        (self.leader != MemberId::default()).then_some(self.leader)
    }
}

/// A checksum of a member's keys, values and history (`Maintenance/HashKV`).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct KeyHash {
    pub(crate) hash: u32,
    /// The revision of the last compaction, and the last revision that is included. Hashes of
    /// different ranges cannot be compared.
    pub(crate) range: (i64, u64),
}

/// An entry of the member list.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Member {
    pub id: MemberId,
    /// Empty until the member has started for the first time.
    pub name: String,
    pub peer_urls: Vec<String>,
    pub client_urls: Vec<String>,
    /// Whether the member is a non-voting learner.
    pub is_learner: bool,
}

impl From<proto::Member> for Member {
    fn from(member: proto::Member) -> Self {
        Self {
            id: MemberId(member.id),
            name: member.name,
            peer_urls: member.peer_urls,
            client_urls: member.client_urls,
            is_learner: member.is_learner,
        }
    }
}

/// The cause of an alarm.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum AlarmKind {
    /// A database has reached its quota, so writes fail.
    NoSpace,
    /// A member's data differs from the others'.
    Corrupt,
}

impl AlarmKind {
    /// Returns etcd's name for the alarm.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::NoSpace => "NOSPACE",
            Self::Corrupt => "CORRUPT",
        }
    }

    /// Returns the protobuf enum value; 0 means no alarm.
    pub(super) const fn proto_value(self) -> i32 {
        match self {
            Self::NoSpace => 1,
            Self::Corrupt => 2,
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Alarm {
    pub member: MemberId,
    pub kind: AlarmKind,
}

impl Alarm {
    /// Returns `None` for an unknown kind of alarm.
    pub(super) fn from_proto(alarm: &proto::AlarmMember) -> Option<Self> {
        let kinds = [AlarmKind::NoSpace, AlarmKind::Corrupt];
        Some(Self {
            member: MemberId(alarm.member_id),
            kind: kinds
                .into_iter()
                .find(|kind| kind.proto_value() == alarm.alarm)?,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use prost::Message as _;

    fn status(bytes: &[u8]) -> EndpointStatus {
        proto::StatusResponse::decode(bytes).unwrap().into()
    }

    #[test]
    fn decodes_a_status() {
        let fields: [&[u8]; 8] = [
            b"\x0a\x08\x08\x07\x10\x9e\x9d\x02\x18\x04", // 1: cluster 7, member 0x8e9e, revision 4
            b"\x12\x063.6.16",                           // 2
            b"\x18\x80\xa0\x01",                         // 3: 20480
            b"\x20\x9e\x9d\x02",                         // 4: 0x8e9e
            b"\x48\x80\x80\x01",                         // 9: 16384
            b"\x5a\x053.6.0",                            // 11
            b"\x6a\x09\x08\x01\x12\x053.5.0",            // 13
            b"\x9a\x06\x01?",                            // 99: unknown
        ];
        let status = status(&fields.concat());
        assert_eq!(status.id().to_string(), "8e9e");
        assert_eq!((status.cluster(), status.leader()), (7, Some(status.id())));
        assert_eq!((status.size, status.in_use), (20_480, 16_384));
        assert_eq!(status.storage_schema_version(), "3.6.0".parse().ok());
        assert_eq!(status.downgrades_to.as_deref(), Some("3.5.0"));
        assert!(!status.is_learner);
    }

    #[test]
    fn omitted_fields_have_their_defaults() {
        let status = status(b"\x12\x063.5.16");
        assert_eq!((status.leader(), status.quota), (None, 0));
        assert_eq!(status.storage_schema_version(), "3.5.16".parse().ok());
    }

    #[test]
    fn rejects_an_unknown_alarm() {
        let alarm = |alarm| {
            Alarm::from_proto(&proto::AlarmMember {
                member_id: 7,
                alarm,
            })
        };
        let corrupt = Alarm {
            member: MemberId(7),
            kind: AlarmKind::Corrupt,
        };
        assert_eq!(alarm(2), Some(corrupt));
        assert_eq!(alarm(3), None);
    }
}
