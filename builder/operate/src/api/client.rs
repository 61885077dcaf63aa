use super::answers::{Alarm, EndpointStatus, KeyHash, Member, MemberId};
use super::channel::{self, MessageStream};
use super::credentials::Credentials;
use super::endpoint::Endpoint;
use super::error::{ApiError, CredentialsError};
use super::handshake::{Handshake, NoCertificate, shake_hands};
use super::proto::{self, SnapshotChunk};
use imgbuild_base::Epoch;
use imgbuild_pki::Certificate;
use prost::Message;
use reqwest::header::DATE;
use reqwest::tls::TlsInfo;
use reqwest::{Client as Http, Response};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use std::fmt;
use std::sync::Arc;
use std::time::{Duration, SystemTime, UNIX_EPOCH};
use time::OffsetDateTime;
use time::format_description::well_known::Rfc2822;
use tokio::runtime::Runtime;

/// Connection timeout. A TLS handshake can take seconds on a small, busy board.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
/// Timeout for cheap requests.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(20);
/// Idle timeout of pooled connections. Members restart while they are being watched, so only
/// back-to-back requests share a connection and its certificate.
const POOL_IDLE_TIMEOUT: Duration = Duration::from_millis(200);
/// Timeout for each chunk of a snapshot.
const CHUNK_TIMEOUT: Duration = Duration::from_mins(1);
/// Timeout for rewriting the whole database: enough for 2 GiB on the slowest SD card.
const REWRITE_TIMEOUT: Duration = Duration::from_mins(30);
/// Bytes a second that the slowest SD card reads from scattered pages.
const SLOWEST_READ_RATE: u64 = 2 << 20;

/// Details of the TLS connection to a member.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ConnectionInfo {
    /// Expiry of the member's server certificate.
    pub certificate_until: Option<Epoch>,
    /// Whether imgbuild has not issued that certificate, so that the member was set up by hand.
    pub is_foreign: bool,
}

/// A blocking client for the members of one cluster. Must not be called from async code.
#[derive(Clone)]
pub struct EtcdClient {
    runtime: Arc<Runtime>,
    /// Used for unary calls, and for plain HTTP requests to the same port.
    calls: Http,
    /// Used for snapshots: times out per read instead of per response.
    streaming: Http,
    tls: rustls::ClientConfig,
}

impl EtcdClient {
    /// Creates a client that trusts only the cluster's CA and presents the administrator's
    /// certificate.
    ///
    /// # Errors
    /// If the credentials are not valid PEM.
    pub fn new(credentials: &Credentials) -> Result<Self, CredentialsError> {
        let fail = |what, why: &dyn fmt::Display| CredentialsError {
            what,
            why: why.to_string(),
        };
        let mut roots = rustls::RootCertStore::empty();
        for ca in CertificateDer::pem_slice_iter(&credentials.ca) {
            let ca = ca.map_err(|e| fail("CA", &e))?;
            roots.add(ca).map_err(|e| fail("CA", &e))?;
        }
        let chain = CertificateDer::pem_slice_iter(&credentials.certificate)
            .collect::<Result<Vec<_>, _>>()
            .map_err(|e| fail("certificate", &e))?;
        let key = PrivateKeyDer::from_pem_slice(&credentials.key).map_err(|e| fail("key", &e))?;
        let provider = imgbuild_fetch::install_tls_provider();
        let mut tls = rustls::ClientConfig::builder_with_provider(provider)
            .with_safe_default_protocol_versions()
            .map_err(|e| fail("TLS", &e))?
            .with_root_certificates(roots)
            .with_client_auth_cert(chain, key)
            .map_err(|e| fail("certificate", &e))?;
        tls.alpn_protocols = vec![b"h2".to_vec()];
        let calls = || {
            Http::builder()
                .tls_info(true)
                .no_proxy()
                .connect_timeout(CONNECT_TIMEOUT)
                .pool_idle_timeout(POOL_IDLE_TIMEOUT)
                .tls_backend_preconfigured(tls.clone())
                .http2_prior_knowledge()
        };
        let runtime = tokio::runtime::Builder::new_multi_thread()
            .worker_threads(1)
            .enable_all()
            .build()
            .map_err(|e| fail("threads", &e))?;
        Ok(Self {
            runtime: Arc::new(runtime),
            calls: calls().build().map_err(|e| fail("HTTP", &e))?,
            streaming: (calls().read_timeout(CHUNK_TIMEOUT).build())
                .map_err(|e| fail("HTTP", &e))?,
            tls,
        })
    }

    /// Returns a member's status and details of the connection.
    pub fn status(&self, at: &Endpoint) -> Result<(EndpointStatus, ConnectionInfo), ApiError> {
        let (status, connection) = self
            .call_with_timeout::<proto::StatusResponse>(
                at,
                "Maintenance/Status",
                (),
                REQUEST_TIMEOUT,
            )
            .map_err(|error| self.explain_closed_connection(error))?;
        Ok((status.into(), connection))
    }

    pub(crate) fn shake_hands(&self, at: &Endpoint) -> Handshake {
        shake_hands(self.tls.clone(), at)
    }

    pub(crate) fn shake_hands_without_certificate(&self, at: &Endpoint) -> Handshake {
        let mut tls = self.tls.clone();
        tls.client_auth_cert_resolver = Arc::new(NoCertificate);
        shake_hands(tls, at)
    }

    /// Returns the certificate that a member presents to clients.
    pub(crate) fn read_certificate(&self, at: &Endpoint) -> Result<Option<Certificate>, ApiError> {
        let call = self
            .calls
            .post(channel::method_url(at, "Maintenance/Status"));
        let response = channel::send_request(at, call.timeout(REQUEST_TIMEOUT), ());
        Ok(find_certificate(&self.runtime.block_on(response)?))
    }

    fn explain_closed_connection(&self, error: ApiError) -> ApiError {
        if let ApiError::Silent { at, source } = &error
            && !source.is_connect()
            && !source.is_timeout()
            && let Handshake::Refused(why) = self.shake_hands(at)
        {
            return ApiError::Refused {
                at: at.clone(),
                why,
            };
        }
        error
    }

    /// Returns how many seconds a member's clock is ahead of ours. Uses `/version`, because gRPC
    /// responses have no `Date` header.
    pub fn clock_ahead(&self, at: &Endpoint) -> Option<i64> {
        let ask = self
            .calls
            .get(format!("{at}/version"))
            .timeout(REQUEST_TIMEOUT);
        clock_offset(&self.runtime.block_on(async { ask.send().await }).ok()?)
    }

    /// Returns the member list as `at` knows it, without consulting the other members.
    pub fn members(&self, at: &Endpoint) -> Result<Vec<Member>, ApiError> {
        let proto::MemberListResponse { members } =
            self.call_method(at, "Cluster/MemberList", ())?;
        Ok(members.into_iter().map(Member::from).collect())
    }

    /// Adds a non-voting learner with these peer URLs.
    pub fn add_learner(&self, at: &Endpoint, peer_urls: &[String]) -> Result<(), ApiError> {
        let request = proto::MemberAddRequest {
            peer_urls: peer_urls.to_vec(),
            is_learner: true,
        };
        self.call_method::<()>(at, "Cluster/MemberAdd", request)?;
        Ok(())
    }

    /// Changes the URLs at which the other members dial this one. Needs a quorum.
    pub fn update_peer_urls(
        &self,
        at: &Endpoint,
        member: MemberId,
        peer_urls: Vec<String>,
    ) -> Result<(), ApiError> {
        let id = member.0;
        let request = proto::MemberUpdateRequest { id, peer_urls };
        self.call_method::<()>(at, "Cluster/MemberUpdate", request)?;
        Ok(())
    }

    /// Promotes a learner that has caught up to a voting member.
    pub fn promote_learner(&self, at: &Endpoint, member: MemberId) -> Result<(), ApiError> {
        let question = proto::IdRequest { id: member.0 };
        self.call_method::<()>(at, "Cluster/MemberPromote", question)?;
        Ok(())
    }

    /// Removes a member from the cluster permanently.
    pub fn remove_member(&self, at: &Endpoint, member: MemberId) -> Result<(), ApiError> {
        let question = proto::IdRequest { id: member.0 };
        self.call_method::<()>(at, "Cluster/MemberRemove", question)?;
        Ok(())
    }

    /// Returns the active alarms. Needs a quorum.
    pub fn alarms(&self, at: &Endpoint) -> Result<Vec<Alarm>, ApiError> {
        let proto::AlarmResponse { alarms } = self.call_method(at, "Maintenance/Alarm", ())?;
        let alarms: Option<_> = alarms.iter().map(Alarm::from_proto).collect();
        alarms.ok_or_else(|| ApiError::invalid_response(at, "an unknown alarm"))
    }

    pub fn clear_alarm(&self, at: &Endpoint, alarm: Alarm) -> Result<(), ApiError> {
        let question = proto::AlarmRequest {
            action: proto::ALARM_DEACTIVATE,
            member_id: alarm.member.0,
            alarm: alarm.kind.proto_value(),
        };
        self.call_method::<()>(at, "Maintenance/Alarm", question)?;
        Ok(())
    }

    /// Performs a linearizable read, which waits until the member has applied all acknowledged
    /// writes. Returns its revision.
    pub fn catch_up(&self, at: &Endpoint) -> Result<u64, ApiError> {
        self.read_at(at, 0)
    }

    /// Reads as of `revision`, or of the latest for 0. Returns the latest revision.
    pub(crate) fn read_at(&self, at: &Endpoint, revision: u64) -> Result<u64, ApiError> {
        // etcd rejects an empty key, so use `\0`, which in this API means "from the first key".
        let question = proto::RangeRequest {
            key: vec![0],
            range_end: Vec::new(),
            revision,
            count_only: true,
        };
        let answer: proto::HeaderResponse = self.call_method(at, "KV/Range", question)?;
        Ok(answer.header.unwrap_or_default().revision)
    }

    /// Checks that the member serves linearizable reads. An authentication error counts as success,
    /// because etcd only returns one after catching up.
    pub fn check_serving(&self, at: &Endpoint) -> Result<(), ApiError> {
        match self.catch_up(at) {
            Err(error) if !error.is_denial() => Err(error),
            _ => Ok(()),
        }
    }

    /// Hashes a member's keys up to `revision`, or up to its latest. The member applies no writes
    /// meanwhile. `size` is that of its database, in bytes.
    pub(crate) fn hash_keys(
        &self,
        at: &Endpoint,
        revision: Option<u64>,
        size: u64,
    ) -> Result<KeyHash, ApiError> {
        let request = proto::HashKvRequest {
            revision: revision.unwrap_or(0),
        };
        let timeout = REQUEST_TIMEOUT + Duration::from_secs(size / SLOWEST_READ_RATE);
        let (response, _): (proto::HashKvResponse, _) =
            self.call_with_timeout(at, "Maintenance/HashKV", request, timeout)?;
        let latest = response.header.unwrap_or_default().revision;
        Ok(KeyHash {
            hash: response.hash,
            range: (response.compact_revision, revision.unwrap_or(latest)),
        })
    }

    /// Discards the history before `revision` on all members.
    pub fn compact(&self, at: &Endpoint, revision: u64) -> Result<(), ApiError> {
        let question = proto::CompactionRequest {
            revision,
            physical: true,
        };
        self.call_with_timeout::<()>(at, "KV/Compact", question, REWRITE_TIMEOUT)?;
        Ok(())
    }

    /// Rewrites a member's database to release unused space. The member serves no requests
    /// meanwhile.
    pub fn defragment(&self, at: &Endpoint) -> Result<(), ApiError> {
        self.call_with_timeout::<()>(at, "Maintenance/Defragment", (), REWRITE_TIMEOUT)?;
        Ok(())
    }

    /// Transfers leadership from the member at `at` to the member `to`.
    pub fn move_leader(&self, at: &Endpoint, to: MemberId) -> Result<(), ApiError> {
        let question = proto::IdRequest { id: to.0 };
        self.call_method::<()>(at, "Maintenance/MoveLeader", question)?;
        Ok(())
    }

    /// Starts a downgrade of the storage schema to an older minor version, such as `3.5`.
    pub fn downgrade(&self, at: &Endpoint, minor: &str) -> Result<(), ApiError> {
        let question = proto::DowngradeRequest {
            action: proto::DOWNGRADE_ENABLE,
            version: minor.to_owned(),
        };
        self.call_method::<()>(at, "Maintenance/Downgrade", question)?;
        Ok(())
    }

    /// Streams a snapshot of a member's database.
    pub fn snapshot(&self, at: &Endpoint) -> Result<SnapshotChunks, ApiError> {
        let call = self
            .streaming
            .post(channel::method_url(at, "Maintenance/Snapshot"));
        let response = channel::send_request(at, call, ());
        Ok(SnapshotChunks {
            at: at.clone(),
            messages: MessageStream::of(at, self.runtime.block_on(response)?),
            runtime: Arc::clone(&self.runtime),
        })
    }

    pub(super) fn call_method<A: Message + Default>(
        &self,
        at: &Endpoint,
        what: &str,
        question: impl Message,
    ) -> Result<A, ApiError> {
        let (answer, _) = self.call_with_timeout(at, what, question, REQUEST_TIMEOUT)?;
        Ok(answer)
    }

    fn call_with_timeout<A: Message + Default>(
        &self,
        at: &Endpoint,
        what: &str,
        question: impl Message,
        patience: Duration,
    ) -> Result<(A, ConnectionInfo), ApiError> {
        let call = self
            .calls
            .post(channel::method_url(at, what))
            .timeout(patience);
        self.runtime.block_on(async {
            let response = channel::send_request(at, call, question).await?;
            let connection = connection_info(&response);
            let answer = MessageStream::of(at, response).read_single().await?;
            Ok((answer, connection))
        })
    }
}

fn find_certificate(response: &Response) -> Option<Certificate> {
    let der = response.extensions().get::<TlsInfo>()?.peer_certificate()?;
    Certificate::from_der(der.to_vec()).ok()
}

fn connection_info(response: &Response) -> ConnectionInfo {
    let certificate = find_certificate(response);
    ConnectionInfo {
        is_foreign: certificate
            .as_ref()
            .is_some_and(|leaf| !leaf.is_from_imgbuild()),
        certificate_until: certificate.map(|certificate| certificate.validity().not_after()),
    }
}

/// Returns how many seconds the response's `Date` header is ahead of our clock.
fn clock_offset(response: &Response) -> Option<i64> {
    let date = response.headers().get(DATE)?.to_str().ok()?;
    let theirs = OffsetDateTime::parse(date, &Rfc2822).ok()?.unix_timestamp();
    let ours = SystemTime::now().duration_since(UNIX_EPOCH).ok()?.as_secs();
    Some(theirs - i64::try_from(ours).ok()?)
}

/// An iterator over the chunks of a snapshot.
pub struct SnapshotChunks {
    at: Endpoint,
    messages: MessageStream,
    runtime: Arc<Runtime>,
}

impl Iterator for SnapshotChunks {
    type Item = Result<SnapshotChunk, ApiError>;

    fn next(&mut self) -> Option<Self::Item> {
        let message = self.runtime.block_on(self.messages.next());
        let part = message.transpose()?.and_then(|message| {
            SnapshotChunk::decode(message).map_err(|why| ApiError::invalid_response(&self.at, why))
        });
        Some(part)
    }
}
