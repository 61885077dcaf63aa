//! Enabling and disabling units in a tree.

use super::access;
use crate::FileSystem;
use imgbuild_systemd::{Install, NameParts, Preset, Presets, UnitFile};

/// The systemd instance that a unit belongs to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ServiceManager {
    System,
    /// All per-user managers.
    User,
}

impl ServiceManager {
    const fn name(self) -> &'static str {
        match self {
            Self::System => "system",
            Self::User => "user",
        }
    }

    /// Returns the directory that holds the administrator's units and the enablement symlinks.
    pub(super) fn admin_directory(self) -> String {
        format!("/etc/systemd/{}", self.name())
    }

    pub(super) fn find_unit_file(self, files: &mut FileSystem, unit: &str) -> Option<String> {
        ["/etc/systemd", "/usr/lib/systemd"]
            .iter()
            .map(|dir| format!("{dir}/{}/{unit}", self.name()))
            .find(|path| access::is_file(files, path))
    }

    fn read_presets(self, files: &mut FileSystem) -> Presets {
        let mut texts = Vec::new();
        for dir in ["/etc/systemd", "/usr/lib/systemd"] {
            let dir = format!("{dir}/{}-preset", self.name());
            for name in files.list(&dir).unwrap_or_default() {
                if name.ends_with(".preset") {
                    let text = access::read_text(files, &format!("{dir}/{name}"));
                    texts.push((name, text.unwrap_or_default()));
                }
            }
        }
        Presets::parse(texts.iter().map(|(name, text)| (&**name, &**text)))
    }
}

/// Creates the enablement symlinks for a unit and its `Also=` units. Returns whether the unit
/// exists.
pub(super) fn enable_unit(files: &mut FileSystem, manager: ServiceManager, unit: &str) -> bool {
    let mut seen = Vec::new();
    enable_all(files, manager, unit, &mut seen)
}

fn enable_all(
    files: &mut FileSystem,
    manager: ServiceManager,
    unit: &str,
    seen: &mut Vec<String>,
) -> bool {
    if seen.iter().any(|name| name == unit) {
        return true;
    }
    seen.push(unit.to_owned());
    let Some((path, install)) = read_install_section(files, manager, unit) else {
        return false;
    };
    let (Ok(links), Ok(also)) = (install.links(unit), install.also(unit)) else {
        return false;
    };
    let own = manager.admin_directory();
    for link in links {
        let link = format!("{own}/{link}");
        if access::link_target(files, &link).as_deref() != Some(path.as_str()) {
            access::put_link(files, &link, &path);
        }
    }
    for also in also {
        enable_all(files, manager, &also, seen);
    }
    true
}

/// Returns a unit's file path and `[Install]` section. An instance resolves to its template's file,
/// and an alias returns `None`.
pub(super) fn read_install_section(
    files: &mut FileSystem,
    manager: ServiceManager,
    unit: &str,
) -> Option<(String, Install)> {
    let path = match manager.find_unit_file(files, unit) {
        Some(path) => path,
        None => manager.find_unit_file(files, &NameParts::of(unit)?.template()?)?,
    };
    // A link out of the unit directories is a linked unit file, not an alias (systemd.unit(5)).
    let path = match access::link_target(files, &path) {
        Some(_) => files.canonical(&path).ok().filter(|real| {
            let dir = format!("/systemd/{}/", manager.name());
            !real.contains(&dir) || real.ends_with(&format!("/{unit}"))
        })?,
        None => path,
    };
    let text = access::read_text(files, &path)?;
    let install = Install::of(&UnitFile::parse(&text));
    Some((path, install.unwrap_or_default()))
}

pub(super) fn disable_unit(files: &mut FileSystem, manager: ServiceManager, unit: &str) {
    let own = manager.admin_directory();
    let Some((path, _)) = read_install_section(files, manager, unit) else {
        return;
    };
    for link in access::list_recursively(files, &own) {
        let named = link.rsplit('/').next() == Some(unit);
        let target = access::link_target(files, &link);
        if target.is_some_and(|target| target == path || named && target != "/dev/null") {
            access::remove_file(files, &link);
        }
    }
}

pub(super) fn apply_preset(
    files: &mut FileSystem,
    manager: ServiceManager,
    unit: &str,
    only: Option<&str>,
) {
    let masked = format!("{}/{unit}", manager.admin_directory());
    if access::link_target(files, &masked).as_deref() == Some("/dev/null") {
        return;
    }
    match (manager.read_presets(files).of(unit), only) {
        (Preset::Enable(instances), None | Some("full" | "enable-only")) => {
            if instances.is_empty() {
                enable_unit(files, manager, unit);
            }
            for instance in instances {
                let parts = NameParts::of(unit).filter(NameParts::is_template);
                let named = parts.map(|parts| parts.with_instance(&instance));
                enable_unit(files, manager, named.as_deref().unwrap_or(unit));
            }
        }
        (Preset::Disable, None | Some("full" | "disable-only")) => {
            disable_unit(files, manager, unit)
        }
        _ => {}
    }
}

pub(super) fn is_enabled(files: &mut FileSystem, manager: ServiceManager, unit: &str) -> bool {
    let Some((_, install)) = read_install_section(files, manager, unit) else {
        return false;
    };
    let own = manager.admin_directory();
    let links = install.links(unit).unwrap_or_default();
    links
        .iter()
        .map(|link| format!("{own}/{link}"))
        .any(|link| access::link_target(files, &link).is_some())
}

/// Completes an operand of systemctl(1) to a unit's name.
pub(crate) fn unit_name(unit: &str) -> String {
    let unit = unit.rsplit('/').next().unwrap_or(unit);
    if unit.contains('.') {
        unit.to_owned()
    } else {
        format!("{unit}.service")
    }
}
