//! Fuzz target for maintainer scripts, which come from untrusted packages.

use crate::outcome;
use bytes::Bytes;
use imgbuild_base::{Arch, Epoch, Meta, Tree, TreePath};
use imgbuild_scripts::{
    Budget, Call, Interpreter, Registry, Script, ScriptLimits, ScriptOutcome, World, debian,
    utilities,
};
use std::sync::LazyLock;

/// Limits that allow a long script but still keep each run short.
const LIMITS: ScriptLimits = ScriptLimits {
    steps: 20_000,
    bytes: 4 << 20,
    depth: 60,
};

/// Interprets a script on a small tree, and checks that it terminates and is deterministic.
pub fn script(data: &[u8]) {
    let (ended, tree) = interpret(data);
    outcome::note(&ended);
    let (ended_again, tree_again) = interpret(data);
    assert_eq!(ended, ended_again);
    assert!(tree == tree_again, "the same script made other files");
}

fn interpret(source: &[u8]) -> (Result<ScriptOutcome, String>, Tree) {
    static INTERPRETER: LazyLock<Interpreter> = LazyLock::new(|| {
        let mut registry = Registry::default();
        utilities::register(&mut registry);
        debian::register(&mut registry);
        Interpreter::new(registry)
    });
    let mut tree = Tree::new();
    let meta = Meta::root(0o755, Epoch::ZERO);
    for path in ["etc", "tmp", "usr", "usr/bin"] {
        tree.put_dir(TreePath::new(path).expect("a path"), meta);
    }
    for (path, text) in [
        ("etc/passwd", "root:x:0:0:root:/root:/bin/sh\n"),
        ("etc/group", "root:x:0:\n"),
        ("usr/bin/tool", "#!/bin/sh\necho \"$@\"\n"),
    ] {
        tree.put_file(TreePath::new(path).expect("a path"), meta, text);
    }
    let mut world = World::new(tree, Epoch::from_u32(1_700_000_000), Arch::Amd64);
    world.budget = Budget::new(LIMITS);
    let arguments = ["configure".to_owned(), String::new()];
    let call = Call {
        script: Script {
            package: Some("fuzzed".to_owned()),
            name: "postinst".to_owned(),
        },
        source,
        arguments: &arguments,
        environment: &[],
        input: Bytes::from_static(b"one\ntwo three\n"),
    };
    let ended = INTERPRETER.run(&mut world, &call);
    (
        ended.map_err(|stop| stop.to_string()),
        world.files.into_tree(),
    )
}
