//! The messages and fields of etcd's API that imgbuild uses, from `etcdserverpb/rpc.proto`, `mvccpb/kv.proto`
//! and `authpb/auth.proto` in etcd's `api` module.
//!
//! Where the wire encoding is identical, `int64` is declared as `uint64`, text keys as `string` and
//! enums as `int32`.

use prost::Message;

pub(super) const ALARM_DEACTIVATE: i32 = 2;
pub(super) const COMPARE_CREATE_REVISION: i32 = 1;
pub(super) const DOWNGRADE_ENABLE: i32 = 1;
pub(super) const PERMISSION_READ: i32 = 0;
pub(super) const PERMISSION_WRITE: i32 = 1;

#[derive(Message)]
pub(super) struct ResponseHeader {
    #[prost(uint64, tag = "1")]
    pub(super) cluster_id: u64,
    #[prost(uint64, tag = "2")]
    pub(super) member_id: u64,
    #[prost(uint64, tag = "3")]
    pub(super) revision: u64,
}

/// Decodes only the header of any response.
#[derive(Message)]
pub(super) struct HeaderResponse {
    #[prost(message, optional, tag = "1")]
    pub(super) header: Option<ResponseHeader>,
}

/// Request message for `MemberPromote`, `MemberRemove`, `MoveLeader`, `LeaseKeepAlive` and
/// `LeaseRevoke`.
#[derive(Message)]
pub(super) struct IdRequest {
    #[prost(uint64, tag = "1")]
    pub(super) id: u64,
}

#[derive(Message)]
pub(super) struct StatusResponse {
    #[prost(message, optional, tag = "1")]
    pub(super) header: Option<ResponseHeader>,
    #[prost(string, tag = "2")]
    pub(super) version: String,
    #[prost(uint64, tag = "3")]
    pub(super) db_size: u64,
    #[prost(uint64, tag = "4")]
    pub(super) leader: u64,
    #[prost(uint64, tag = "5")]
    pub(super) raft_index: u64,
    #[prost(uint64, tag = "6")]
    pub(super) raft_term: u64,
    #[prost(string, repeated, tag = "8")]
    pub(super) errors: Vec<String>,
    #[prost(uint64, tag = "9")]
    pub(super) db_size_in_use: u64,
    #[prost(bool, tag = "10")]
    pub(super) is_learner: bool,
    #[prost(string, optional, tag = "11")]
    pub(super) storage_version: Option<String>,
    #[prost(uint64, tag = "12")]
    pub(super) db_size_quota: u64,
    #[prost(message, optional, tag = "13")]
    pub(super) downgrade_info: Option<DowngradeInfo>,
}

#[derive(Message)]
pub(super) struct DowngradeInfo {
    #[prost(bool, tag = "1")]
    pub(super) enabled: bool,
    #[prost(string, tag = "2")]
    pub(super) target_version: String,
}

#[derive(Message)]
pub(super) struct DowngradeRequest {
    #[prost(int32, tag = "1")]
    pub(super) action: i32,
    #[prost(string, tag = "2")]
    pub(super) version: String,
}

#[derive(Message)]
pub(super) struct Member {
    #[prost(uint64, tag = "1")]
    pub(super) id: u64,
    #[prost(string, tag = "2")]
    pub(super) name: String,
    #[prost(string, repeated, tag = "3")]
    pub(super) peer_urls: Vec<String>,
    #[prost(string, repeated, tag = "4")]
    pub(super) client_urls: Vec<String>,
    #[prost(bool, tag = "5")]
    pub(super) is_learner: bool,
}

#[derive(Message)]
pub(super) struct MemberListResponse {
    #[prost(message, repeated, tag = "2")]
    pub(super) members: Vec<Member>,
}

#[derive(Message)]
pub(super) struct MemberUpdateRequest {
    #[prost(uint64, tag = "1")]
    pub(super) id: u64,
    #[prost(string, repeated, tag = "2")]
    pub(super) peer_urls: Vec<String>,
}

#[derive(Message)]
pub(super) struct MemberAddRequest {
    #[prost(string, repeated, tag = "1")]
    pub(super) peer_urls: Vec<String>,
    #[prost(bool, tag = "2")]
    pub(super) is_learner: bool,
}

#[derive(Message)]
pub(super) struct AlarmRequest {
    #[prost(int32, tag = "1")]
    pub(super) action: i32,
    #[prost(uint64, tag = "2")]
    pub(super) member_id: u64,
    #[prost(int32, tag = "3")]
    pub(super) alarm: i32,
}

#[derive(Message)]
pub(super) struct AlarmMember {
    #[prost(uint64, tag = "1")]
    pub(super) member_id: u64,
    #[prost(int32, tag = "2")]
    pub(super) alarm: i32,
}

#[derive(Message)]
pub(super) struct AlarmResponse {
    #[prost(message, repeated, tag = "2")]
    pub(super) alarms: Vec<AlarmMember>,
}

#[derive(Message)]
pub(super) struct CompactionRequest {
    #[prost(uint64, tag = "1")]
    pub(super) revision: u64,
    #[prost(bool, tag = "2")]
    pub(super) physical: bool,
}

#[derive(Message)]
pub(super) struct HashKvRequest {
    #[prost(uint64, tag = "1")]
    pub(super) revision: u64,
}

#[derive(Message)]
pub(super) struct HashKvResponse {
    #[prost(message, optional, tag = "1")]
    pub(super) header: Option<ResponseHeader>,
    #[prost(uint32, tag = "2")]
    pub(super) hash: u32,
    #[prost(int64, tag = "3")]
    pub(super) compact_revision: i64,
}

/// One chunk of a snapshot (etcd's `SnapshotResponse`).
#[derive(Message)]
pub struct SnapshotChunk {
    #[prost(uint64, tag = "2")]
    pub remaining_bytes: u64,
    #[prost(bytes, tag = "3")]
    pub blob: Vec<u8>,
}

/// Request message for `Range` and, with `count_only` unset, for `DeleteRange`.
#[derive(Message)]
pub(super) struct RangeRequest {
    #[prost(bytes, tag = "1")]
    pub(super) key: Vec<u8>,
    #[prost(bytes, tag = "2")]
    pub(super) range_end: Vec<u8>,
    /// 0 for the latest.
    #[prost(uint64, tag = "4")]
    pub(super) revision: u64,
    #[prost(bool, tag = "9")]
    pub(super) count_only: bool,
}

#[derive(Message)]
pub(super) struct KeyValue {
    #[prost(string, tag = "1")]
    pub(super) key: String,
    #[prost(string, tag = "5")]
    pub(super) value: String,
}

#[derive(Message)]
pub(super) struct RangeResponse {
    #[prost(message, repeated, tag = "2")]
    pub(super) kvs: Vec<KeyValue>,
    #[prost(uint64, tag = "4")]
    pub(super) count: u64,
}

/// A `RangeRequest` for a page of keys.
#[derive(Message)]
pub(super) struct KeysRequest {
    #[prost(bytes, tag = "1")]
    pub(super) key: Vec<u8>,
    #[prost(bytes, tag = "2")]
    pub(super) range_end: Vec<u8>,
    #[prost(uint64, tag = "3")]
    pub(super) limit: u64,
    #[prost(bool, tag = "8")]
    pub(super) keys_only: bool,
}

/// A `KeyValue` with a key that need not be text. As a `DeleteRangeRequest`, it names a single key.
#[derive(Message)]
pub(super) struct Key {
    #[prost(bytes, tag = "1")]
    pub(super) key: Vec<u8>,
}

#[derive(Message)]
pub(super) struct KeysResponse {
    #[prost(message, repeated, tag = "2")]
    pub(super) kvs: Vec<Key>,
}

#[derive(Message)]
pub(super) struct PutRequest {
    #[prost(string, tag = "1")]
    pub(super) key: String,
    #[prost(string, tag = "2")]
    pub(super) value: String,
    #[prost(uint64, tag = "3")]
    pub(super) lease: u64,
}

/// A comparison that is true if the target equals 0. The operator and operand are left at their
/// defaults.
#[derive(Message)]
pub(super) struct Compare {
    #[prost(int32, tag = "2")]
    pub(super) target: i32,
    #[prost(string, tag = "3")]
    pub(super) key: String,
}

#[derive(Message)]
pub(super) struct RequestOp {
    #[prost(message, optional, tag = "2")]
    pub(super) request_put: Option<PutRequest>,
}

#[derive(Message)]
pub(super) struct TxnRequest {
    #[prost(message, repeated, tag = "1")]
    pub(super) compare: Vec<Compare>,
    #[prost(message, repeated, tag = "2")]
    pub(super) success: Vec<RequestOp>,
}

#[derive(Message)]
pub(super) struct TxnResponse {
    #[prost(bool, tag = "2")]
    pub(super) succeeded: bool,
}

#[derive(Message)]
pub(super) struct LeaseGrantRequest {
    #[prost(uint64, tag = "1")]
    pub(super) ttl: u64,
}

/// Response message for `LeaseGrant` and `LeaseKeepAlive`.
#[derive(Message)]
pub(super) struct LeaseResponse {
    #[prost(uint64, tag = "2")]
    pub(super) id: u64,
    #[prost(uint64, tag = "3")]
    pub(super) ttl: u64,
}

#[derive(Message)]
pub(super) struct LeaseLeasesResponse {
    #[prost(message, repeated, tag = "2")]
    pub(super) leases: Vec<IdRequest>,
}

#[derive(Message)]
pub(super) struct LeaseTimeToLiveRequest {
    #[prost(uint64, tag = "1")]
    pub(super) id: u64,
    #[prost(bool, tag = "2")]
    pub(super) keys: bool,
}

#[derive(Message)]
pub(super) struct LeaseTimeToLiveResponse {
    #[prost(uint64, tag = "4")]
    pub(super) granted_ttl: u64,
    #[prost(bytes, repeated, tag = "5")]
    pub(super) keys: Vec<Vec<u8>>,
}

/// Request message for `RoleAdd`, `RoleDelete`, `RoleGet` and `UserGet`.
#[derive(Message)]
pub(super) struct RoleRequest {
    #[prost(string, tag = "1")]
    pub(super) name: String,
}

#[derive(Message)]
pub(super) struct Permission {
    #[prost(int32, tag = "1")]
    pub(super) perm_type: i32,
    #[prost(string, tag = "2")]
    pub(super) key: String,
}

#[derive(Message)]
pub(super) struct RoleGrantPermissionRequest {
    #[prost(string, tag = "1")]
    pub(super) name: String,
    #[prost(message, optional, tag = "2")]
    pub(super) perm: Option<Permission>,
}

#[derive(Message)]
pub(super) struct RoleGetResponse {
    #[prost(message, repeated, tag = "2")]
    pub(super) perm: Vec<Permission>,
}

/// Response message for `UserList`, `UserGet` and `RoleList`.
#[derive(Message)]
pub(super) struct NamesResponse {
    #[prost(string, repeated, tag = "2")]
    pub(super) names: Vec<String>,
}

/// A `Permission` for a range of keys that need not be text.
#[derive(Message)]
pub(super) struct RangePermission {
    #[prost(int32, tag = "1")]
    pub(super) perm_type: i32,
    #[prost(bytes, tag = "2")]
    pub(super) key: Vec<u8>,
    #[prost(bytes, tag = "3")]
    pub(super) range_end: Vec<u8>,
}

/// A `RoleGetResponse` with such permissions.
#[derive(Message)]
pub(super) struct RangePermissions {
    #[prost(message, repeated, tag = "2")]
    pub(super) perm: Vec<RangePermission>,
}
