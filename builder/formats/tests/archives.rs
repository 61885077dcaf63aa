//! Archives from GNU tar, bsdtar, zip and the compressors give the files that went into them, or a
//! refusal that names the cause.

#![allow(clippy::unwrap_used)]

use imgbuild_base::{Arch, ByteSize, Digest, Kind, Tree, TreePath};
use imgbuild_formats::archive::{self, Limits};
use imgbuild_formats::oci::ContainerImage;
use serde_json::{Value, json};
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::process::Command;

const FILES: &str = r#"
mkdir -p app/empty "app/with space" small
{ echo '#!/bin/sh'; seq 3000; } >app/tool; chmod 755 app/tool; cp app/tool small
ln app/tool app/hard; ln -s tool app/soft; : >app/nothing; echo text >"app/with space/größe"
long=app/$(printf %060d 1)/$(printf %060d 2); mkdir -p $long; echo long >$long/file; ln -s ../$long/file app/far
echo head >app/holes; truncate -s 200K app/holes; echo tail >>app/holes
truncate -s 100K app/hole; echo start >$long/ends-in-hole; truncate -s 100001 $long/ends-in-hole
for n in $(seq 60); do echo $n | dd of=app/many bs=8K seek=$n status=none; done
python3 -c 'import os; os.setxattr("app/holes", "user.note", b"one\n\ntwo\n")'
"#;

/// Runs a script, and returns its output.
fn sh(dir: &Path, script: &str) -> Vec<u8> {
    let mut bash = Command::new("bash");
    bash.args(["-euc", script]).env("LC_ALL", "C.UTF-8");
    let output = bash.current_dir(dir).output().unwrap();
    let errors = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{script}: {errors}");
    output.stdout
}

fn files() -> tempfile::TempDir {
    let dir = tempfile::tempdir().unwrap();
    sh(dir.path(), FILES);
    dir
}

/// Returns how `tree` differs from the directory `top` in `dir`.
fn difference(dir: &Path, top: &str, tree: &Tree) -> Option<String> {
    let listed = String::from_utf8(sh(dir, &format!("find {top}"))).unwrap();
    let mut expected: Vec<&str> = listed.lines().collect();
    let mut found: Vec<&str> = tree.iter().map(|(path, _)| path.as_str()).collect();
    expected.sort_unstable();
    found.sort_unstable();
    if found != expected {
        return Some(format!("has {found:?}"));
    }
    let wrong = tree.iter().find(|(path, entry)| {
        let path = dir.join(path.as_str());
        match &entry.kind {
            Kind::Directory => !path.is_dir(),
            Kind::Symlink(target) => fs_err::read_link(path).unwrap() != Path::new(target),
            Kind::File(body) => {
                let mode = fs_err::metadata(&path).unwrap().permissions().mode();
                fs_err::read(path).unwrap() != body.bytes()[..]
                    || mode & 0o100 != u32::from(entry.meta.mode & 0o100)
            }
            Kind::CharDevice { .. } => true,
        }
    });
    wrong.map(|(path, _)| format!("{path} differs"))
}

#[test]
fn archives_give_the_files_that_were_packed() {
    let dir = files();
    let mut wrong = Vec::new();
    for command in [
        "tar c --format=gnu app",
        "tar c --format=oldgnu --sparse app",
        "tar c --format=gnu --sparse -b 1 ./app",
        "tar c --format=pax app",
        "tar c --format=pax --sparse --sparse-version=0.0 app",
        "tar c --format=pax --sparse --sparse-version=0.1 app",
        "tar c --format=pax --sparse --sparse-version=1.0 app",
        "tar c --format=pax --sparse --sparse-version=0.0 --xattrs app",
        "tar c --format=pax --sparse --xattrs --pax-option=comment=global app",
        "tar c --format=v7 small",
        "tar c --format=ustar -b 512 small",
        "tar c --label=volume app",
        "tar c --label=volume --format=pax app",
        "tar c --listed-incremental=state app",
        "tar c app app/tool",
        "tar c --owner=big:3000000 --mtime=@-1000 small",
        "tar cz small; head -c 1 /dev/zero",
        "tar c small | split -b 4000 --filter=gzip; head -c 999 /dev/zero",
        "tar c small | split -b 4000 --filter=bzip2; head -c 999 /dev/zero",
        "tar c small | split -b 4000 --filter='xz -0; head -c 8 /dev/zero'",
        "tar c small | split -b 4000 --filter=zstd",
        "tar c small | pzstd -q",
        "bsdtar cf - app",
        "bsdtar cf - --format=pax app",
        "bsdtar cf - --format=gnutar app",
        "bsdtar cf - --format=v7 small",
        "bsdtar cf - --gzip app",
        "bsdtar cf - --bzip2 small",
        "bsdtar cf - --xz small",
        "bsdtar cf - --zstd small",
        "bsdtar cf - --format=zip app",
        "zip -qry b.zip app; cat b.zip",
        "zip -qr - small",
        "zip -qry0 -fz a.zip app; cat a.zip",
    ] {
        let top = if command.contains("small") {
            "small"
        } else {
            "app"
        };
        let problem = match archive::unpack(&sh(dir.path(), command), &Limits::default()) {
            Ok(tree) => difference(dir.path(), top, &tree),
            Err(error) => Some(error.to_string()),
        };
        wrong.extend(problem.map(|problem| format!("{command}: {problem}")));
    }
    assert!(wrong.is_empty(), "{wrong:#?}");
}

#[test]
fn refusals_name_the_cause() {
    let dir = files();
    let limits = Limits {
        size: ByteSize::mib(1),
        ..Limits::default()
    };
    for (command, expected) in [
        ("bsdtar cf - --lz4 small", "compressed with lz4"),
        ("bsdtar cf - --lzip small", "compressed with lzip"),
        ("bsdtar cf - --lzma small", "compressed with lzma"),
        ("bsdtar cf - -Z small", "compressed with compress"),
        ("bsdtar cf - --format=7zip small", "compressed with 7-Zip"),
        ("bsdtar cf - --format=cpio small", "not a tar or zip"),
        ("tar cz small | gzip", "compressed twice"),
        ("tar cz small; echo more", "unknown data follows"),
        ("tar cz small | head -c -4", "cannot be unpacked"),
        ("tar cj small | head -c -4", "cannot be unpacked"),
        ("tar cJ small | head -c -4", "cannot be unpacked"),
        ("tar c --zstd small | head -c -4", "cannot be unpacked"),
        ("zip -qr -P secret c.zip small; cat c.zip", "assword"),
        (
            "tar cM -L 10 -f one -f two small; cat two",
            "different volume",
        ),
        (
            "truncate -s 1T big; tar cS --format=pax big",
            "larger than 1 MiB",
        ),
        (
            "tar cS --format=pax app/holes | sed s/sparse.major=1/sparse.major=2/",
            "is a sparse file",
        ),
    ] {
        let error = archive::unpack(&sh(dir.path(), command), &limits).map(drop);
        let error = error.expect_err(command).to_string();
        assert!(error.contains(expected), "{command}: {error}");
    }
}

#[test]
fn single_files_are_decompressed() {
    let dir = files();
    let tool = fs_err::read(dir.path().join("app/tool")).unwrap();
    for compressor in ["gzip", "bzip2", "xz -0", "zstd", "pzstd -q"] {
        for padding in [0, 1, 1024] {
            let script = format!("split -b 9000 --filter='{compressor}' app/tool");
            let packed = [sh(dir.path(), &script), vec![0; padding]].concat();
            let plain = archive::decompress(&packed, &Limits::default()).unwrap();
            assert!(plain.unwrap() == tool, "{compressor}, {padding}");
            assert!(archive::is_compressed_program(&packed));
        }
    }
    assert!(!archive::is_compressed(&tool));
    assert!(!archive::is_compressed(&sh(
        dir.path(),
        ": >BZh9; tar c BZh9"
    )));
}

/// The files of an OCI layout.
struct Layout(Tree);

impl Layout {
    fn put(&mut self, path: &str, document: &Value) {
        let meta = imgbuild_base::Meta::root(0o644, imgbuild_base::Epoch::ZERO);
        let path = TreePath::new(path).unwrap();
        self.0.put_file(path, meta, document.to_string());
    }

    fn blob(&mut self, document: &Value) -> Value {
        let text = document.to_string();
        let digest = Digest::of(text.as_bytes());
        self.put(&format!("blobs/sha256/{digest}"), document);
        json!({ "digest": format!("sha256:{digest}"), "size": text.len() })
    }

    /// Adds an image, and returns its entry for an index with the fields of `more`.
    fn image(&mut self, arch: &str, more: &Value) -> Value {
        let config = json!({ "os": "linux", "architecture": arch, "rootfs": { "diff_ids": [] } });
        let config = self.blob(&config);
        let mut entry = self.blob(&json!({ "config": config, "layers": [] }));
        let more = more.as_object().unwrap().clone();
        entry.as_object_mut().unwrap().extend(more);
        entry
    }

    fn read(&mut self, entries: &[&Value]) -> Result<(), String> {
        self.put("index.json", &json!({ "manifests": entries }));
        let image = ContainerImage::from_archive(&self.0, Arch::Amd64);
        image.map(drop).map_err(|error| error.to_string())
    }
}

#[test]
fn signatures_in_an_image_archive_are_not_images() {
    let mut layout = Layout(Tree::new());
    let image = layout.image("amd64", &json!({}));
    for mark in [
        json!({ "annotations": { "io.containerd.manifest.subject": image["digest"] } }),
        json!({ "annotations": { "vnd.docker.reference.digest": image["digest"] } }),
        json!({ "artifactType": "application/vnd.dev.sigstore.bundle.v0.3+json" }),
    ] {
        let signature = layout.image("unknown", &mark);
        layout.read(&[&signature, &image]).unwrap();
    }
    let other = layout.image("arm64", &json!({ "annotations": null }));
    let error = layout.read(&[&image, &other]).unwrap_err();
    assert!(error.contains("exactly one image"), "{error}");
}

#[test]
fn reports_an_index_that_contradicts_the_configuration() {
    let mut layout = Layout(Tree::new());
    let label = json!({ "platform": { "os": "linux", "architecture": "amd64" } });
    let image = layout.image("arm64", &label);
    assert_eq!(
        layout.read(&[&image]).unwrap_err(),
        "the image is inconsistent: its index lists it for amd64, but its configuration is for \
         linux/arm64"
    );
}
