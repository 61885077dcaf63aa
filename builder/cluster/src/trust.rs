//! Records which CAs a node trusts, as one empty file per CA, named after its key, so that `deploy`
//! need not read certificates.

use crate::ComposeNodeError;
use crate::layer::LayerTree;
use imgbuild_pki::Certificate;
use std::collections::BTreeSet;

pub const DIR: &str = "usr/lib/imgbuild/trusted";

pub(crate) fn add(layer: &mut LayerTree, trusted: &[Certificate]) -> Result<(), ComposeNodeError> {
    for certificate in trusted {
        let key = certificate.key().short();
        layer.add_text(&format!("{DIR}/{key}"), String::new())?;
    }
    Ok(())
}

/// Returns the CAs that a node with these files trusts.
pub fn trusted_keys<'a>(paths: impl Iterator<Item = &'a str>) -> BTreeSet<&'a str> {
    paths
        .filter_map(|path| path.strip_prefix(DIR)?.strip_prefix('/'))
        .collect()
}
