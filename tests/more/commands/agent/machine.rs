//! Minimal systems and releases for each boot loader, and sandboxed nodes that run them.

use crate::support::nodes::sandbox::{Files, Sandbox};
use crate::support::{must, scratch};
use imgbuild_base::{Body, Digest, Epoch, Meta, Tree, TreePath};
use imgbuild_engine::images::layout::LayerFile;
use imgbuild_engine::images::node_disk::NodeSystem;
use imgbuild_formats::boot_partition::systemd_boot::{self, KernelFiles};
use imgbuild_formats::boot_partition::{
    BASE_LAYER, BootAttempts, Choice, ETCD_LAYER, FIRST_START, INITRAMFS, KERNEL, LAYERS,
    NODE_LAYER_PREFIX, PI_COMMAND_LINE, UNIFIED_KERNEL, VM_COMMAND_LINE, grub, raspberry_pi,
};
use imgbuild_operate::deploy::NewGeneration;
use imgbuild_pki::{BootKeys, ClusterSecret};
use imgbuild_recipe::resolved::Encryption;
use std::collections::{BTreeMap, BTreeSet};
use std::process::Command;
use std::sync::{Arc, LazyLock};
use std::time::Duration;

pub(crate) const TRIAL: Duration = Duration::from_mins(15);
/// The part of a Pi's `config.txt` after the start file.
pub(crate) const PI_SETTINGS: &str = "enable_uart=1\n";

static BOOT_KEYS: LazyLock<Arc<BootKeys>> = LazyLock::new(|| {
    let secret = ClusterSecret::from_bytes([1; 32]);
    Arc::new(BootKeys::derive(&secret, &"home".parse().unwrap(), 0).unwrap())
});

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Machine {
    Uefi,
    /// UEFI with the cluster's own Secure Boot keys.
    Signed,
    /// A disk that supports both BIOS and UEFI, booted via UEFI.
    Hybrid,
    /// A disk that supports both BIOS and UEFI, booted via BIOS.
    Bios,
    Pi,
}

impl Machine {
    pub(crate) const fn is_uefi(self) -> bool {
        matches!(self, Self::Uefi | Self::Signed | Self::Hybrid)
    }

    pub(crate) const fn has_grub(self) -> bool {
        matches!(self, Self::Hybrid | Self::Bios)
    }

    /// Returns a system with the given kernel and base layer versions.
    pub(crate) fn system(self, kernel: u32, base: u32) -> NodeSystem {
        let mut boot = Tree::new();
        let mut put = |path, text: String| {
            let meta = Meta::root(0o644, Epoch::ZERO);
            boot.put_file(TreePath::new(path).unwrap(), meta, text);
        };
        if self == Self::Signed {
            put(UNIFIED_KERNEL, format!("unified kernel {kernel}"));
        } else {
            put(KERNEL, format!("kernel {kernel}"));
            put(INITRAMFS, format!("initramfs {kernel}"));
        }
        let path = if self == Self::Pi {
            PI_COMMAND_LINE
        } else {
            VM_COMMAND_LINE
        };
        // The shell must not expand any of this.
        put(path, format!("{}\n", command_line(kernel)));
        let layer = |name: &str, text: String| LayerFile {
            name: format!("{name}.squashfs"),
            label: name.to_owned(),
            body: Body::new(text),
        };
        NodeSystem {
            node: "a".parse().unwrap(),
            boot,
            boot_keys: (self == Self::Signed).then(|| Arc::clone(&BOOT_KEYS)),
            encrypt: Encryption::No,
            layers: vec![
                layer(BASE_LAYER, format!("base {base}")),
                layer(ETCD_LAYER, "etcd".to_owned()),
                layer(&format!("{NODE_LAYER_PREFIX}a"), "node".to_owned()),
            ],
            own: Tree::new(),
            settings: BTreeSet::new(),
            users: BTreeMap::new(),
            groups: imgbuild_base::IdTable::default(),
        }
    }

    /// Cuts the node's power, and boots it.
    pub(crate) fn boot(self, node: &Sandbox) {
        let firmware = match self {
            Self::Pi => "pi",
            Self::Bios => "bios",
            Self::Uefi | Self::Signed | Self::Hybrid => "uefi",
        };
        node.write("/boot.sh", include_str!("../../../support/nodes/boot.sh"));
        node.edit_boot(&format!(
            "for file in /run/imgbuild/*; do [ $file = /run/imgbuild/signer ] || rm -r $file; done
            sh /boot.sh /overlays/initramfs /run/initramfs /run {firmware}"
        ));
    }

    /// Creates a node that has booted `system(0, 0)` from its image.
    pub(crate) fn node(self) -> Sandbox {
        let system = self.system(0, 0);
        let mut files = Files::new();
        for (path, _) in system.boot.iter() {
            if let Some(content) = system.boot.file(path.as_str()) {
                files.insert(path.to_string(), content.to_vec());
            }
        }
        for layer in &system.layers {
            files.insert(
                format!("{LAYERS}/{}", layer.name),
                layer.body.bytes().to_vec(),
            );
        }
        let mut put = |path: &str, text: String| files.insert(path.to_owned(), text.into_bytes());
        if self == Self::Pi {
            let start = raspberry_pi::start_file(KERNEL, INITRAMFS, PI_COMMAND_LINE);
            put("config.txt", format!("{start}{PI_SETTINGS}"));
            put(FIRST_START, start);
        } else {
            let kernel = if self == Self::Signed {
                KernelFiles::Unified(UNIFIED_KERNEL)
            } else {
                KernelFiles::Separate {
                    kernel: KERNEL,
                    initramfs: INITRAMFS,
                }
            };
            let path = systemd_boot::entry_path(0, BootAttempts::Unlimited);
            put(&path, systemd_boot::entry(0, kernel, &command_line(0)));
        }
        if self.has_grub() {
            put(
                FIRST_START,
                grub::start_file(KERNEL, INITRAMFS, &command_line(0)).unwrap(),
            );
            put(
                grub::ENVIRONMENT,
                grub::environment(&Choice::confirmed(0), FIRST_START, FIRST_START),
            );
        }
        let node = Sandbox::new(&files);
        if self.is_uefi() {
            fs_err::create_dir_all(node.path("/sys/firmware/efi")).unwrap();
        }
        if let Some(keys) = &system.boot_keys {
            node.write("/run/imgbuild/signer", &format!("{}\n", keys.signer()));
        }
        node
    }
}

fn command_line(version: u32) -> String {
    format!("console=ttyS0,115200 version={version} * a=$b;{{c}}")
}

/// A release in the format that nodes download (see `builder/publish/src/release/updates.rs`).
pub(crate) struct Release {
    /// Input for `stage`.
    pub(crate) list: String,
    files: BTreeMap<String, Vec<u8>>,
}

impl Release {
    pub(crate) fn of(system: &NodeSystem) -> Self {
        let mut list = "cluster home\ntime 1790000000\n".to_owned();
        if let Some(keys) = &system.boot_keys {
            list += &format!("signer {}\n", keys.signer());
        }
        for path in [KERNEL, INITRAMFS, PI_COMMAND_LINE, VM_COMMAND_LINE] {
            if let Some(content) = system.boot.file(path) {
                list += &format!("boot {} {path}\n", Digest::of(content));
            }
        }
        let is_vm = system.boot.file(VM_COMMAND_LINE).is_some();
        let boot = [
            ("kernel", KERNEL),
            ("kernel", UNIFIED_KERNEL),
            ("initramfs", INITRAMFS),
            ("command-line", VM_COMMAND_LINE),
        ]
        .into_iter()
        .filter(|_| is_vm)
        .filter_map(|(role, path)| Some((role, system.boot.file(path)?)));
        let (_, shared) = system.layers.split_last().unwrap();
        let layers = shared.iter().map(|layer| ("layer", layer.body.bytes()));
        let mut files = BTreeMap::new();
        for (role, content) in boot.chain(layers) {
            let digest = Digest::of(content);
            list += &format!("{role} {digest} {} files/{digest}\n", content.len());
            files.insert(format!("files/{digest}"), content.to_vec());
        }
        list += "release r1\n";
        Self { list, files }
    }

    /// Sends the node its missing files, as `overlays/updates/update` does.
    pub(crate) fn download(&self, node: &Sandbox) {
        for line in node.call("stage", &self.list).lines() {
            let ["missing", place, digest, _, name] = line.split(' ').collect::<Vec<_>>()[..]
            else {
                panic!("unexpected output of stage: {line}");
            };
            node.call(&format!("put {place} {digest}"), &self.files[name]);
        }
    }
}

/// Stores a system as generation `number`, as `imgbuild deploy` does.
pub(crate) fn upload(node: &Sandbox, system: &NodeSystem, number: u32) -> NewGeneration {
    let generation = NewGeneration::from_system(system, &node.state()).unwrap();
    for (path, body) in generation.missing_files() {
        node.call(&format!("put {path} {}", body.digest()), body.bytes());
    }
    let list = generation.render_file_list();
    node.call(
        &format!("list {number} {}", Digest::of(list.as_bytes())),
        list,
    );
    generation
}

/// Stores a layer as `store/new`, with the files that `script` creates in its working directory.
pub(crate) fn put_layer(node: &Sandbox, script: &str) {
    let dir = scratch();
    let script = format!(
        "mkdir -p layer/usr/lib; cd layer; touch -d @0 usr/lib/clock-epoch
        {script}
        mksquashfs . ../new.squashfs -quiet -noappend"
    );
    must(Command::new("sh").current_dir(&dir).args(["-ec", &script]));
    let layer = fs_err::read(dir.path().join("new.squashfs")).unwrap();
    node.call(&format!("put store/new {}", Digest::of(&layer)), layer);
}

/// Asserts that a call of the agent fails, and returns its standard error.
#[track_caller]
pub(crate) fn refusal(node: &Sandbox, action: &str, input: &str) -> String {
    let output = node.try_call(&[], action, input.as_bytes());
    assert!(!output.status.success(), "{action}: {output:?}");
    String::from_utf8(output.stderr).unwrap()
}
