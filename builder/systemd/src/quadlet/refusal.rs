//! Detects Quadlet files that give no usable service even though every line is valid.

use super::file::{QuadletFile, mount_option, mount_source};
use super::kind::Quadlet;
use super::search::Quadlets;
use crate::name::UnitName;
use crate::{load, specifier};

/// The error is a problem and its fix.
type Verdict = Result<(), (String, String)>;

fn refuse_with(problem: impl Into<String>, instead: impl Into<String>) -> Verdict {
    Err((problem.into(), instead.into()))
}

impl Quadlets {
    /// Checks that podman converts `file`, and that systemd loads the result.
    ///
    /// # Errors
    /// Returns the first problem and its fix.
    pub fn check(&self, file: &QuadletFile) -> Verdict {
        match file.kind {
            Quadlet::Container => check_container(file)?,
            Quadlet::Kube => check_kube(file)?,
            Quadlet::Image => require_key(file, "Image")?,
            Quadlet::Build => check_build(file)?,
            Quadlet::Network => check_network(file)?,
            Quadlet::Volume => check_volume(file)?,
            Quadlet::Pod => {}
        }
        check_user_mapping(file)?;
        self.check_references(file)?;
        check_service(file)
    }

    fn check_references(&self, file: &QuadletFile) -> Verdict {
        for (key, name) in file.references() {
            if self.get(&name).is_none() {
                return refuse_with(
                    format!("{key}= refers to {name}, which the node does not have"),
                    format!("add {name} as a [[file]] next to {}", file.name()),
                );
            }
        }
        Ok(())
    }
}

fn require_key(file: &QuadletFile, key: &str) -> Verdict {
    let section = file.kind.section();
    match file.value(key) {
        Some(_) => Ok(()),
        None => refuse_with(
            format!("the section [{section}] needs {key}="),
            format!("add {key}=… to the [{section}] section"),
        ),
    }
}

/// Requires `other` if any of `keys` is set.
fn require_for(file: &QuadletFile, keys: &[&str], other: &str) -> Verdict {
    match keys.iter().find(|key| file.value(key).is_some()) {
        Some(key) if file.value(other).is_none() => refuse_with(
            format!("{key}= needs {other}="),
            format!("add {other}=, or remove {key}="),
        ),
        _ => Ok(()),
    }
}

fn forbid_combination(file: &QuadletFile, keys: &[&str], other: &str) -> Verdict {
    match keys.iter().find(|key| file.value(key).is_some()) {
        Some(key) if file.value(other).is_some() => refuse_with(
            format!("{key}= and {other}= cannot be combined"),
            "remove one of them",
        ),
        _ => Ok(()),
    }
}

fn check_one_of(key: &str, value: Option<&str>, allowed: &[&str]) -> Verdict {
    match value {
        Some(value) if !allowed.contains(&value) => refuse_with(
            format!("podman does not support {key}={value} here"),
            format!("remove the line, or use {}", allowed.join(" or ")),
        ),
        _ => Ok(()),
    }
}

fn check_supervision(file: &QuadletFile) -> Verdict {
    let value = |key| file.settings.value("Service", key);
    check_one_of("Type", value("Type"), &["notify", "oneshot"])?;
    check_one_of("KillMode", value("KillMode"), &["mixed", "control-group"])
}

fn check_container(file: &QuadletFile) -> Verdict {
    require_key(file, "Rootfs").or_else(|_| require_key(file, "Image"))?;
    forbid_combination(file, &["Image"], "Rootfs")?;
    require_for(file, &["Group"], "User")?;
    check_supervision(file)?;
    if let Some(pod) = file.value("Pod").filter(|pod| !pod.ends_with(".pod")) {
        return refuse_with(
            format!("Pod={pod} is not the name of a .pod file"),
            format!("write Pod={pod}.pod"),
        );
    }
    let mut ports = file.values("ExposeHostPort").into_iter();
    if let Some(port) = ports.find(|port| !ends_with_port(port)) {
        return refuse_with(
            format!("ExposeHostPort={port} is not a port"),
            "use a number or a range, such as 8080 or 50-59/udp",
        );
    }
    if (file.values("Network").iter()).any(|network| network.contains(".container:")) {
        return refuse_with(
            "the network of another container takes no options",
            "remove the colon and the options from Network=",
        );
    }
    for mount in file.words("Mount") {
        let kind = mount_option(&mount, "type");
        let needs_source = matches!(kind, Some("bind" | "volume" | "glob" | "image"));
        // Without a source the generator crashes, and leaves out later files too.
        if kind.is_none() || needs_source && mount_source(&mount).is_none() {
            return refuse_with(
                "Mount= needs a type and a source",
                "for example Mount=type=bind,source=/var/lib/app,destination=/data",
            );
        }
    }
    Ok(())
}

fn ends_with_port(text: &str) -> bool {
    let number = text.trim_end_matches("/tcp").trim_end_matches("/udp");
    number.ends_with(|last: char| last.is_ascii_digit())
}

fn check_kube(file: &QuadletFile) -> Verdict {
    require_key(file, "Yaml")?;
    check_supervision(file)?;
    check_one_of("RemapUsers", file.value("RemapUsers"), &["auto", "keep-id"])?;
    let dir = file.value("SetWorkingDirectory").map(str::to_lowercase);
    check_one_of("SetWorkingDirectory", dir.as_deref(), &["yaml", "unit"])
}

fn check_build(file: &QuadletFile) -> Verdict {
    require_key(file, "ImageTag")?;
    let is_absolute = |path: &str| {
        let starts = ["/", "http", "git://", "github.com/"];
        starts.iter().any(|start| path.starts_with(start))
    };
    let has_context = file.value("File").is_some_and(is_absolute)
        || file.settings.value("Service", "WorkingDirectory").is_some();
    match file.value("SetWorkingDirectory") {
        Some("file") => require_key(file, "File"),
        dir @ Some("yaml") => check_one_of("SetWorkingDirectory", dir, &["file", "unit"]),
        None if !has_context => require_key(file, "SetWorkingDirectory"),
        _ => Ok(()),
    }
}

fn check_network(file: &QuadletFile) -> Verdict {
    for key in ["Gateway", "IPRange"] {
        if file.values(key).len() > file.values("Subnet").len() {
            return refuse_with(
                format!("each {key}= needs its own Subnet="),
                format!("add Subnet=, or remove {key}="),
            );
        }
    }
    Ok(())
}

fn check_volume(file: &QuadletFile) -> Verdict {
    match file.value("Driver") {
        Some("image") => require_key(file, "Image"),
        _ => require_for(file, &["Type", "Options"], "Device"),
    }
}

fn check_user_mapping(file: &QuadletFile) -> Verdict {
    require_for(file, &["RemapUid", "RemapGid"], "RemapUsers")?;
    let newer = ["UserNS", "UIDMap", "GIDMap", "SubUIDMap", "SubGIDMap"];
    forbid_combination(file, &newer, "RemapUsers")?;
    check_one_of(
        "RemapUsers",
        file.value("RemapUsers"),
        &["manual", "auto", "keep-id"],
    )
}

fn check_service(file: &QuadletFile) -> Verdict {
    let name = file.service_name();
    if name.parse::<UnitName>().is_err() {
        return refuse_with(
            format!("{name:?} is not a valid name for its service"),
            "use only letters, digits, '-', '_' and '.' in the name",
        );
    }
    // podman copies the values into its command line, where systemd expands specifiers.
    for key in file.settings.keys(file.kind.section()) {
        if let Some(letter) = file
            .values(key)
            .into_iter()
            .find_map(specifier::find_unknown)
        {
            return Err(specifier::describe_unknown(key, letter));
        }
    }
    let service = file.service();
    if service.values("Service", "ExecStart").len() > 1
        && service.value("Service", "Type") != Some("oneshot")
    {
        return refuse_with(
            "podman adds its own ExecStart=, and the service cannot have two",
            "set the container's command with Exec= in [Container]",
        );
    }
    load::refusal(&name, &service).map_or(Ok(()), |problem| {
        refuse_with(problem, "correct the [Service] section")
    })
}
