//! Fetches the data on a member's disk, from `agent.d/saved-data`.

use super::{NodeError, RemoteNode, StateError, pipe_stdio};
use imgbuild_base::event::Task;
use imgbuild_base::{AnyError, TreePath};
use std::io::{Read as _, Write};

/// Bytes received between progress updates.
const CHUNK_SIZE: usize = 256 << 10;

impl RemoteNode<'_> {
    /// Returns the name and size of each snapshot in `dir`.
    pub(crate) fn list_snapshots(&self, dir: &TreePath) -> Result<Vec<(String, u64)>, NodeError> {
        // This finds the user name.
        self.boot_state()?;
        let list = self.request(&format!("list-snapshots {dir}"))?;
        let parse = |line: &str| {
            let (name, size) = line.split_once(' ')?;
            Some((name.to_owned(), size.parse().ok()?))
        };
        let snapshots: Option<_> = list.lines().map(parse).collect();
        snapshots.ok_or_else(|| self.reply_error(StateError(list)))
    }

    pub(crate) fn download_snapshot(
        &self,
        dir: &TreePath,
        name: &str,
        to: &mut dyn Write,
        progress: &Task,
    ) -> Result<(), AnyError> {
        self.download(&format!("send-snapshot {dir} {name}"), to, progress)
    }

    /// Writes etcd's database, followed by a line with its SHA-256, or nothing if there is none.
    pub(crate) fn download_database(
        &self,
        data_dir: &str,
        to: &mut dyn Write,
        progress: &Task,
    ) -> Result<(), AnyError> {
        self.download(&format!("send-database {data_dir}"), to, progress)
    }

    fn download(&self, words: &str, to: &mut dyn Write, progress: &Task) -> Result<(), AnyError> {
        let login = self.login();
        let ssh = pipe_stdio(self.ssh_command(login, &[]).arg(words)).spawn();
        let mut ssh = ssh.map_err(NodeError::NoSsh)?;
        let mut copy = || -> std::io::Result<()> {
            // Dropping it ends ssh, if the copy fails.
            let Some(mut from) = ssh.stdout.take() else {
                return Ok(());
            };
            let mut chunk = vec![0; CHUNK_SIZE];
            loop {
                let length = from.read(&mut chunk)?;
                if length == 0 {
                    return Ok(());
                }
                to.write_all(&chunk[..length])?;
                progress.advance(length as u64);
            }
        };
        let copied = copy();
        let output = ssh.wait_with_output().map_err(NodeError::NoSsh)?;
        copied?;
        self.check_output(login, &output)?;
        Ok(())
    }
}
