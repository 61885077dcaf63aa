//! Provides a machine with a TPM or a key to unlock its encrypted state.

use fs_err::os::unix::fs::OpenOptionsExt as _;
use imgbuild_base::{AnyError, Epoch, Failure, Meta, Tree, TreePath};
use imgbuild_formats::disk::DiskImage;
use imgbuild_formats::fat;
use imgbuild_operate::process::ChildProcess;
use imgbuild_pki::PrivateText;
use std::error::Error;
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::Arc;
use std::time::{Duration, Instant};

/// Name of the TPM socket in the machine's directory.
pub(crate) const TPM_SOCKET: &str = "swtpm";
/// Timeout for swtpm to start listening.
const SWTPM_START_TIMEOUT: Duration = Duration::from_mins(1);

#[derive(Clone)]
pub enum UnlockMethod {
    Tpm,
    /// A key, passed to a VM by the hypervisor and to a Raspberry Pi on a storage medium.
    Key(Arc<PrivateText>),
}

impl std::fmt::Debug for UnlockMethod {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(match self {
            Self::Tpm => "Tpm",
            Self::Key(_) => "Key",
        })
    }
}

/// Starts swtpm for the machine whose directory is `scratch`. The TPM state persists in its `tpm`
/// subdirectory.
pub(crate) fn start_tpm(scratch: &Path) -> Result<ChildProcess, AnyError> {
    if !scratch.join("tpm").exists() {
        create_tpm(scratch)?;
    }
    let log = scratch.join("swtpm.log");
    let mut command = Command::new("swtpm");
    command
        .current_dir(scratch)
        .args(["socket", "--tpm2", "--tpmstate", "dir=tpm", "--ctrl"])
        .arg(format!("type=unixio,path={TPM_SOCKET}"))
        .stdin(Stdio::null())
        .stdout(Stdio::null())
        .stderr(fs_err::File::create(&log)?.into_parts().0);
    let mut tpm = ChildProcess::start(&mut command).map_err(missing_swtpm_error)?;
    let deadline = Instant::now() + SWTPM_START_TIMEOUT;
    while !scratch.join(TPM_SOCKET).exists() {
        if !tpm.is_running() || Instant::now() > deadline {
            let output = fs_err::read_to_string(&log)?;
            return Err(Failure::Cluster.error(format!("swtpm did not start: {}", output.trim())));
        }
        std::thread::sleep(Duration::from_millis(10));
    }
    Ok(tpm)
}

/// Creates a TPM with only the SHA-256 bank, like libvirt, because the firmware hashes the kernel
/// once per bank.
fn create_tpm(scratch: &Path) -> Result<(), AnyError> {
    fs_err::create_dir_all(scratch.join("tpm.new"))?;
    let output = Command::new("swtpm_setup")
        .current_dir(scratch)
        .args([
            "--tpm2",
            "--overwrite",
            "--tpmstate",
            "tpm.new",
            "--pcr-banks",
            "sha256",
        ])
        .output()
        .map_err(missing_swtpm_error)?;
    if !output.status.success() {
        let message = String::from_utf8_lossy(&output.stderr);
        return Err(Failure::Cluster.error(format!("swtpm_setup failed: {}", message.trim())));
    }
    Ok(fs_err::rename(
        scratch.join("tpm.new"),
        scratch.join("tpm"),
    )?)
}

fn missing_swtpm_error(error: io::Error) -> AnyError {
    let error = AnyError::from(error).while_doing("cannot emulate a TPM");
    error.hint("install the packages swtpm and swtpm-tools")
}

fn private_file(path: &Path) -> io::Result<fs_err::File> {
    fs_err::OpenOptions::new()
        .write(true)
        .create(true)
        .truncate(true)
        .mode(0o600)
        .open(path)
}

/// Writes the key to a file and returns its path.
pub(crate) fn key_file(key: &PrivateText, scratch: &Path) -> io::Result<PathBuf> {
    let path = scratch.join("state.key");
    private_file(&path)?.write_all(key.expose().as_bytes())?;
    Ok(path)
}

/// Writes the key to a FAT image labelled KEY.
pub(crate) fn write_key_medium(key: &PrivateText, scratch: &Path) -> io::Result<PathBuf> {
    let path = scratch.join("key.img");
    build_key_disk(key)
        .map_err(io::Error::other)?
        .write_sparse(&private_file(&path)?)?;
    Ok(path)
}

fn build_key_disk(key: &PrivateText) -> Result<DiskImage, Box<dyn Error + Send + Sync>> {
    // FAT timestamps start in 1980.
    let epoch = Epoch::from_u32(315_532_800);
    let mut files = Tree::new();
    files.put_file(
        TreePath::new("state.key")?,
        Meta::root(0o600, epoch),
        key.expose().to_owned(),
    );
    let options = fat::VolumeOptions {
        volume_id: 1,
        label: "KEY".parse()?,
        size: fat::SMALLEST,
        epoch,
        hidden_sectors: 0,
        last: Vec::new(),
    };
    Ok(DiskImage::new(
        options.size,
        fat::layout(&files, &options)?.extents,
    )?)
}
