//! `imgbuild etcdctl`: runs etcdctl with the cluster's endpoints and the administrator's
//! certificate.

use super::args::{EtcdctlArgs, GlobalArgs};
use super::cache;
use super::operate::ClusterConnection;
use crate::failure::Result;
use crate::interrupt;
use crate::terminal::Terminal;
use fs_err::os::unix::fs::OpenOptionsExt as _;
use imgbuild_base::Failure;
use imgbuild_engine::host_etcd;
use imgbuild_engine::output::private_temp_dir;
use imgbuild_engine::project::Project;
use std::io;
use std::path::{Path, PathBuf};
use std::process::Command;

/// Runs `imgbuild etcdctl`.
pub(super) fn etcdctl(terminal: &Terminal, global: &GlobalArgs, args: &EtcdctlArgs) -> Result<()> {
    let cluster = ClusterConnection::to_members(terminal, &args.cluster)?;
    let dir = private_temp_dir("imgbuild-")?.remove_even_after_kill()?;
    let mut program = etcdctl_command(terminal, global, args, dir.path())?;
    let credentials = &cluster.credentials;
    let file = |name: &str, text: &[u8]| write_private(&dir.path().join(name), text);
    let endpoints: Vec<String> = cluster
        .addresses
        .iter()
        .map(|place| place.endpoint.to_string())
        .collect();
    program
        .env("ETCDCTL_ENDPOINTS", endpoints.join(","))
        .env("ETCDCTL_CACERT", file("ca.crt", &credentials.ca)?)
        .env(
            "ETCDCTL_CERT",
            file("client.crt", &credentials.certificate)?,
        )
        .env("ETCDCTL_KEY", file("client.key", &credentials.key)?)
        .args(&args.words);
    let status = interrupt::run_until_interrupted(&mut program)
        .map_err(|error| Failure::Other.error(format!("starting etcdctl: {error}")))?
        .status;
    if interrupt::is_pending() {
        drop(dir);
        std::process::exit(interrupt::EXIT_CODE);
    }
    if status.success() {
        Ok(())
    } else {
        Err(Failure::Cluster.error(format!("etcdctl exited with {status}")))
    }
}

/// Returns the etcdctl of the cluster's release, falling back to an installed one if it is
/// unavailable for this machine.
fn etcdctl_command(
    terminal: &Terminal,
    global: &GlobalArgs,
    args: &EtcdctlArgs,
    dir: &Path,
) -> Result<Command> {
    let events = terminal.events();
    let mut project = Project::find(&args.cluster.name)?;
    let lock = project.existing_lock()?;
    lock.inputs.revert_unlocked(&mut project.recipe);
    let resources = cache::resource_options(terminal, global)?;
    match host_etcd::etcdctl(&project.recipe, &lock, &resources, &events, dir) {
        Ok(program) => Ok(program),
        Err(error) => match which::which("etcdctl").ok() {
            Some(program) => Ok(Command::new(program)),
            None => Err(error),
        },
    }
}

/// Writes a file that only the current user can read.
fn write_private(path: &Path, text: &[u8]) -> io::Result<PathBuf> {
    let mut options = fs_err::OpenOptions::new();
    options.write(true).create_new(true).mode(0o600);
    io::Write::write_all(&mut options.open(path)?, text)?;
    Ok(path.to_owned())
}
