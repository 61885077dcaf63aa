//! deb-systemd-helper(1p), which enables units for packages and records having done so, so that an
//! administrator's choices survive upgrades.

use super::access;
use super::enablement::{self, ServiceManager};
use crate::{CommandStatus, FileSystem, InterpretError, Invocation};

/// The helper's state directories for one kind of manager.
struct HelperState {
    manager: ServiceManager,
    enabled: &'static str,
    masked: &'static str,
}

impl HelperState {
    const fn of(manager: ServiceManager) -> Self {
        match manager {
            ServiceManager::System => Self {
                manager,
                enabled: "/var/lib/systemd/deb-systemd-helper-enabled",
                masked: "/var/lib/systemd/deb-systemd-helper-masked",
            },
            ServiceManager::User => Self {
                manager,
                enabled: "/var/lib/systemd/deb-systemd-user-helper-enabled",
                masked: "/var/lib/systemd/deb-systemd-user-helper-masked",
            },
        }
    }

    /// Returns the path of the state file that lists a unit's links.
    fn state_file_path(&self, unit: &str) -> String {
        format!("{}/{unit}.dsh-also", self.enabled)
    }

    /// Returns the (link, target) pairs for a unit and its `Also=` units.
    fn collect_links(&self, files: &mut FileSystem, unit: &str) -> Vec<(String, String)> {
        let (mut links, mut open, mut seen) = (Vec::new(), vec![unit.to_owned()], Vec::new());
        while let Some(unit) = open.pop() {
            if seen.contains(&unit) {
                continue;
            }
            if let Some((path, install)) =
                enablement::read_install_section(files, self.manager, &unit)
            {
                let own = self.manager.admin_directory();
                let all = install.links(&unit).unwrap_or_default().into_iter();
                links.extend(all.map(|link| (format!("{own}/{link}"), path.clone())));
                open.extend(install.also(&unit).unwrap_or_default());
            }
            seen.push(unit);
        }
        links
    }

    fn read_recorded_links(&self, files: &mut FileSystem, unit: &str) -> Vec<String> {
        let text = access::read_text(files, &self.state_file_path(unit)).unwrap_or_default();
        text.lines().map(str::to_owned).collect()
    }

    fn record_links(&self, files: &mut FileSystem, unit: &str) {
        let links = self.collect_links(files, unit);
        let lines: String = links.iter().map(|(link, _)| format!("{link}\n")).collect();
        access::write_text(files, &self.state_file_path(unit), &lines, 0o644);
    }

    fn enable(&self, files: &mut FileSystem, unit: &str) {
        let links = self.collect_links(files, unit);
        let known = files.exists(&self.state_file_path(unit));
        let some = links
            .iter()
            .any(|(link, _)| access::link_target(files, link).is_some());
        let has_systemctl = files.exists("/usr/bin/systemctl");
        if !known && has_systemctl {
            enablement::apply_preset(files, self.manager, unit, Some("enable-only"));
        }
        self.record_links(files, unit);
        for (link, path) in links {
            let wanted = !has_systemctl || known && some;
            if wanted && access::link_target(files, &link).is_none() {
                // The real helper searches /lib before /usr/lib.
                let path = path.replacen("/usr/lib/", "/lib/", 1);
                access::put_link(files, &link, &path);
            }
            let marker = link.replacen(&self.manager.admin_directory(), self.enabled, 1);
            if !files.exists(&marker) {
                access::write_text(files, &marker, "", 0o644);
            }
        }
    }

    fn disable(&self, files: &mut FileSystem, unit: &str) {
        for link in self.read_recorded_links(files, unit) {
            if access::link_target(files, &link).is_some() {
                access::remove_file(files, &link);
                access::remove_file(
                    files,
                    &link.replacen(&self.manager.admin_directory(), self.enabled, 1),
                );
            }
        }
    }

    fn mask(&self, files: &mut FileSystem, unit: &str) {
        let link = format!("{}/{unit}", self.manager.admin_directory());
        if !access::lexists(files, &link) {
            access::put_link(files, &link, "/dev/null");
            access::write_text(files, &format!("{}/{unit}", self.masked), "", 0o644);
        }
    }

    /// Removes a mask, but only if this tool created it.
    fn unmask(&self, files: &mut FileSystem, unit: &str) {
        let link = format!("{}/{unit}", self.manager.admin_directory());
        let marker = format!("{}/{unit}", self.masked);
        let masked = access::link_target(files, &link).as_deref() == Some("/dev/null");
        if masked && files.exists(&marker) {
            access::remove_file(files, &link);
            access::remove_file(files, &marker);
        }
    }
}

pub(super) fn deb_systemd_helper(
    call: &mut Invocation<'_>,
) -> Result<CommandStatus, InterpretError> {
    let mut memory = HelperState::of(ServiceManager::System);
    let mut words = Vec::new();
    for word in call.arguments {
        match word.as_str() {
            "--quiet" | "--system" => {}
            "--user" => memory = HelperState::of(ServiceManager::User),
            option if option.starts_with('-') => return Err(call.unknown_argument(option)),
            word => words.push(word.to_owned()),
        }
    }
    let Some((action, units)) = words.split_first() else {
        return Ok(CommandStatus::SUCCESS);
    };
    let files = &mut call.world.files;
    // A query succeeds if it is true for any of the units.
    let mut yes = false;
    for unit in units {
        let unit = unit.rsplit('/').next().unwrap_or(unit);
        match action.as_str() {
            "enable" => memory.enable(files, unit),
            "disable" | "purge" => memory.disable(files, unit),
            "reenable" => {
                memory.disable(files, unit);
                memory.enable(files, unit);
            }
            "mask" => memory.mask(files, unit),
            "unmask" => memory.unmask(files, unit),
            "update-state" => memory.record_links(files, unit),
            "debian-installed" => yes |= files.exists(&memory.state_file_path(unit)),
            "was-enabled" => {
                let links = memory.read_recorded_links(files, unit);
                yes |= links
                    .iter()
                    .all(|link| access::link_target(files, link).is_some());
            }
            "is-enabled" => {
                let links = memory.collect_links(files, unit);
                yes |= links
                    .iter()
                    .all(|(link, _)| access::link_target(files, link).is_some());
            }
            unknown => return Err(call.unknown_argument(unknown)),
        }
    }
    Ok(match action.as_str() {
        "debian-installed" | "was-enabled" | "is-enabled" => CommandStatus::of(yes),
        _ => CommandStatus::SUCCESS,
    })
}
