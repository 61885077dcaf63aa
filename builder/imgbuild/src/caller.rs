//! Finds the user who ran sudo(8): their store is used, and they own the new files.

use caps::{CapSet, Capability};
use nix::unistd::{Gid, Uid, User, getgrouplist, setgroups, setresgid, setresuid};
use std::error::Error;
use std::ffi::CString;
use std::os::unix::fs::MetadataExt as _;
use std::path::PathBuf;

/// What is kept of root's rights: reading and writing files and devices of any owner, and
/// telling the kernel that a device has other partitions now (`BLKRRPART`).
const KEPT: [Capability; 4] = [
    Capability::CAP_DAC_OVERRIDE,
    Capability::CAP_DAC_READ_SEARCH,
    Capability::CAP_FOWNER,
    Capability::CAP_SYS_ADMIN,
];

#[derive(Debug)]
pub(crate) struct Caller {
    uid: Uid,
    gid: Gid,
    name: String,
    home: PathBuf,
}

impl Caller {
    /// From sudo's variables; `None` unless another user has become root.
    pub(crate) fn find() -> Option<Self> {
        let number = |name: &str| std::env::var(name).ok()?.parse().ok();
        let uid = Uid::from_raw(number("SUDO_UID")?);
        if uid.is_root() || !Uid::effective().is_root() {
            return None;
        }
        let user = User::from_uid(uid).ok().flatten();
        // Newer versions of sudo say where the caller's home is.
        let home = std::env::var_os("SUDO_HOME").map(PathBuf::from);
        Some(Self {
            uid,
            gid: Gid::from_raw(number("SUDO_GID")?),
            name: std::env::var("SUDO_USER").ok()?,
            home: home.or(user.map(|user| user.dir))?,
        })
    }

    /// The store that this user has without sudo, unless the environment names one.
    pub(crate) fn store(&self) -> Option<PathBuf> {
        let named = std::env::var_os("XDG_CACHE_HOME").is_some_and(|cache| !cache.is_empty());
        (!named).then(|| self.home.join(".cache/imgbuild"))
    }

    /// From now on files belong to this user, and programs that are started run as this user.
    /// This process keeps of root's rights what is in [`KEPT`] (capabilities(7), "Effect of user ID
    /// changes"). To be called before there is any other thread.
    pub(crate) fn become_owner(&self) -> Result<(), Box<dyn Error>> {
        let name = CString::new(self.name.as_str()).unwrap_or_default();
        let mut groups = getgrouplist(&name, self.gid)?;
        // QEMU is faster with it, and root may use it.
        groups.extend(fs_err::metadata("/dev/kvm").map(|kvm| Gid::from_raw(kvm.gid())));
        let permitted = caps::read(None, CapSet::Permitted)?;
        let rights = KEPT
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
