//! A client for etcd's gRPC API.
//!
//! `channel` calls over gRPC, `proto` declares etcd's messages, and `answers` has the types that callers
//! get. It is not the JSON gateway that etcd
//! has next to it: once its users are in use, that takes no certificate for one of them.

mod answers;
mod channel;
mod client;
mod endpoint;
mod error;
mod keys;
mod proto;
mod roles;

pub use answers::{Alarm, AlarmKind, EndpointStatus, KeyAccess, Member, MemberId};
pub use client::{ConnectionInfo, EtcdClient, SnapshotChunks};
pub use endpoint::{Endpoint, EndpointError};
pub use error::{ApiError, CredentialsError};
pub(crate) use error::{STRANGER, is_untrusted_certificate};
pub use keys::Lease;
pub use proto::SnapshotChunk;
