//! A Debian that runs from RAM, which `rescue.sh` builds.

use super::pc::{ADDRESS, Pc};
use crate::support::fixtures::inputs::{object, packages};
use crate::support::{must, repository, shared_store};
use imgbuild_base::Digest;
use std::path::{Path, PathBuf};
use std::process::Command;

const ADD_KEYS: &str = "mkdir -p keys/etc/ssh
    ssh-keygen -q -N '' -t ed25519 -f key; cp key.pub keys/etc/ssh/authorized_keys
    ssh-keygen -q -N '' -t ed25519 -f keys/etc/ssh/ssh_host_ed25519_key
    ssh-keygen -lf keys/etc/ssh/*.pub | cut -d ' ' -f 2 >fingerprint
    echo \"* $(cat keys/etc/ssh/*.pub)\" >known_hosts
    (cat rescue/initrd; cd keys; find etc -type f | cpio --quiet -o -H newc) >initrd";

/// Gives the PC the directory `rescue`, and the file `initrd` with new keys.
pub(super) fn prepare_rescue_system(pc: &Pc) {
    let system = build_rescue_system(&pc.path("physical.lock"));
    fs_err::os::unix::fs::symlink(system, pc.path("rescue")).unwrap();
    pc.sh(ADD_KEYS);
}

/// Builds the rescue system once for all test runs.
fn build_rescue_system(lock: &Path) -> PathBuf {
    let script = repository().join("tests/long/installs/rescue.sh");
    let name = format!("rescue-{}", Digest::of(&fs_err::read(&script).unwrap()));
    let dir = Path::new(env!("CARGO_TARGET_TMPDIR")).join(name);
    static BUILDING: std::sync::Mutex<()> = std::sync::Mutex::new(());
    let _guard = BUILDING.lock().unwrap();
    if !dir.join("initrd").exists() {
        let _ = fs_err::remove_dir_all(&dir);
        fs_err::create_dir(&dir).unwrap();
        let mut packages = packages(lock).into_iter();
        let kernel = packages.find(|package| package.name.starts_with("linux-image-6"));
        let kernel = object(&shared_store(), &kernel.unwrap().sha256);
        must(Command::new("sh").args([&script, &dir, &kernel]));
    }
    dir
}

pub(super) fn ssh(pc: &Pc, script: &str) -> Command {
    let mut ssh = pc.command("ssh");
    ssh.args([
        "-Fnone",
        "-ikey",
        "-oUserKnownHostsFile=known_hosts",
        "-oBatchMode=yes",
        "-oConnectTimeout=120",
    ]);
    ssh.args(["-lroot", ADDRESS, script]);
    ssh
}

pub(super) fn install(pc: &Pc, user: &str, arguments: &str) -> Command {
    let fingerprint = pc.sh("cat fingerprint");
    pc.imgbuild(&format!(
        "install {arguments} {user}@{ADDRESS} --host-key {fingerprint} --ssh-option IdentityFile=key"
    ))
}
