//! Copies of single members' data, for finding the survivor among them.

use super::database::{Database, History};
use super::members::LockedMember;
use crate::api::EtcdClient;
use crate::api::addresses::MemberAddress;
use crate::node::{NodeError, RemoteNode};
use crate::restore::backup;
use crate::snapshot::{self, Snapshot};
use crate::survey::Survey;
use imgbuild_base::{
    AnyError, ByteSize, Digest, Failure, Hashed, Untrusted, counted, event::Unit, with_causes,
};
use imgbuild_engine::output::PendingFile;
use imgbuild_engine::project::request::BuildRequest;
use std::io::{self, Read as _, Seek as _, Write as _};
use std::path::PathBuf;

/// A SHA-256 in hexadecimal, and a newline.
const DIGEST_LINE_LEN: u64 = 65;
/// The number of keys that help the user to recognise the data.
const SHOWN_KEYS: usize = 3;

/// A member's data, as a snapshot in the output directory.
pub(super) struct MemberData {
    pub(super) file: PathBuf,
    pub(super) snapshot: Snapshot,
    pub(super) history: History,
    pub(super) has_leader: bool,
}

/// The state of a member's disk.
pub(super) enum DiskData {
    Blank,
    Saved(MemberData),
    /// With the reason.
    Unknown(&'static str),
}

fn choose_file(request: &BuildRequest, prefix: &str, node: &str) -> Result<PathBuf, AnyError> {
    let name = format!("{prefix}data-of-{node}");
    Ok(backup::unused_path(backup::output_dir(request)?, &name))
}

impl MemberData {
    /// Asks the member's etcd, whichever cluster it is in. Returns `None` if it sends no usable snapshot.
    pub(super) fn save_from_etcd(
        request: &BuildRequest,
        client: &EtcdClient,
        address: &MemberAddress,
        prefix: &str,
    ) -> Result<Option<Self>, AnyError> {
        let survey = Survey::take(client, std::slice::from_ref(address));
        let Some((member, _)) = survey.responding().find(|(_, status)| !status.is_learner) else {
            return Ok(None);
        };
        let node = address.node.as_ref().unwrap_or(&member.name).clone();
        let (file, has_leader) = (choose_file(request, prefix, &node)?, member.is_serving());
        let save = || -> Result<_, AnyError> {
            let snapshot = snapshot::save(client, &survey.into(), &file, None, &request.events)?;
            let history = Database::open(fs_err::File::open(&file)?.file())?.read_history()?;
            Ok((snapshot, history))
        };
        let (mut snapshot, history) = match save() {
            Ok(saved) => saved,
            // One damaged member must not keep the survivor from being restored.
            Err(error) => {
                let cause = with_causes(&*error);
                request
                    .events
                    .warn(format!("cannot use the snapshot of {node}: {cause}"));
                return Ok(None);
            }
        };
        snapshot.member = node;
        Ok(Some(Self {
            file,
            snapshot,
            history,
            has_leader,
        }))
    }

    /// Asks the node's agent. After a restart, etcd serves no client until it has a quorum.
    pub(super) fn save_from_disk(
        request: &BuildRequest,
        member: &LockedMember<'_>,
        prefix: &str,
    ) -> Result<DiskData, AnyError> {
        let LockedMember { node, agent, .. } = member;
        let file = choose_file(request, prefix, agent.name)?;
        Self::save_from_directory(request, agent, node.etcd.data_dir.as_str(), file)
    }

    /// Saves the database in `dir`, which is etcd's data directory or was moved aside from it.
    pub(super) fn save_from_directory(
        request: &BuildRequest,
        agent: &RemoteNode<'_>,
        dir: &str,
        file: PathBuf,
    ) -> Result<DiskData, AnyError> {
        let pending = PendingFile::begin(&file)?;
        let mut copy = pending.file();
        let what = format!("looking for data on {}", agent.name);
        let task = request.events.start(what, None, Unit::Bytes);
        let downloaded = agent.download_database(dir, &mut copy, &task);
        task.done();
        match downloaded {
            Err(error) if matches!(error.downcast_ref(), Some(NodeError::Outdated(_))) => {
                return Ok(DiskData::Unknown("its system is too old to send its data"));
            }
            downloaded => downloaded?,
        }
        let Some(length) = copy.metadata()?.len().checked_sub(DIGEST_LINE_LEN) else {
            return Ok(DiskData::Blank);
        };
        let (digest, mut line) = (hash_start(copy, length)?, Vec::new());
        copy.read_to_end(&mut line)?;
        if line != format!("{digest}\n").as_bytes() {
            let text = format!("the data of {} changed while it was copied", agent.name);
            return Err(Failure::Cluster.error(text).hint("run the command again"));
        }
        let read = Database::open(copy.file())
            .and_then(|database| Ok((database.size(), database.read_history()?)));
        let (size, history) = match read {
            Err(error) if error.kind() == io::ErrorKind::InvalidData => {
                return Ok(DiskData::Unknown("its database is damaged"));
            }
            read => read?,
        };
        // A snapshot is the database and its digest.
        copy.set_len(size)?;
        let sha256 = hash_start(copy, size)?;
        copy.write_all(sha256.as_bytes())?;
        let snapshot = Snapshot {
            member: agent.name.to_owned(),
            revision: None,
            size: copy.metadata()?.len(),
            sha256,
        };
        pending.persist_new()?;
        Ok(DiskData::Saved(Self {
            file,
            snapshot,
            history,
            has_leader: false,
        }))
    }

    /// Returns a line for the user who must choose between copies.
    pub(super) fn describe(&self) -> Result<String, AnyError> {
        let keys = Database::open(fs_err::File::open(&self.file)?.file())?.list_keys()?;
        let mut text = counted(keys.len(), "key");
        for (index, key) in keys.iter().take(SHOWN_KEYS).enumerate() {
            let separator = if index == 0 { " such as" } else { "," };
            text += &format!("{separator} {}", Untrusted(&String::from_utf8_lossy(key)));
        }
        Ok(format!(
            "{}: revision {}, {}, {text}; saved as {}",
            self.snapshot.member,
            self.history.revision,
            ByteSize::bytes(self.snapshot.size),
            self.file.display()
        ))
    }
}

/// Hashes the first `length` bytes, and leaves the file's position after them.
fn hash_start(mut file: &fs_err::File, length: u64) -> io::Result<Digest> {
    file.rewind()?;
    let mut hashed = Hashed::new(io::sink());
    io::copy(&mut file.take(length), &mut hashed)?;
    Ok(hashed.finish().0)
}
