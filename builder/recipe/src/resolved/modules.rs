//! The rule behind `kernel_modules = "auto"`.

use super::edition::Edition;
use super::file::UserFile;
use super::system::System;

/// Files and directories for greetings, logins and trusted CAs, which need no kernel module.
/// Adding one takes modules away from locked recipes, so it needs a new edition.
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
    pub(crate) fn may_need_modules(&self, edition: Edition) -> bool {
        let mut files = self.files.iter();
        !self.artifacts.is_empty()
            || self.base.named_packages().next().is_some()
            || !self.units.is_empty()
            || files.any(|file| edition.is_first() || !is_harmless(file))
    }
}

fn is_harmless(file: &UserFile) -> bool {
    !file.mode().is_executable() && HARMLESS.iter().any(|place| file.path.is_within(place))
}
