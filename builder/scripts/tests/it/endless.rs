//! Tests that non-terminating scripts are stopped with a clear error.

use imgbuild_base::{Arch, Epoch, Meta, Tree, TreePath};
use imgbuild_scripts::{
    Budget, Call, InterpretError, Interpreter, Registry, Script, ScriptLimits, ScriptOutcome,
    World, debian, utilities,
};

/// Reduced limits, to keep the test fast.
const LIMITS: ScriptLimits = ScriptLimits {
    steps: 200_000,
    bytes: 16 << 20,
    depth: 100,
};

/// Test cases as (title, script) pairs.
const ENDLESS: [(&str, &str); 14] = [
    ("a loop that does nothing", "while :; do :; done"),
    ("a function that calls itself", "f() { f; }; f"),
    ("a function that forks itself", "f() { f | f & }; f; f"),
    (
        "a script that calls itself",
        "sh -c \"$(cat /d/self)\" self",
    ),
    ("a source that sources itself", ". /d/self"),
    ("a variable that doubles", "a=ab; while :; do a=$a$a; done"),
    ("a file that grows", "while :; do echo line >>f; done"),
    (
        "two files that grow in turn",
        "while :; do echo line >>f; echo line >>g; done",
    ),
    (
        "a file that is copied onto itself",
        "echo a >f; while :; do cat f f >g; mv g f; done",
    ),
    (
        "a file that is edited for ever",
        "echo a >f; while :; do sed -i s/a/aa/ f; done",
    ),
    (
        "a file that is read for ever",
        "while :; do read -r a </d/long; done",
    ),
    (
        "a directory that is copied into others",
        "mkdir a; while :; do cp -r a b; mv b a; cp -r a a/c; mv a/c a/d$((i += 1)); done",
    ),
    ("directories without end", "while :; do mkdir d; cd d; done"),
    (
        "output without end",
        "yes() { while :; do echo y; done; }; yes | cat >f",
    ),
];

fn run(
    interpreter: &Interpreter,
    tree: Tree,
    script: &str,
) -> Result<ScriptOutcome, InterpretError> {
    let mut world = World::new(tree, Epoch::ZERO, Arch::Amd64);
    world.budget = Budget::new(LIMITS);
    let call = Call {
        script: Script {
            package: None,
            name: "test".to_owned(),
        },
        source: script.as_bytes(),
        arguments: &[],
        environment: &[],
        input: bytes::Bytes::new(),
    };
    interpreter.run(&mut world, &call)
}

#[test]
fn stops_non_terminating_scripts() {
    let mut registry = Registry::default();
    utilities::register(&mut registry);
    debian::register(&mut registry);
    let interpreter = Interpreter::new(registry);
    for (title, script) in ENDLESS {
        let mut tree = Tree::new();
        let directory = TreePath::new("d").unwrap();
        tree.put_dir(directory, Meta::root(0o755, Epoch::ZERO));
        let files = [
            ("d/self", ". /d/self\n".to_owned()),
            ("d/long", "a long line\n".repeat(100_000)),
        ];
        for (path, text) in files {
            let path = TreePath::new(path).unwrap();
            tree.put_file(path, Meta::root(0o755, Epoch::ZERO), text);
        }
        println!("{title}");
        let ended = run(&interpreter, tree, script);
        let Err(stop @ InterpretError::Limit(_)) = ended else {
            panic!("{title} was not ended: {ended:?}");
        };
        assert!(stop.to_string().contains("seems to run forever"), "{stop}");
    }
}

/// Reading these devices would never finish, so it fails with an error that names the device.
#[test]
fn rejects_reads_from_endless_devices() {
    let mut registry = Registry::default();
    utilities::register(&mut registry);
    let interpreter = Interpreter::new(registry);
    for device in ["/dev/zero", "/dev/urandom"] {
        for script in [
            format!("cat {device} >f"),
            format!("while read -r a; do :; done <{device}"),
        ] {
            let stopped = run(&interpreter, Tree::new(), &script).unwrap_err();
            let output = stopped.to_string();
            assert!(
                output.contains(&format!("{device} is not available")),
                "{script}: {output}"
            );
        }
    }
}
