//! The truth about a node, read from its files instead of from its agent.

use super::event::{Fault, Version};
use crate::support::nodes::namespaces::Machines;
use crate::support::{must, repository, scratch};
use imgbuild_base::Digest;
use std::path::Path;
use std::process::Command;

const CERTIFICATE: &str = "etc/kubernetes/pki/etcd/server.crt";
const FILES: [&str; 5] = [
    "etc/live",
    "etc/public",
    "etc/failed-units",
    "etc/hangs",
    CERTIFICATE,
];

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct System {
    pub(super) generation: u32,
    pub(super) version: Version,
    pub(super) certificate: Option<Digest>,
}

impl System {
    fn read(root: &Path, run: &Path) -> Option<Self> {
        let text = |path: &Path| fs_err::read_to_string(path).ok();
        let number = |path| text(&root.join(path))?.parse().ok();
        let faults = [
            ("etc/failed-units", Fault::FailsAUnit),
            ("etc/hangs", Fault::HangsAtBoot),
        ];
        let fault = faults
            .into_iter()
            .find(|(path, _)| root.join(path).exists());
        Some(Self {
            generation: text(&run.join("imgbuild/generation"))?
                .trim()
                .parse()
                .ok()?,
            version: Version {
                live: number("etc/live")?,
                public: number("etc/public")?,
                fault: fault.map(|(_, fault)| fault),
            },
            certificate: text(&root.join(CERTIFICATE)).map(|it| Digest::of(it.as_bytes())),
        })
    }
}

/// A node that is switched on.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Observation {
    pub(super) system: System,
    pub(super) has_ssh: bool,
    pub(super) on_trial: bool,
    /// Whether a timer would end the trial.
    pub(super) is_timed: bool,
    pub(super) is_first_boot: bool,
    has_failed_switch: bool,
    /// Whether it is in the middle of a live change, or about to go down.
    pub(super) is_busy: bool,
}

impl Observation {
    /// Returns `None` while the node is off or rebooting.
    pub(super) fn of(nodes: &Machines, name: &str) -> Option<Self> {
        let root = nodes.root(name);
        let run = root.join("run");
        let has = |path| run.join(path).exists();
        let boot = || fs_err::read(root.join("proc/sys/kernel/random/boot_id")).ok();
        let before = nodes.is_on(name).then(boot)??;
        let trial = fs_err::metadata(run.join("imgbuild/trial")).ok();
        let is_switching = has("imgbuild/switch.orders");
        let errors = fs_err::metadata(run.join("imgbuild/switch.errors"));
        let has_failed_switch = is_switching && errors.is_ok_and(|errors| errors.len() > 0);
        let seen = Self {
            system: System::read(&root, &run)?,
            has_ssh: has("has-ssh"),
            on_trial: trial.is_some(),
            is_timed: trial.is_some_and(|trial| !trial.is_file() || has("timer")),
            is_first_boot: has("imgbuild/first-boot"),
            has_failed_switch,
            is_busy: has("reboot") || has("poweroff") || is_switching && !has_failed_switch,
        };
        (nodes.is_on(name) && boot()? == before).then_some(seen)
    }

    pub(super) fn is_working(&self) -> bool {
        self.has_ssh
            && !self.has_failed_switch
            && self.system.version.fault != Some(Fault::FailsAUnit)
    }
}

/// The next boot of a node, played on a copy of its boot partition.
pub(super) struct NextBoot(tempfile::TempDir);

impl NextBoot {
    pub(super) fn of(nodes: &Machines, name: &str, firmware: &str) -> Self {
        let script = r#"mkdir boot; ln -s "$1/layers" "$1/store" boot; cp -r "$1/loader" boot
            [ ! -e "$1/generations" ] || cp -r "$1/generations" boot
            exec sh "$2/tests/support/nodes/boot.sh" "$2/overlays/initramfs" "$PWD" "$PWD/run" "$3""#;
        let dir = scratch();
        let mut shell = Command::new("sh");
        shell.current_dir(&dir).args(["-ec", script, "sh"]);
        shell.arg(nodes.root(name).with_file_name("boot"));
        must(shell.arg(repository()).arg(firmware));
        Self(dir)
    }

    fn read(&self, path: &str) -> String {
        fs_err::read_to_string(self.0.path().join("run").join(path)).unwrap()
    }

    pub(super) fn generation(&self) -> u32 {
        self.read("imgbuild/generation").trim().parse().unwrap()
    }

    pub(super) fn unpack(&self) -> System {
        let (root, layers) = (self.0.path().join("root"), self.read("booted/layers"));
        // The lowest three are the base, the modules and etcd.
        for layer in layers.lines().skip(3) {
            let mut unsquashfs = Command::new("unsquashfs");
            unsquashfs
                .args(["-q", "-n", "-f", "-p", "1", "-d"])
                .arg(&root);
            must(unsquashfs.arg(layer).args(FILES));
        }
        System::read(&root, &self.0.path().join("run")).unwrap()
    }
}
