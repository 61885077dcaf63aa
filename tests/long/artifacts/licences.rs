//! The licence files that a release refers to.

use crate::support::fixtures::inputs::assert_says;
use crate::support::scratch;
use crate::support::vm::secured_node::shell_in;

#[test]
fn etcd_layer_has_its_licences_and_the_notes_name_the_sources() {
    let notes = shell_in(
        scratch().path(),
        "imgbuild release debian-3node --compression raw --out release >&2
        unsquashfs -q -n -d etcd release/layers/10-etcd-*.squashfs
        cmp etcd/usr/share/doc/imgbuild/etcd-LICENSE /usr/share/common-licenses/Apache-2.0
        for name in client server; do grep -q Apache etcd/usr/share/doc/etcd-$name/copyright; done
        cat release/RELEASE.md",
    );
    assert_says(&notes, &["GPL", "snapshot archive"]);
}
