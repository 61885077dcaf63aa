//! What compiles all of etcd, more than once.

use crate::support::fixtures::inputs::{reference, scratch_beside_store, store_with_bundles};
use crate::support::fixtures::other_builder::{Stranger, content, host, own_build, programs};
use crate::support::fixtures::toy_etcd::Module;
use crate::support::fixtures::upstream_release::{Source, made_and_reproduced, module};
use crate::support::{must, repository, shared_store};

const CURRENT: [Module; 7] = [
    module("api/v3", "api", "v3.6.16"),
    module("client/pkg/v3", "client/pkg", "v3.6.16"),
    module("client/v3", "client/v3", "v3.6.16"),
    module("pkg/v3", "pkg", "v3.6.16"),
    module("server/v3", "server", "v3.6.16"),
    module("etcdctl/v3", "etcdctl", "v3.6.16"),
    module("etcdutl/v3", "etcdutl", "v3.6.16"),
];

/// etcd itself, as its repository is now.
#[test]
fn etcd_is_reproduced() {
    // Afterwards the shared store has the compiler.
    reference();
    let source = Source {
        recipe: repository().join("recipes/vm-1node.toml"),
        toy: None,
        version: "3.6.16",
        arch: "amd64",
        modules: CURRENT.to_vec(),
    };
    let maker = made_and_reproduced(source, scratch_beside_store());
    // What is available now is not got again.
    let site = format!("file://{}", maker.path("site").display());
    must(&mut maker.reproduce(&site, &["--offline"]));
}

/// For a machine of another architecture: the compiler's output is the same too.
#[test]
fn everything_built_by_a_stranger_is_the_same_compiler_output_included() {
    let (_dir, own) = own_build("pi-2node");
    let stranger = Stranger::new("pi-2node", store_with_bundles);
    let before = host();
    must(&mut stranger.build(&[]));
    assert_eq!(host(), before, "the build changed the host");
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
