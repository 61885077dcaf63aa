//! A recipe's own files, and the tool that an administrator runs after writing them.

use imgbuild_base::{Arch, Epoch, Meta, Tree, TreePath};
use imgbuild_scripts::install::update_certificates;

const CERTIFICATE: &str = include_str!("../../../recipes/files/own-ca.crt");
const PATH: &str = "usr/local/share/ca-certificates/Own CA.crt";
const LIST: &str = "etc/ca-certificates.conf";
/// The start of the names of the certificates that the recipe distrusts.
const DISTRUSTED: &str = "mozilla/Amazon";

/// Returns the option that makes mmdebstrap apply the files.
pub(super) fn hook() -> String {
    format!(
        r#"--customize-hook=test -e "$1/{LIST}" || exit 0
        printf %s '{CERTIFICATE}' >"$1/{PATH}"
        chmod 644 "$1/{PATH}"
        sed -i 's,^{DISTRUSTED},!&,' "$1/{LIST}"
        chroot "$1" update-ca-certificates"#
    )
}

pub(super) fn apply(mut tree: Tree, now: Epoch, arch: Arch) -> Tree {
    let Some(list) = tree.file(LIST) else {
        return tree;
    };
    let list = String::from_utf8_lossy(list).replace(DISTRUSTED, &format!("!{DISTRUSTED}"));
    for (path, text) in [(PATH, CERTIFICATE.to_owned()), (LIST, list)] {
        tree.put_file(TreePath::new(path).unwrap(), Meta::root(0o644, now), text);
    }
    update_certificates(tree, now, arch).unwrap()
}
