//! A Quadlet file and the service that it becomes.

use super::kind::Quadlet;
use crate::name::quadlet_service;
use crate::syntax::UnitFile;

/// A Quadlet file with its drop-ins applied.
#[derive(Clone, Debug)]
pub struct QuadletFile {
    pub kind: Quadlet,
    /// Relative to the root.
    pub path: String,
    pub settings: UnitFile,
}

/// A path of the node that a container mounts.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BindMount {
    pub source: String,
    pub is_writable: bool,
}

impl QuadletFile {
    pub fn name(&self) -> &str {
        self.path.rsplit('/').next().unwrap_or_default()
    }

    pub fn service_name(&self) -> String {
        match self.value("ServiceName") {
            Some(name) => format!("{name}.service"),
            None => quadlet_service(self.name()).unwrap_or_default(),
        }
    }

    /// Returns the settings of the generated service, with a placeholder for podman's command.
    pub fn service(&self) -> UnitFile {
        let (defaults, forced) = match self.kind {
            Quadlet::Container | Quadlet::Kube => ("Type=notify", ""),
            Quadlet::Pod => ("", "Type=forking\nRestart=on-failure"),
            _ => ("Type=oneshot", ""),
        };
        let mut service = UnitFile::parse(&format!("[Service]\n{defaults}"));
        service.extend(&self.settings);
        service.add(&format!("[Service]\nExecStart=-podman\n{forced}"));
        service
    }

    /// Returns the last value of one of podman's keys.
    pub fn value(&self, key: &str) -> Option<&str> {
        let value = self.settings.value(self.kind.section(), key)?;
        Some(value.trim_matches('"')).filter(|value| !value.is_empty())
    }

    pub(super) fn values(&self, key: &str) -> Vec<&str> {
        self.settings.values(self.kind.section(), key)
    }

    pub(super) fn words(&self, key: &str) -> Vec<String> {
        self.settings.words(self.kind.section(), key)
    }

    /// Returns the other Quadlet files that this one needs, each with the key that names it.
    pub(super) fn references(&self) -> Vec<(&'static str, String)> {
        let mut found = Vec::new();
        let mut add = |key, name: Option<&str>, kinds: &[Quadlet]| {
            let is_file = |name: &&str| {
                !name.starts_with(['/', '.'])
                    && Quadlet::from_file_name(name).is_some_and(|kind| kinds.contains(&kind))
            };
            found.extend(name.filter(is_file).map(|name| (key, name.to_owned())));
        };
        if self.kind == Quadlet::Container || self.value("Driver") == Some("image") {
            add(
                "Image",
                self.value("Image"),
                &[Quadlet::Image, Quadlet::Build],
            );
        }
        add("Pod", self.value("Pod"), &[Quadlet::Pod]);
        for network in self.values("Network") {
            let name = network.split(':').next();
            add("Network", name, &[Quadlet::Network, Quadlet::Container]);
        }
        for volume in self.values("Volume") {
            let source = volume.split_once(':').map(|(source, _)| source);
            add("Volume", source, &[Quadlet::Volume]);
        }
        for mount in self.words("Mount") {
            add(
                "Mount",
                mount_source(&mount),
                &[Quadlet::Volume, Quadlet::Image],
            );
        }
        found
    }

    /// Returns the paths of the files that podman reads when the service starts.
    pub fn inputs(&self) -> Vec<String> {
        let lists = ["EnvironmentFile", "ConfigMap"].map(|key| self.words(key));
        let next_to_it = lists.iter().flatten().map(String::as_str);
        let absolute = ["SeccompProfile", "AuthFile", "File"].map(|key| self.value(key));
        let absolute = absolute.into_iter().flatten();
        next_to_it
            .chain(self.value("Yaml"))
            .chain(absolute.filter(|path| path.starts_with('/')))
            .map(|path| self.absolute_path(path))
            .collect()
    }

    pub fn bind_mounts(&self) -> Vec<BindMount> {
        const READ_ONLY: [&str; 6] = [
            "ro",
            "ro=true",
            "readonly",
            "readonly=true",
            "rw=false",
            "O",
        ];
        let mounts = self.words("Mount");
        let binds = (mounts.iter())
            .filter(|mount| mount_option(mount, "type") == Some("bind"))
            .filter_map(|mount| Some((mount_source(mount)?, mount.as_str())));
        (self.values("Volume").into_iter())
            .filter_map(|volume| volume.split_once(':'))
            .chain(binds)
            .filter(|(source, _)| source.starts_with(['/', '.', '%']))
            .map(|(source, options)| BindMount {
                source: self.absolute_path(source),
                is_writable: !options.split([':', ',']).any(|it| READ_ONLY.contains(&it)),
            })
            .collect()
    }

    fn absolute_path(&self, path: &str) -> String {
        if path.starts_with(['/', '%']) {
            return path.to_owned();
        }
        let (dir, _) = self.path.rsplit_once('/').unwrap_or_default();
        format!("/{dir}/{}", path.trim_start_matches("./"))
    }
}

pub(super) fn mount_option<'a>(mount: &'a str, name: &str) -> Option<&'a str> {
    let mut options = mount.split(',');
    options.find_map(|option| option.strip_prefix(name)?.strip_prefix('='))
}

pub(super) fn mount_source(mount: &str) -> Option<&str> {
    let source = mount_option(mount, "source").or_else(|| mount_option(mount, "src"));
    source.filter(|source| !source.is_empty())
}
