use super::answers::{Alarm, EndpointStatus, Member, MemberId};
use super::channel::{self, Messages};
use super::endpoint::Endpoint;
use super::error::{ApiError, CredentialsError};
use super::proto::{self, SnapshotChunk};
use crate::access::Credentials;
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

/// How long a member may take to accept a connection: a handshake takes a busy small board seconds.
const CONNECT: Duration = Duration::from_secs(10);
/// How long it may take over a question that costs it nothing.
const ANSWER: Duration = Duration::from_secs(20);
/// How long a connection waits for the next question. Members come and go while they are watched, and
/// what a connection tells of them is to be new: only questions that follow at once share one.
const SAME: Duration = Duration::from_millis(200);
/// How long each part of its database may take.
const PART: Duration = Duration::from_secs(60);
/// How long it may take over writing its whole database again: 2 GiB on the slowest card.
const REWRITE: Duration = Duration::from_secs(30 * 60);

/// What the connection to a member tells of it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ConnectionInfo {
    /// When the certificate ends that it shows.
    pub certificate_until: Option<Epoch>,
}

/// Asks the members of one cluster. Not for use by asynchronous code: it waits for their answers.
#[derive(Clone)]
pub struct EtcdClient {
    runtime: Arc<Runtime>,
    /// For calls, and for what is served without gRPC at the same port.
    calls: Http,
    /// Waits for each part of an answer, and not for its end.
    streaming: Http,
}

impl EtcdClient {
    /// A client that trusts the cluster's CA only and shows the administrator's certificate.
    ///
    /// # Errors
    /// When a PEM text cannot be read.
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
        let provider = Arc::new(rustls::crypto::ring::default_provider());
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
                .connect_timeout(CONNECT)
                .pool_idle_timeout(SAME)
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
            streaming: (calls().read_timeout(PART).build()).map_err(|e| fail("HTTP", &e))?,
        })
    }

    /// How a member is, and what the connection tells.
    pub fn status(&self, at: &Endpoint) -> Result<(EndpointStatus, ConnectionInfo), ApiError> {
        let (status, connection) =
            self.call::<proto::StatusResponse>(at, "Maintenance/Status", (), ANSWER)?;
        Ok((status.into(), connection))
    }

    /// By how many seconds a member's clock is ahead of this machine's, if it tells: what answers calls
    /// leaves the date out, and what answers the rest does not.
    #[must_use]
    pub fn clock_ahead(&self, at: &Endpoint) -> Option<i64> {
        let ask = self.calls.get(format!("{at}/version")).timeout(ANSWER);
        clock(&self.runtime.block_on(async { ask.send().await }).ok()?)
    }

    /// The members that the one at `at` knows of; it does not ask the others.
    pub fn members(&self, at: &Endpoint) -> Result<Vec<Member>, ApiError> {
        let proto::MemberListResponse { members } = self.ask(at, "Cluster/MemberList", ())?;
        Ok(members.into_iter().map(Member::from).collect())
    }

    /// Has the cluster wait for a member at these URLs, which gets no vote before it is promoted.
    pub fn add_learner(&self, at: &Endpoint, peer_urls: &[String]) -> Result<(), ApiError> {
        let request = proto::MemberAddRequest {
            peer_urls: peer_urls.to_vec(),
            is_learner: true,
        };
        self.ask::<()>(at, "Cluster/MemberAdd", request)?;
        Ok(())
    }

    /// Gives a learner that has caught up its vote.
    pub fn promote(&self, at: &Endpoint, member: MemberId) -> Result<(), ApiError> {
        let question = proto::IdRequest { id: member.0 };
        self.ask::<()>(at, "Cluster/MemberPromote", question)?;
        Ok(())
    }

    /// Takes a member out of the cluster for good.
    pub fn remove(&self, at: &Endpoint, member: MemberId) -> Result<(), ApiError> {
        let question = proto::IdRequest { id: member.0 };
        self.ask::<()>(at, "Cluster/MemberRemove", question)?;
        Ok(())
    }

    /// The alarms that are on; takes a quorum.
    pub fn alarms(&self, at: &Endpoint) -> Result<Vec<Alarm>, ApiError> {
        let proto::AlarmResponse { alarms } = self.ask(at, "Maintenance/Alarm", ())?;
        let alarms: Option<_> = alarms.iter().map(Alarm::from_proto).collect();
        alarms.ok_or_else(|| ApiError::invalid_response(at, "an unknown alarm"))
    }

    /// Switches an alarm off.
    pub fn clear_alarm(&self, at: &Endpoint, alarm: Alarm) -> Result<(), ApiError> {
        let question = proto::AlarmRequest {
            action: proto::ALARM_DEACTIVATE,
            member_id: alarm.member.0,
            alarm: alarm.kind.number(),
        };
        self.ask::<()>(at, "Maintenance/Alarm", question)?;
        Ok(())
    }

    /// Waits until the member has everything that the cluster has acknowledged before, and returns
    /// its revision: a read through a quorum.
    pub fn catch_up(&self, at: &Endpoint) -> Result<u64, ApiError> {
        // A key that none can have: keys are not empty, but for this API's "from the first on".
        let question = proto::RangeRequest {
            key: vec![0],
            range_end: Vec::new(),
            count_only: true,
        };
        let answer: proto::HeaderResponse = self.ask(at, "KV/Range", question)?;
        Ok(answer.header.unwrap_or_default().revision)
    }

    /// Whether the member serves as [`Self::catch_up`] asks it to. Where etcd's users are in use and
    /// none of them asks here, it says so only when it has caught up.
    pub fn serves(&self, at: &Endpoint) -> Result<(), ApiError> {
        match self.catch_up(at) {
            Err(error) if !error.is_denial() => Err(error),
            _ => Ok(()),
        }
    }

    /// Forgets the versions of keys before `revision`, on all members.
    pub fn compact(&self, at: &Endpoint, revision: u64) -> Result<(), ApiError> {
        let question = proto::CompactionRequest {
            revision,
            physical: true,
        };
        self.call::<()>(at, "KV/Compact", question, REWRITE)?;
        Ok(())
    }

    /// Writes a member's database again without what is not in use. The member serves nobody
    /// meanwhile.
    pub fn defragment(&self, at: &Endpoint) -> Result<(), ApiError> {
        self.call::<()>(at, "Maintenance/Defragment", (), REWRITE)?;
        Ok(())
    }

    /// Lets the leader, at `at`, hand over to another member.
    pub fn move_leader(&self, at: &Endpoint, to: MemberId) -> Result<(), ApiError> {
        let question = proto::IdRequest { id: to.0 };
        self.ask::<()>(at, "Maintenance/MoveLeader", question)?;
        Ok(())
    }

    /// Has the members write their data as an older minor version does, such as `3.5`.
    pub fn downgrade(&self, at: &Endpoint, minor: &str) -> Result<(), ApiError> {
        let question = proto::DowngradeRequest {
            action: proto::DOWNGRADE_ENABLE,
            version: minor.to_owned(),
        };
        self.ask::<()>(at, "Maintenance/Downgrade", question)?;
        Ok(())
    }

    /// A member's database as it is now, in parts.
    pub fn snapshot(&self, at: &Endpoint) -> Result<SnapshotChunks, ApiError> {
        let call = self
            .streaming
            .post(channel::url(at, "Maintenance/Snapshot"));
        let response = channel::ask(at, call, ());
        Ok(SnapshotChunks {
            at: at.clone(),
            messages: Messages::of(at, self.runtime.block_on(response)?),
            runtime: Arc::clone(&self.runtime),
        })
    }

    pub(super) fn ask<A: Message + Default>(
        &self,
        at: &Endpoint,
        what: &str,
        question: impl Message,
    ) -> Result<A, ApiError> {
        let (answer, _) = self.call(at, what, question, ANSWER)?;
        Ok(answer)
    }

    fn call<A: Message + Default>(
        &self,
        at: &Endpoint,
        what: &str,
        question: impl Message,
        patience: Duration,
    ) -> Result<(A, ConnectionInfo), ApiError> {
        let call = self.calls.post(channel::url(at, what)).timeout(patience);
        self.runtime.block_on(async {
            let response = channel::ask(at, call, question).await?;
            let connection = connection(&response);
            let answer = Messages::of(at, response).only().await?;
            Ok((answer, connection))
        })
    }
}

fn connection(response: &Response) -> ConnectionInfo {
    let info = response.extensions().get::<TlsInfo>();
    let shown = info.and_then(|info| info.peer_certificate());
    let certificate = shown.and_then(|der| Certificate::from_der(der.to_vec()).ok());
    ConnectionInfo {
        certificate_until: certificate.map(|certificate| certificate.validity().not_after()),
    }
}

/// By how many seconds the clock is ahead that wrote the answer's date.
fn clock(response: &Response) -> Option<i64> {
    let date = response.headers().get(DATE)?.to_str().ok()?;
    let theirs = OffsetDateTime::parse(date, &Rfc2822).ok()?.unix_timestamp();
    let ours = SystemTime::now().duration_since(UNIX_EPOCH).ok()?.as_secs();
    Some(theirs - i64::try_from(ours).ok()?)
}

/// The parts of a snapshot as they arrive.
pub struct SnapshotChunks {
    at: Endpoint,
    messages: Messages,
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
