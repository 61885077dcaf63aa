//! Tests that compile all of etcd more than once.

use crate::support::fixtures::inputs::{reference, scratch_beside_store, store_with_bundles};
use crate::support::fixtures::other_builder::{Stranger, content, own_build, programs};
use crate::support::fixtures::toy_etcd::Module;
use crate::support::fixtures::upstream_release::{Source, made_and_reproduced, module};
use crate::support::vm::boot_slots;
use crate::support::{must, repository, shared_store};

const CURRENT: [Module; 7] = [
    module("api/v3", "api", "v3.6.18"),
    module("client/pkg/v3", "client/pkg", "v3.6.18"),
    module("client/v3", "client/v3", "v3.6.18"),
    module("pkg/v3", "pkg", "v3.6.18"),
    module("server/v3", "server", "v3.6.18"),
    module("etcdctl/v3", "etcdctl", "v3.6.18"),
    module("etcdutl/v3", "etcdutl", "v3.6.18"),
];

/// Uses the real etcd with its current repository layout.
#[test]
fn reproduces_the_etcd_build() {
    let _slot = boot_slots::heavy();
    // Make sure that the compiler is in the shared store.
    reference();
    let source = Source {
        recipe: repository().join("recipes/vm-1node.toml"),
        toy: None,
        version: "3.6.18",
        arch: "amd64",
        modules: CURRENT.to_vec(),
    };
    let maker = made_and_reproduced(source, scratch_beside_store());
    // Cached inputs are not downloaded again.
    let site = format!("file://{}", maker.path("site").display());
    must(&mut maker.reproduce(&site, &["--offline"]));
}

/// Cross-compiles for a different architecture and compares the compiler output too.
#[test]
fn independent_build_is_identical_including_compiler_output() {
    let _slot = boot_slots::heavy();
    let (_dir, own) = own_build("pi-2node");
    let stranger = Stranger::new("pi-2node", store_with_bundles);
    must(&mut stranger.build(&[]));
    let (ours, theirs) = (content(&own), content(&stranger.out));
    assert!(ours.len() >= 2 + 2 + 5, "{ours:?}");
    assert_eq!(ours, theirs);
    let (ours, theirs) = (programs(&shared_store()), programs(&stranger.store));
    assert_eq!(theirs.len(), 1, "compiled in their own store");
    for (step, outputs) in theirs {
        assert_eq!(
            ours.get(&step),
            Some(&outputs),
            "etcd was compiled to other bytes"
        );
    }
}
