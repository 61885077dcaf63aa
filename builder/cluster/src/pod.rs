//! Runs etcd in a container: a pod manifest in kubelet's static pod directory, and a unit that
//! makes podman start it at boot. Rendered from `overlays/etcd/etcd.{yaml,kube}`.
//!
//! The image is in an additional podman store in the etcd layer, so no registry is contacted,
//! nothing is copied on first boot, and updating the etcd layer updates the image. podman only
//! writes under /var. kubelet is not needed. The probes from kubeadm's manifest are omitted,
//! because podman would run them with a program that the image lacks; systemd restarts the pod when
//! it exits.

use crate::config::RenderedConfig;
use crate::layer::{LayerTree, SystemIds};
use crate::layout::CertificatePaths;
use crate::template::{Template, overlay};
use crate::{ComposeNodeError, limits, quote};
use imgbuild_base::{Arch, TreePath};
use imgbuild_recipe::Recipe;
use imgbuild_recipe::resolved::MemberNode;
use minijinja::{Value, context};

const MANIFEST: Template = overlay!("etcd/etcd.yaml");
const KUBE: Template = overlay!("etcd/etcd.kube");
const STORAGE: &str = include_str!("../../../overlays/etcd/storage.conf");
const CONTAINERS: &str = include_str!("../../../overlays/etcd/containers.conf");

/// Root-relative path of the manifest, in kubelet's static pod directory.
pub const MANIFEST_PATH: &str = "etc/kubernetes/manifests/etcd.yaml";
/// Root-relative path of the unit that podman's generator reads.
pub const KUBE_PATH: &str = "etc/containers/systemd/etcd.kube";

/// Inputs for rendering etcd's pod.
pub(crate) struct Pod<'a> {
    pub(crate) recipe: &'a Recipe,
    pub(crate) node: MemberNode<'a>,
    pub(crate) image: &'a str,
    pub(crate) config: &'a RenderedConfig,
    pub(crate) prestart: &'a str,
    pub(crate) files: &'a CertificatePaths,
    pub(crate) ids: SystemIds,
}

impl Pod<'_> {
    /// Adds the pod to its node's layer.
    pub(crate) fn add(&self, layer: &mut LayerTree) -> Result<(), ComposeNodeError> {
        layer.add_text(MANIFEST_PATH, self.render_manifest()?)?;
        let kube = KUBE.render(context! {
            name => self.node.name.as_str(),
            cluster => self.recipe.cluster.name.as_str(),
            prestart => self.prestart,
            is_32_bit => self.node.machine().arch == Arch::Armhf,
            manifest => format!("{}/{MANIFEST_PATH}", limits::OUTPUT),
        })?;
        layer.add_text(KUBE_PATH, kube)?;
        layer.add_text("etc/containers/storage.conf", STORAGE.to_owned())?;
        layer.add_text("etc/containers/containers.conf", CONTAINERS.to_owned())
    }

    fn render_manifest(&self) -> Result<String, ComposeNodeError> {
        let arguments: Vec<String> = self
            .config
            .arguments
            .iter()
            .map(|text| quote::yaml(text))
            .collect();
        let mut volumes = Vec::new();
        for (nth, dir) in crate::data_dir::directories(self.node.etcd).enumerate() {
            let name = if nth == 0 { "etcd-data" } else { "etcd-wal" };
            volumes.push(volume_entry(
                name,
                &crate::data_dir::persistent_path(dir)?,
                false,
            ));
        }
        volumes.push(volume_entry(
            "etcd-certs",
            &certificate_dir(self.files)?,
            true,
        ));
        let mut environment = Vec::new();
        if self.node.machine().arch == Arch::Armhf {
            environment.push(variable_entry("ETCD_UNSUPPORTED_ARCH", "arm"));
        }
        for (name, value) in &self.node.tuning.environment {
            environment.push(variable_entry(name.as_str(), value.as_str()));
        }
        MANIFEST.render(context! {
            name => self.node.name.as_str(),
            cluster => self.recipe.cluster.name.as_str(),
            image => self.image,
            arguments,
            environment,
            uid => self.ids.etcd.uid,
            gid => self.ids.etcd.gid,
            volumes,
        })
    }
}

/// Returns the directory of etcd's own certificates, which is that of the CA certificate in every
/// layout.
fn certificate_dir(files: &CertificatePaths) -> Result<String, ComposeNodeError> {
    let ca = TreePath::new(files.ca.trim_start_matches('/'))?;
    let dir = ca.parent().unwrap_or_else(|| ca.clone());
    Ok(dir.absolute())
}

fn variable_entry(name: &str, value: &str) -> Value {
    context! { name => name, value => quote::yaml(value) }
}

/// Describes a volume that has the same path in the container and on the node.
fn volume_entry(name: &str, path: &str, read_only: bool) -> Value {
    context! { name => name, path => path, read_only => read_only }
}
