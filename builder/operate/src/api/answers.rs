//! etcd's answers.

use super::message::{FieldValue, Malformed, MessageReader};
use imgbuild_recipe::values::EtcdVersion;
use std::fmt;

/// What a role may do with a key.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum KeyAccess {
    #[default]
    Read,
    Write,
}

/// The number by which a cluster knows a member.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct MemberId(pub u64);

impl MemberId {
    /// What an alarm has for a member where etcd cannot tell which it is.
    pub const UNKNOWN: Self = Self(0);
}

impl fmt::Display for MemberId {
    /// As etcd's programs write it.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:x}", self.0)
    }
}

/// What every answer begins with.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct ResponseHeader {
    pub(super) member_id: MemberId,
    pub(super) cluster_id: u64,
    pub(super) revision: u64,
}

impl MessageReader for ResponseHeader {
    fn take(&mut self, field: u64, value: FieldValue<'_>) -> Result<(), Malformed> {
        match field {
            1 => self.cluster_id = value.number()?,
            2 => self.member_id = MemberId(value.number()?),
            3 => self.revision = value.number()?,
            _ => {}
        }
        Ok(())
    }
}

/// How a member is (`Maintenance/Status`).
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct EndpointStatus {
    header: ResponseHeader,
    pub version: String,
    /// The version its files are in; etcd 3.6 and later.
    pub storage_version: Option<String>,
    /// The member it follows; 0 when it knows no leader.
    leader: MemberId,
    pub term: u64,
    /// The index of its last raft log entry.
    pub index: u64,
    /// Size of its database's file, in bytes.
    pub size: u64,
    /// How much of that is in use.
    pub in_use: u64,
    /// How large the file may become; etcd 3.6 and later.
    pub quota: u64,
    /// Why it does not serve, or not everything: it has no leader, or there are alarms.
    pub errors: Vec<String>,
    /// Whether it only listens and has no vote.
    pub is_learner: bool,
    /// The version, such as `3.5.0`, whose form the members' data are being brought to; etcd 3.6 and later.
    pub downgrades_to: Option<String>,
}

/// Whether the members are on their way to an older version, and to which.
#[derive(Default)]
struct DowngradeInfo {
    is_on: bool,
    target: String,
}

impl MessageReader for DowngradeInfo {
    fn take(&mut self, field: u64, value: FieldValue<'_>) -> Result<(), Malformed> {
        match field {
            1 => self.is_on = value.is_on()?,
            2 => self.target = value.text()?,
            _ => {}
        }
        Ok(())
    }
}

impl MessageReader for EndpointStatus {
    fn take(&mut self, field: u64, value: FieldValue<'_>) -> Result<(), Malformed> {
        match field {
            1 => self.header = value.message()?,
            2 => self.version = value.text()?,
            3 => self.size = value.number()?,
            4 => self.leader = MemberId(value.number()?),
            5 => self.index = value.number()?,
            6 => self.term = value.number()?,
            8 => self.errors.push(value.text()?),
            9 => self.in_use = value.number()?,
            10 => self.is_learner = value.is_on()?,
            11 => self.storage_version = Some(value.text()?),
            12 => self.quota = value.number()?,
            13 => {
                let DowngradeInfo { is_on, target } = value.message()?;
                self.downgrades_to = is_on.then_some(target);
            }
            _ => {}
        }
        Ok(())
    }
}

impl EndpointStatus {
    #[must_use]
    pub const fn id(&self) -> MemberId {
        self.header.member_id
    }

    /// The cluster it belongs to.
    #[must_use]
    pub const fn cluster(&self) -> u64 {
        self.header.cluster_id
    }

    /// The version whose form its data have; nothing where that is not a release.
    #[must_use]
    pub fn stored_as(&self) -> Option<EtcdVersion> {
        let stored = self.storage_version.as_ref().unwrap_or(&self.version);
        stored.parse().ok()
    }

    /// The member it follows, or itself.
    #[must_use]
    pub fn leader(&self) -> Option<MemberId> {
        (self.leader != MemberId::default()).then_some(self.leader)
    }
}

/// A member as its cluster lists it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Member {
    pub id: MemberId,
    /// Its name; empty until it has started once.
    pub name: String,
    /// Where the other members reach it.
    pub peer_urls: Vec<String>,
    pub client_urls: Vec<String>,
    /// Whether it only listens and has no vote.
    pub is_learner: bool,
}

impl MessageReader for Member {
    fn take(&mut self, field: u64, value: FieldValue<'_>) -> Result<(), Malformed> {
        match field {
            1 => self.id = MemberId(value.number()?),
            2 => self.name = value.text()?,
            3 => self.peer_urls.push(value.text()?),
            4 => self.client_urls.push(value.text()?),
            5 => self.is_learner = value.is_on()?,
            _ => {}
        }
        Ok(())
    }
}

/// What a cluster stops for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum AlarmKind {
    /// A database has reached its quota: nothing more is written.
    NoSpace,
    /// A member's data differs from the others'.
    Corrupt,
}

impl AlarmKind {
    /// As etcd names it.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::NoSpace => "NOSPACE",
            Self::Corrupt => "CORRUPT",
        }
    }

    /// Its number; 0 is none.
    pub(super) const fn number(self) -> u64 {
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

/// An alarm as it is read.
#[derive(Default)]
struct AlarmFields {
    member: MemberId,
    kind: u64,
}

impl MessageReader for AlarmFields {
    fn take(&mut self, field: u64, value: FieldValue<'_>) -> Result<(), Malformed> {
        match field {
            1 => self.member = MemberId(value.number()?),
            2 => self.kind = value.number()?,
            _ => {}
        }
        Ok(())
    }
}

#[derive(Default)]
pub(super) struct MemberList(pub(super) Vec<Member>);

impl MessageReader for MemberList {
    fn take(&mut self, field: u64, value: FieldValue<'_>) -> Result<(), Malformed> {
        if field == 2 {
            self.0.push(value.message()?);
        }
        Ok(())
    }
}

#[derive(Default)]
pub(super) struct Alarms(pub(super) Vec<Alarm>);

impl MessageReader for Alarms {
    fn take(&mut self, field: u64, value: FieldValue<'_>) -> Result<(), Malformed> {
        if field == 2 {
            let AlarmFields { member, kind } = value.message()?;
            let kinds = [AlarmKind::NoSpace, AlarmKind::Corrupt];
            let kind = kinds.into_iter().find(|known| known.number() == kind);
            self.0.push(Alarm {
                member,
                kind: kind.ok_or(Malformed)?,
            });
        }
        Ok(())
    }
}

/// An answer of which only the head counts.
#[derive(Default)]
pub(super) struct EmptyResponse {
    pub(super) header: ResponseHeader,
}

impl MessageReader for EmptyResponse {
    fn take(&mut self, field: u64, value: FieldValue<'_>) -> Result<(), Malformed> {
        if field == 1 {
            self.header = value.message()?;
        }
        Ok(())
    }
}

/// Keys with their values.
#[derive(Default)]
pub(super) struct KeyValues(pub(super) Vec<(String, String)>);

impl MessageReader for KeyValues {
    fn take(&mut self, field: u64, value: FieldValue<'_>) -> Result<(), Malformed> {
        if field == 2 {
            let KeyValue { key, value } = value.message()?;
            self.0.push((key, value));
        }
        Ok(())
    }
}

#[derive(Default)]
struct KeyValue {
    key: String,
    value: String,
}

impl MessageReader for KeyValue {
    fn take(&mut self, field: u64, value: FieldValue<'_>) -> Result<(), Malformed> {
        match field {
            1 => self.key = value.text()?,
            5 => self.value = value.text()?,
            _ => {}
        }
        Ok(())
    }
}

/// What a role may do with which keys.
#[derive(Default)]
pub(super) struct Permissions(pub(super) Vec<(String, KeyAccess)>);

impl MessageReader for Permissions {
    fn take(&mut self, field: u64, value: FieldValue<'_>) -> Result<(), Malformed> {
        if field == 2 {
            let RolePermission { key, access } = value.message()?;
            self.0.push((key, access));
        }
        Ok(())
    }
}

#[derive(Default)]
struct RolePermission {
    key: String,
    access: KeyAccess,
}

impl MessageReader for RolePermission {
    fn take(&mut self, field: u64, value: FieldValue<'_>) -> Result<(), Malformed> {
        match field {
            1 if value.is_on()? => self.access = KeyAccess::Write,
            2 => self.key = value.text()?,
            _ => {}
        }
        Ok(())
    }
}

/// Whether the conditions of a transaction held.
#[derive(Default)]
pub(super) struct Transaction(pub(super) bool);

impl MessageReader for Transaction {
    fn take(&mut self, field: u64, value: FieldValue<'_>) -> Result<(), Malformed> {
        if field == 2 {
            self.0 = value.is_on()?;
        }
        Ok(())
    }
}

/// The number of a lease that was granted.
#[derive(Default)]
pub(super) struct LeaseGranted(pub(super) u64);

impl MessageReader for LeaseGranted {
    fn take(&mut self, field: u64, value: FieldValue<'_>) -> Result<(), Malformed> {
        if field == 2 {
            self.0 = value.number()?;
        }
        Ok(())
    }
}

/// How many seconds a lease still lives: none when it has expired.
#[derive(Default)]
pub(super) struct Lives(pub(super) u64);

impl MessageReader for Lives {
    fn take(&mut self, field: u64, value: FieldValue<'_>) -> Result<(), Malformed> {
        if field == 3 {
            self.0 = value.number()?;
        }
        Ok(())
    }
}

/// A part of a snapshot.
#[derive(Debug, Default)]
pub struct SnapshotChunk {
    /// How many bytes follow behind it.
    pub remaining_bytes: u64,
    /// Its bytes.
    pub blob: Vec<u8>,
}

impl MessageReader for SnapshotChunk {
    fn take(&mut self, field: u64, value: FieldValue<'_>) -> Result<(), Malformed> {
        match field {
            2 => self.remaining_bytes = value.number()?,
            3 => self.blob = value.bytes()?.to_vec(),
            _ => {}
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::api::message::MessageWriter;

    #[test]
    fn a_status_is_read() {
        let head = MessageWriter::default()
            .number(1, 7)
            .number(2, 0x8e9e)
            .number(3, 4);
        let downgrade = MessageWriter::default().on(1).bytes(2, "3.5.0");
        // A field of a version to come is passed over.
        let status = MessageWriter::default()
            .bytes(1, head.into_bytes())
            .bytes(2, "3.6.16")
            .number(3, 20_480)
            .number(4, 0x8e9e)
            .number(9, 16_384)
            .bytes(11, "3.6.0")
            .bytes(13, downgrade.into_bytes())
            .bytes(99, "?");
        let status = EndpointStatus::read(&status.into_bytes()).unwrap();
        assert_eq!(status.id().to_string(), "8e9e");
        assert_eq!((status.cluster(), status.leader()), (7, Some(status.id())));
        assert_eq!((status.size, status.in_use), (20_480, 16_384));
        assert_eq!(status.stored_as(), "3.6.0".parse().ok());
        assert_eq!(status.downgrades_to.as_deref(), Some("3.5.0"));
        assert!(!status.is_learner);
    }

    #[test]
    fn what_is_left_out_has_its_default() {
        let status = MessageWriter::default().bytes(2, "3.5.16").into_bytes();
        let status = EndpointStatus::read(&status).unwrap();
        assert_eq!((status.leader(), status.quota), (None, 0));
        assert_eq!(status.stored_as(), "3.5.16".parse().ok());
    }

    #[test]
    fn an_alarm_has_a_kind() {
        let alarms = |kind| {
            let alarm = MessageWriter::default().number(1, 7).number(2, kind);
            let alarms = MessageWriter::default().bytes(2, alarm.into_bytes());
            Alarms::read(&alarms.into_bytes()).map(|alarms| alarms.0)
        };
        let alarm = Alarm {
            member: MemberId(7),
            kind: AlarmKind::Corrupt,
        };
        assert_eq!(alarms(2), Ok(vec![alarm]));
        assert_eq!(alarms(3), Err(Malformed));
    }
}
