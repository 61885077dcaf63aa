//! One member, asked through etcd's API.
//!
//! `channel` calls over gRPC, `message` has the form of what is asked and answered, and `answers` the
//! fields of etcd's messages, by their numbers in its `rpc.proto`. It is not the JSON gateway that etcd
//! has next to it: once its users are in use, that takes no certificate for one of them.

mod answers;
mod channel;
mod client;
mod endpoint;
mod error;
mod keys;
mod message;
mod roles;

pub use answers::{Alarm, AlarmKind, EndpointStatus, KeyAccess, Member, MemberId, SnapshotChunk};
pub use client::{ConnectionInfo, EtcdClient, SnapshotChunks};
pub use endpoint::{Endpoint, EndpointError};
pub use error::{ApiError, CredentialsError};
pub(crate) use error::{STRANGER, is_untrusted_certificate};
pub use keys::Lease;
