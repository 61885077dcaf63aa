//! Checks the recipe's Quadlet files against the node.

use super::mounts::is_mount_point;
use super::own::{NodeFiles, ServiceReview};
use super::{accounts, halves, settings};
use crate::resolve::{resolve, resolve_allowing_missing};
use crate::units::{self, TreeUnits};
use imgbuild_base::{Kind, TreePath};
use imgbuild_recipe::resolved::{Account, Lifetime, System};
use imgbuild_systemd::{ADMIN_DIR, Quadlet, QuadletFile, Quadlets, UnitFile, UnitName};

/// Their content is not known before the node boots.
const VOLATILE: [&str; 5] = ["dev", "proc", "run", "sys", "tmp"];

pub(super) fn check(own: &NodeFiles<'_>, system: &System, review: &mut ServiceReview) {
    if !own.layer.iter().any(|(path, _)| is_for_podman(path)) {
        return;
    }
    let files = TreeUnits(&own.whole);
    let mut managers = vec![(None, Quadlets::of_system(&files))];
    for user in &system.accounts {
        managers.push((
            Some(user),
            Quadlets::of_user(&files, user.home.as_str(), user.uid),
        ));
    }
    for (user, all) in &managers {
        for file in all.iter() {
            // The outline of the lower layers lacks the text of their files.
            let real = resolve(&own.whole, &file.path);
            if let Some(path) = real.filter(|path| own.layer.get(path).is_some()) {
                let (user, unit, service) = (*user, file.service_name(), file.service());
                GeneratedService {
                    own,
                    system,
                    user,
                    all,
                    file,
                    path,
                    unit,
                    service,
                }
                .check(review);
            }
        }
    }
    let managers: Vec<Quadlets> = managers.into_iter().map(|(_, all)| all).collect();
    for (path, text) in own.text_files(is_for_podman) {
        if let Some(instead) = unread_file_hint(own, path, text, &managers) {
            review.add_warning(path, format!("/{path} will not take effect"), instead);
        }
    }
}

fn is_for_podman(path: &TreePath) -> bool {
    path.as_str().contains("/containers/systemd/")
}

/// Returns a hint if the generator does not read a file that is meant for it.
fn unread_file_hint(
    own: &NodeFiles<'_>,
    path: &TreePath,
    text: &str,
    managers: &[Quadlets],
) -> Option<&'static str> {
    let (dir, name) = (path.parent()?, path.name());
    if dir
        .name()
        .strip_suffix(".d")
        .and_then(Quadlet::from_file_name)
        .is_some()
    {
        let is_used = managers.iter().any(|all| all.uses_drop_ins(dir.name()));
        return (!is_used || !name.ends_with(".conf"))
            .then_some("name it like web.container.d/NAME.conf, after a Quadlet file of the node");
    }
    if Quadlet::from_file_name(name).is_none() {
        if name.parse::<UnitName>().is_ok() {
            return Some("add it as a [[unit]]");
        }
        let is_container = UnitFile::parse(text).has("Container") && !dir.name().ends_with(".d");
        return is_container.then_some("rename it so that it ends with .container");
    }
    if !(own.whole.iter()).any(|(path, _)| path.name() == "podman-system-generator") {
        return Some("add \"podman\" to `image.packages`");
    }
    let mut read = managers.iter().filter_map(|all| all.get(name));
    (!read.any(|file| file.path == path.as_str())).then_some(
        "give it a unique name in /etc/containers/systemd, or in the directory of a [[user]]",
    )
}

struct GeneratedService<'a> {
    own: &'a NodeFiles<'a>,
    system: &'a System,
    /// `None` for a service of the system.
    user: Option<&'a Account>,
    all: &'a Quadlets,
    file: &'a QuadletFile,
    path: TreePath,
    unit: String,
    service: UnitFile,
}

impl GeneratedService<'_> {
    fn check(&self, review: &mut ServiceReview) {
        let Self {
            own, path, unit, ..
        } = self;
        if let Err((problem, instead)) = self.all.check(self.file) {
            let problem = format!("/{path} generates no service: {problem}");
            // A file that several users share may still work for the others.
            let is_shared = self.system.accounts.len() > 1
                && self
                    .user
                    .is_some_and(|user| !path.is_within(user.home.as_str()));
            if is_shared {
                return review.add_warning(path, format!("/{path} generates no service"), instead);
            }
            return review.add_error(path, problem, instead);
        }
        let service = match self.user {
            Some(user) => {
                self.check_for_user(user, review);
                Some(self.service.clone())
            }
            None => {
                units::settings(&own.whole, unit).inspect(|it| self.check_for_system(it, review))
            }
        };
        // Otherwise it is masked.
        if let Some(service) = service {
            for (problem, instead) in halves::check_service(own, unit, &service) {
                review.add_warning(path, problem, instead);
            }
            settings::check_later_commands(own, path, unit, review);
            self.check_name(review);
            self.check_started(review);
            self.check_inputs(&service, review);
            self.check_volumes(&service, review);
        }
    }

    fn check_for_system(&self, service: &UnitFile, review: &mut ServiceReview) {
        let Self {
            own, path, unit, ..
        } = self;
        for (problem, instead) in halves::missing_requirements(&own.whole, unit, service) {
            review.add_error(path, problem, instead);
        }
        for target in settings::install_targets(service) {
            settings::check_target(own, path, unit, &target, review);
        }
        settings::check_order(own, vec![(path.clone(), unit.clone())], review);
        for (key, file) in [("User", "etc/passwd"), ("Group", "etc/group")] {
            if let Some(name) = service.value("Service", key)
                && name.starts_with(char::is_alphabetic)
                && !accounts::read_names(&own.whole, file).contains(name)
            {
                let problem = format!("{unit} has {key}={name}, which the node does not have");
                review.add_warning(path, problem, "move the line to the [Container] section");
            }
        }
    }

    fn check_for_user(&self, user: &Account, review: &mut ServiceReview) {
        let (path, name) = (&self.path, &user.name);
        for other in settings::missing_for_user(self.own, &user.home, &self.service) {
            if self.all.generating(&other).is_none() {
                review.add_warning(
                    path,
                    format!(
                        "/{path} refers to {other}, which does not exist in a systemd user instance"
                    ),
                    "use WantedBy=default.target, and depend only on units of the same user",
                );
            }
        }
        if !self.system.accounts.iter().any(|it| it.linger)
            || !user.linger && path.is_within(user.home.as_str())
        {
            let problem = format!("/{path} runs only while {name} is logged in");
            review.add_warning(path, problem, "set `linger = true` in the [[user]]");
        }
    }

    fn check_name(&self, review: &mut ServiceReview) {
        let Self {
            own, path, unit, ..
        } = self;
        let admin = format!("{ADMIN_DIR}/{unit}");
        let rival = if self.user.is_none() && own.whole.file(&admin).is_some() {
            Some(&admin)
        } else {
            self.all.generating(unit).map(|first| &first.path)
        };
        if let Some(rival) = rival.filter(|rival| **rival != self.file.path) {
            review.add_warning(
                path,
                format!("/{path} and /{rival} both define {unit}, so one of them is ignored"),
                "rename one, or turn it into a drop-in",
            );
        }
    }

    fn check_started(&self, review: &mut ServiceReview) {
        let Self {
            own,
            path,
            unit,
            file,
            ..
        } = self;
        let stem = unit.trim_end_matches("service");
        let is_used = || {
            // imgbuild's own records name every unit.
            own.text_files(|other| other != path && !other.is_within("usr/lib/imgbuild"))
                .any(|(other, text)| {
                    let activates = matches!(
                        other.name().strip_prefix(stem),
                        Some("timer" | "socket" | "path")
                    );
                    activates || text.contains(unit) || text.contains(file.name())
                })
        };
        if matches!(file.kind, Quadlet::Container | Quadlet::Kube)
            && self.user.is_none()
            && !unit.contains("@.")
            && file.value("Pod").is_none()
            && settings::install_targets(&self.service).is_empty()
            && !self.system.units.iter().any(|it| it.name.as_str() == unit)
            && !is_used()
        {
            review.add_warning(
                path,
                format!("nothing starts {unit}"),
                format!(
                    "add WantedBy=multi-user.target to [Install] in /{path}, or a [[unit]] with `enable \
                     = false` if it is started manually"
                ),
            );
        }
    }

    /// Resolves a path, unless it is unknown until the node runs or is on a separate disk.
    fn resolve_path(&self, path: &str) -> Option<TreePath> {
        let home = self.user.map_or("root", |user| user.home.as_str());
        let path = resolve_allowing_missing(&self.own.whole, &path.replace("%h", home))?;
        let is_disk = |dir: TreePath| {
            dir.as_str() != "var"
                && is_mount_point(&self.own.whole, &dir)
                && !self.is_mounted_from_state(&dir)
        };
        let is_unknown = path.as_str().contains(['%', '$'])
            || VOLATILE.iter().any(|dir| path.is_within(dir))
            || path.ancestors().chain([path.clone()]).any(is_disk);
        (!is_unknown).then_some(path)
    }

    /// Whether `dir` itself is the mount of a persistent directory, rather than a disk inside one.
    fn is_mounted_from_state(&self, dir: &TreePath) -> bool {
        let unit = format!("{}.mount", imgbuild_systemd::escaped(dir.as_str()));
        let mount = crate::units::settings(&self.own.whole, &unit).unwrap_or_default();
        let source = mount.value("Mount", "What");
        source.is_some_and(|source| source.starts_with("/var/persist/"))
    }

    fn is_persistent(&self, path: &TreePath) -> bool {
        let mut dirs = self.system.directories.iter();
        dirs.any(|dir| dir.lifetime == Lifetime::Persistent && path.is_within(dir.path.as_str()))
    }

    /// Whether the path exists, or something may create it before podman runs.
    fn is_provided(&self, path: &TreePath, service: &UnitFile) -> bool {
        let commands = service.values("Service", "ExecStartPre");
        commands.iter().any(|line| line.contains(path.name()))
            || halves::has_directory(&self.own.whole, &path.absolute(), service)
    }

    fn check_inputs(&self, service: &UnitFile, review: &mut ServiceReview) {
        let Self { path, unit, .. } = self;
        for input in self
            .file
            .inputs()
            .iter()
            .filter_map(|it| self.resolve_path(it))
        {
            if !self.is_provided(&input, service) {
                let problem = format!(
                    "{unit} reads /{input}, which the node does not have: it would not start"
                );
                review.add_warning(path, problem, "add it as a [[file]]");
            }
        }
    }

    fn check_volumes(&self, service: &UnitFile, review: &mut ServiceReview) {
        let Self {
            own, path, unit, ..
        } = self;
        for mount in self.file.bind_mounts() {
            let Some(source) = self.resolve_path(&mount.source) else {
                continue;
            };
            let is_file = own
                .whole
                .get(&source)
                .is_some_and(|it| it.kind != Kind::Directory);
            let lasts = source.is_within("var") || self.is_persistent(&source);
            let persist = if mount.is_writable && !lasts {
                " and `persist = true`"
            } else {
                ""
            };
            let section = format!("a [[directory]] with `path = \"/{source}\"`{persist}");
            if !self.is_provided(&source, service) {
                let problem = format!(
                    "{unit} mounts /{source}, which the node does not have: it would not start"
                );
                review.add_warning(path, problem, format!("add a [[file]], or {section}"));
            } else if mount.is_writable && !lasts && !is_file {
                let problem = format!(
                    "{unit} can write to /{source}, which is in RAM and is reset at every reboot"
                );
                review.add_warning(
                    path,
                    problem,
                    format!("mount it with `:ro`, or add {section}"),
                );
            }
        }
    }
}
