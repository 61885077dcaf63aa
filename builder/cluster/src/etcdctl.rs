//! A wrapper that lets root run etcdctl on a node without flags, rendered from
//! `overlays/etcd/etcdctl`. It comes first in root's PATH and supplies a client certificate and the
//! address of the local member, or of all members.
//!
//! Profile variables would not work: they only reach login shells (not `ssh root@node etcdctl …` or
//! timers), and etcdctl exits if both a flag and its variable are set.

use crate::ComposeNodeError;
use crate::config::{CLIENT_PORT, client_urls};
use crate::layer::plain_path;
use crate::layout::CertificatePaths;
use crate::template::{Template, overlay};
use imgbuild_base::TreePath;
use imgbuild_recipe::Recipe;
use imgbuild_recipe::resolved::Node;
use minijinja::context;

const TEMPLATE: Template = overlay!("etcd/etcdctl");

/// Root-relative path of the wrapper. Its directory is first in root's PATH and absent from other
/// users'.
pub const WRAPPER: &str = "usr/local/sbin/etcdctl";

/// Renders the wrapper for `node`, which has the etcd binaries in `bin_dir`.
///
/// # Errors
/// Returns [`ComposeNodeError::BinDirectory`] if the wrapper would replace etcdctl itself.
pub fn render_wrapper(
    recipe: &Recipe,
    node: &Node,
    bin_dir: &TreePath,
    files: &CertificatePaths,
) -> Result<String, ComposeNodeError> {
    let program = bin_dir.join("etcdctl")?;
    if program.as_str() == WRAPPER {
        return Err(ComposeNodeError::BinDirectory(bin_dir.clone()));
    }
    let endpoint = match node.member() {
        Some(_) => node.https_url(CLIENT_PORT),
        None => recipe
            .members()
            .flat_map(client_urls)
            .collect::<Vec<_>>()
            .join(","),
    };
    TEMPLATE.render(context! {
        endpoint,
        cacert => &files.ca,
        cert => &files.client_cert,
        key => &files.client_key,
        program => plain_path(&program, "the directory of etcd's binaries")?,
    })
}
