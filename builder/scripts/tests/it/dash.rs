//! Differential tests of the interpreter and its utilities against dash and the real commands.
//!
//! Each file in `dash/` contains cases, each of which is a `#### title` line followed by a script.
//! Both dash and the interpreter run the script in an empty directory, and the output, exit status
//! and resulting files must match.

use fs_err as fs;
use imgbuild_base::{Arch, Entry, Epoch, Kind, Meta, Tree, TreePath};
use imgbuild_scripts::{Call, Interpreter, Registry, Script, World, debian, decode, utilities};
use std::collections::BTreeMap;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::{Command, Stdio};

/// The observable results of running a script.
#[derive(PartialEq, Eq)]
pub(crate) struct Result {
    /// -1 if the interpreter refused the script.
    pub(crate) status: i32,
    output: String,
    files: BTreeMap<String, String>,
}

impl std::fmt::Debug for Result {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        writeln!(f, "status {}, {:?}", self.status, self.output)?;
        for (path, file) in &self.files {
            writeln!(f, "{path}: {file:?}")?;
        }
        Ok(())
    }
}

pub(crate) fn run_with_dash(script: &str) -> Result {
    let directory = tempfile::tempdir().unwrap();
    fs::set_permissions(directory.path(), std::fs::Permissions::from_mode(0o755)).unwrap();
    let judge = Command::new("dash")
        .args(["-c", "umask 022; exec dash -s one 'two three'"])
        .current_dir(directory.path())
        .env_clear()
        .env("PATH", "/usr/sbin:/usr/bin:/sbin:/bin")
        .env("HOME", "/root")
        .env("LC_ALL", "C.UTF-8")
        .stdin(Stdio::from(script_file(script)))
        .output()
        .expect("dash must be installed: apt-get install dash");
    let mut files = BTreeMap::new();
    collect(directory.path(), directory.path(), &mut files);
    Result {
        status: judge.status.code().unwrap_or(-1),
        output: decode(&judge.stdout).into_owned(),
        files,
    }
}

/// Writes the script to a temporary file for use as dash's stdin.
fn script_file(script: &str) -> std::fs::File {
    use std::io::{Seek, Write};
    let mut file = tempfile::tempfile().unwrap();
    file.write_all(script.as_bytes()).unwrap();
    file.rewind().unwrap();
    file
}

fn collect(root: &Path, directory: &Path, to: &mut BTreeMap<String, String>) {
    for entry in fs::read_dir(directory).unwrap() {
        let path = entry.unwrap().path();
        let name = path
            .strip_prefix(root)
            .unwrap()
            .to_str()
            .unwrap()
            .to_owned();
        let meta = fs::symlink_metadata(&path).unwrap();
        let mode = meta.permissions().mode() & 0o7777;
        let text = if meta.is_symlink() {
            format!("-> {}", fs::read_link(&path).unwrap().display())
        } else if meta.is_dir() {
            collect(root, &path, to);
            format!("{mode:04o} directory")
        } else {
            format!("{mode:04o} {}", decode(&fs::read(&path).unwrap()))
        };
        to.insert(name, text);
    }
}

pub(crate) fn run_with_interpreter(script: &str) -> Result {
    let mut registry = Registry::default();
    utilities::register(&mut registry);
    debian::register(&mut registry);
    let mut tree = Tree::new();
    for (path, mode) in [("tmp", 0o1777), ("case", 0o755)] {
        let path = TreePath::new(path).unwrap();
        tree.put_dir(path, Meta::root(mode, Epoch::ZERO));
    }
    let script = format!("cd /case; {script}");
    let mut world = World::new(tree, Epoch::from_u32(1_700_000_000), Arch::Amd64);
    let arguments = ["one".to_owned(), "two three".to_owned()];
    let call = Call {
        script: Script {
            package: None,
            name: "dash".to_owned(),
        },
        source: script.as_bytes(),
        arguments: &arguments,
        environment: &[],
        input: bytes::Bytes::new(),
    };
    let outcome = match Interpreter::new(registry).run(&mut world, &call) {
        Ok(outcome) => outcome,
        Err(stop) => {
            return Result {
                status: -1,
                output: stop.to_string(),
                files: BTreeMap::new(),
            };
        }
    };
    let describe = |entry: &Entry| match &entry.kind {
        Kind::Directory => format!("{:04o} directory", entry.meta.mode),
        Kind::File(body) => format!("{:04o} {}", entry.meta.mode, decode(body.bytes())),
        Kind::Symlink(target) => format!("-> {target}"),
        Kind::CharDevice { .. } => "device".to_owned(),
    };
    let files = world.files.tree().iter().filter_map(|(path, entry)| {
        let path = path.as_str().strip_prefix("case/")?;
        Some((path.to_owned(), describe(entry)))
    });
    Result {
        status: i32::from(outcome.status.0),
        output: decode(&outcome.output).into_owned(),
        files: files.collect(),
    }
}

/// Parses a case file into (title, script) pairs.
fn cases(text: &str) -> Vec<(String, String)> {
    let mut cases: Vec<(String, String)> = Vec::new();
    for line in text.lines() {
        match (line.strip_prefix("#### "), cases.last_mut()) {
            (Some(title), _) => cases.push((title.to_owned(), String::new())),
            (None, Some((_, script))) => {
                script.push_str(line);
                script.push('\n');
            }
            (None, None) => assert!(line.is_empty() || line.starts_with('#'), "{line:?}"),
        }
    }
    cases
}

fn compare(file: &str) {
    let path = Path::new(env!("CARGO_MANIFEST_DIR"))
        .join("tests/it/dash")
        .join(file);
    let mut wrong = String::new();
    let cases = cases(&fs::read_to_string(&path).unwrap());
    assert!(cases.len() > 3, "{file} has hardly a case");
    for (title, script) in cases {
        let (dash, own) = (run_with_dash(&script), run_with_interpreter(&script));
        if dash != own {
            wrong.push_str(&format!(
                "\n#### {title}\n{script}--- dash\n{dash:?}--- imgbuild\n{own:?}"
            ));
        }
    }
    assert!(wrong.is_empty(), "{file}:{wrong}");
}

macro_rules! files {
    ($($name:ident),* $(,)?) => {$(
        #[test]
        fn $name() {
            compare(concat!(stringify!($name), ".sh"));
        }
    )*

    /// A case file that is missing from this list would silently never run.
    #[test]
    fn every_case_file_has_a_test() {
        let known = [$(concat!(stringify!($name), ".sh")),*];
        for entry in fs::read_dir(Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/it/dash")).unwrap() {
            let name = entry.unwrap().file_name().into_string().unwrap();
            assert!(known.contains(&name.as_str()), "dash/{name}");
        }
    }};
}

files!(
    arithmetic,
    awk,
    builtins,
    control,
    errexit,
    expansion,
    redirection,
    utilities_extended,
    utilities_files,
    utilities_text,
    words,
);

/// Checks the harness itself, which would pass everything if it compared nothing.
#[test]
fn harness_detects_differences() {
    let (one, two) = (
        run_with_dash("echo a; echo b >f"),
        run_with_interpreter("echo a; echo c >f"),
    );
    assert_eq!(one.output, two.output);
    assert_ne!(one, two);
    let mut tree = Tree::new();
    tree.put_dir(TreePath::new("d").unwrap(), Meta::root(0o755, Epoch::ZERO));
    assert!(run_with_dash("mkdir d").files.contains_key("d"));
}
