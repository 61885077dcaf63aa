//! A client for etcd's gRPC API.
//!
//! `channel` makes the gRPC calls, `proto` declares etcd's messages, and `answers` defines the
//! types returned to callers. etcd's JSON gateway is not used, because it does not accept client
//! certificates as user credentials once authentication is enabled.

pub mod addresses;
mod answers;
mod channel;
mod client;
mod credentials;
mod endpoint;
mod error;
mod handshake;
mod keys;
mod proto;
mod roles;
mod users;

pub(crate) use answers::KeyHash;
pub use answers::{Alarm, AlarmKind, EndpointStatus, KeyAccess, Member, MemberId};
pub use client::{ConnectionInfo, EtcdClient, SnapshotChunks};
pub use credentials::Credentials;
pub use endpoint::{Endpoint, EndpointError};
pub use error::{ApiError, CredentialsError, is_connection_refused};
pub(crate) use error::{
    EXPIRED_HINT, WRONG_CLUSTER_HINT, expiry_date, is_refused_as_expired, is_refused_certificate,
    is_untrusted_certificate, start_date,
};
pub(crate) use handshake::Handshake;
pub use keys::Lease;
pub use proto::SnapshotChunk;
pub(crate) use users::{AuthState, Grant};
