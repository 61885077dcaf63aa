//! Identifies the user who ran sudo(8), in order to use their store and make them the owner of new
//! files.

use caps::{CapSet, Capability};
use nix::unistd::{Gid, Uid, User, getgrouplist, setgroups, setresgid, setresuid};
use std::error::Error;
use std::ffi::CString;
use std::os::unix::fs::MetadataExt as _;
use std::path::PathBuf;

/// Capabilities kept after dropping root: accessing files and devices regardless of owner, and
/// making the kernel reread a partition table (`BLKRRPART`).
const KEPT_CAPABILITIES: [Capability; 4] = [
    Capability::CAP_DAC_OVERRIDE,
    Capability::CAP_DAC_READ_SEARCH,
    Capability::CAP_FOWNER,
    Capability::CAP_SYS_ADMIN,
];

#[derive(Debug)]
pub(crate) struct SudoCaller {
    uid: Uid,
    gid: Gid,
    name: String,
    home: PathBuf,
}

impl SudoCaller {
    /// Reads the caller from sudo's environment variables. Returns `None` unless a non-root user
    /// became root.
    pub(crate) fn from_sudo() -> Option<Self> {
        let number = |name: &str| std::env::var(name).ok()?.parse().ok();
        let uid = Uid::from_raw(number("SUDO_UID")?);
        if uid.is_root() || !Uid::effective().is_root() {
            return None;
        }
        let user = User::from_uid(uid).ok().flatten();
        // Newer versions of sudo export the caller's home directory.
        let home = std::env::var_os("SUDO_HOME").map(PathBuf::from);
        Some(Self {
            uid,
            gid: Gid::from_raw(number("SUDO_GID")?),
            name: std::env::var("SUDO_USER").ok()?,
            home: home.or(user.map(|user| user.dir))?,
        })
    }

    /// Returns the store that this user would have without sudo, or `None` if `XDG_CACHE_HOME` is
    /// set.
    pub(crate) fn default_store(&self) -> Option<PathBuf> {
        let named = std::env::var_os("XDG_CACHE_HOME").is_some_and(|cache| !cache.is_empty());
        (!named).then(|| self.home.join(".cache/imgbuild"))
    }

    /// Switches to this user, who then owns new files and child processes. The process keeps only
    /// the capabilities in [`KEPT_CAPABILITIES`] (capabilities(7), "Effect of user ID changes"). Must be called
    /// before any other thread is started.
    pub(crate) fn become_owner(&self) -> Result<(), Box<dyn Error>> {
        let name = CString::new(self.name.as_str()).unwrap_or_default();
        let mut groups = getgrouplist(&name, self.gid)?;
        // Keep root's access to /dev/kvm, which speeds up QEMU.
        groups.extend(fs_err::metadata("/dev/kvm").map(|kvm| Gid::from_raw(kvm.gid())));
        let permitted = caps::read(None, CapSet::Permitted)?;
        let rights = KEPT_CAPABILITIES
            .into_iter()
            .filter(|right| permitted.contains(right))
            .collect();
        caps::securebits::set_keepcaps(true)?;
        setgroups(&groups)?;
        setresgid(self.gid, self.gid, self.gid)?;
        setresuid(self.uid, self.uid, self.uid)?;
        caps::set(None, CapSet::Effective, &rights)?;
        caps::set(None, CapSet::Permitted, &rights)?;
        Ok(())
    }
}
