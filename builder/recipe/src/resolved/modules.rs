//! The rule behind `kernel_modules = "auto"`.

use super::file::UserFile;
use super::system::System;

/// Files and directories for greetings, logins and trusted CAs, which need no kernel module.
/// Adding one would take modules away from running nodes.
const HARMLESS: [&str; 9] = [
    "etc/issue",
    "etc/issue.d",
    "etc/issue.net",
    "etc/motd",
    "etc/motd.d",
    "etc/profile.d",
    "etc/ssh",
    "etc/sudoers.d",
    "usr/local/share/ca-certificates",
];

impl System {
    /// Whether the recipe adds anything that could use any kernel module.
    pub(crate) fn may_need_modules(&self) -> bool {
        let mut files = self.files.iter();
        !self.artifacts.is_empty()
            || self.base.named_packages().next().is_some()
            || !self.units.is_empty()
            || files.any(|file| !is_harmless(file))
    }
}

fn is_harmless(file: &UserFile) -> bool {
    !file.mode().is_executable() && HARMLESS.iter().any(|place| file.path.is_within(place))
}
