//! root's etcdctl on a node works without flags: a wrapper that comes first in root's PATH
//! and knows the member's address, or those of all members, and a client certificate, from
//! `overlays/etcd/etcdctl`.
//!
//! A wrapper, not variables in a profile: those reach login shells only (neither
//! `ssh root@node etcdctl …` nor a timer), and etcdctl exits when a flag is given while its
//! variable is set.

use crate::ComposeNodeError;
use crate::config::{CLIENT_PORT, client_urls};
use crate::layer::plain;
use crate::layout::CertificatePaths;
use crate::template::{Template, overlay};
use imgbuild_base::TreePath;
use imgbuild_recipe::Recipe;
use imgbuild_recipe::resolved::Node;
use minijinja::context;

const TEMPLATE: Template = overlay!("etcd/etcdctl");

/// Where the wrapper is, below the root: first in root's PATH, absent from other users'.
pub const WRAPPER: &str = "usr/local/sbin/etcdctl";

/// The wrapper for `node`, whose programs of etcd are in `bin_dir`.
///
/// # Errors
/// [`ComposeNodeError::BinDirectory`] when the wrapper would replace etcdctl itself.
pub fn wrapper(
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
        Some(_) => node.https(CLIENT_PORT),
        None => recipe
            .members()
            .flat_map(client_urls)
            .collect::<Vec<_>>()
            .join(","),
    };
    TEMPLATE.render(context! {
        endpoint,
        cacert => files.ca,
        cert => files.client_cert,
        key => files.client_key,
        program => plain(&program, "the directory of etcd's binaries")?,
    })
}
