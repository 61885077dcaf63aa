//! Finds Quadlet files and their drop-ins, in the generator's order.

use super::file::QuadletFile;
use super::kind::Quadlet;
use crate::root::{UnitFiles, drop_in_dirs, drop_ins, follow_links, read_text};
use crate::syntax::UnitFile;

const SYSTEM_DIRS: [&str; 2] = ["etc/containers/systemd", "usr/share/containers/systemd"];
/// For all users, except that a directory named after a UID is for that user.
const USERS_DIR: &str = "etc/containers/systemd/users";

/// The Quadlet files of one service manager: the system's or a user's.
#[derive(Clone, Debug, Default)]
pub struct Quadlets(Vec<QuadletFile>);

impl Quadlets {
    pub fn of_system(files: &impl UnitFiles) -> Self {
        Self::search(files, &SYSTEM_DIRS, &|dir| dir == USERS_DIR)
    }

    /// `home` is relative to the root.
    pub fn of_user(files: &impl UnitFiles, home: &str, uid: u32) -> Self {
        let config = format!("{home}/.config/containers/systemd");
        let own = format!("{USERS_DIR}/{uid}");
        Self::search(files, &[&config, USERS_DIR, &own], &|dir| {
            let (parent, name) = dir.rsplit_once('/').unwrap_or_default();
            parent == USERS_DIR && name.parse::<u32>().is_ok()
        })
    }

    fn search(files: &impl UnitFiles, roots: &[&str], skip: &dyn Fn(&str) -> bool) -> Self {
        let mut dirs = Vec::new();
        for root in roots {
            collect_directories(files, root, skip, &mut dirs);
        }
        let mut found = Self::default();
        for dir in &dirs {
            for name in files.names(dir) {
                let path = format!("{dir}/{name}");
                if let Some(kind) = Quadlet::from_file_name(&name)
                    && found.get(&name).is_none()
                    && let Some(text) = read_text(files, &path)
                {
                    let mut settings = UnitFile::parse(&text);
                    let names = drop_in_dirs(&name);
                    let places = (dirs.iter())
                        .flat_map(|dir| names.iter().map(move |name| format!("{dir}/{name}")));
                    for drop_in in drop_ins(files, places) {
                        settings.add(&drop_in);
                    }
                    found.0.push(QuadletFile {
                        kind,
                        path,
                        settings,
                    });
                }
            }
        }
        found
    }

    pub fn iter(&self) -> impl Iterator<Item = &QuadletFile> {
        self.0.iter()
    }

    pub fn get(&self, file_name: &str) -> Option<&QuadletFile> {
        self.iter().find(|file| file.name() == file_name)
    }

    /// Returns the file whose service has the name or alias `unit`.
    pub fn generating(&self, unit: &str) -> Option<&QuadletFile> {
        self.iter().find(|file| {
            let aliases = file.settings.words("Install", "Alias");
            file.service_name() == unit || aliases.iter().any(|alias| alias == unit)
        })
    }

    /// Whether the drop-ins in a directory of this name apply to any file.
    pub fn uses_drop_ins(&self, dir_name: &str) -> bool {
        let mut dirs = self.iter().flat_map(|file| drop_in_dirs(file.name()));
        dirs.any(|dir| dir == dir_name)
    }
}

/// Adds `dir` and the directories below it to `dirs`, depth first.
fn collect_directories(
    files: &impl UnitFiles,
    dir: &str,
    skip: &dyn Fn(&str) -> bool,
    dirs: &mut Vec<String>,
) {
    let dir = follow_links(files, dir);
    let mut names = files.names(&dir);
    if names.is_empty() || dir.ends_with(".d") || dirs.contains(&dir) {
        return;
    }
    names.sort();
    dirs.push(dir.clone());
    for inner in names.iter().map(|name| format!("{dir}/{name}")) {
        if !skip(&inner) {
            collect_directories(files, &inner, skip, dirs);
        }
    }
}
