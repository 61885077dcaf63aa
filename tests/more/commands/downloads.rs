//! `[[download]]`, public files, and the checks of the programs that a recipe brings.

use crate::support::fixtures::inputs::{
    assert_says, first_nodes, isolate, own_recipe, sha256, sums,
};
use crate::support::fixtures::release_key::trust_new_key;
use crate::support::servers::debian_archive::Archive;
use crate::support::servers::http::Server;
use crate::support::{build, extract_layer, imgbuild, must, must_fail, run, scratch, unsquash};
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::process::Command;

/// A recipe of one self-updating node, and a web server for its downloads.
pub(crate) struct Workshop {
    dir: PathBuf,
    pub(crate) recipe: PathBuf,
    key: PathBuf,
    text: String,
    archive: Archive,
    server: Server,
}

impl Workshop {
    pub(crate) fn new(dir: &Path) -> Self {
        let recipe = own_recipe(dir, "updates");
        let key = trust_new_key(&recipe);
        let text = fs_err::read_to_string(&recipe).unwrap();
        let settings = "[image]\nzstd_level = 1\n";
        let text = first_nodes(&text, 1).replace("[image]\n", settings);
        fs_err::write(&recipe, &text).unwrap();
        // The archive is made from the packages in the store.
        build(recipe.to_str().unwrap(), &dir.join("plain"));
        fs_err::create_dir(dir.join("site")).unwrap();
        Self {
            text,
            archive: Archive::of_lock(
                &dir.join("archive"),
                &recipe.with_extension("lock"),
                "amd64",
            ),
            server: Server::start(&dir.join("site")),
            dir: dir.to_owned(),
            recipe,
            key,
        }
    }

    /// Runs a script in the recipe's directory. The server has the files in `site`.
    pub(crate) fn sh(&self, script: &str) -> String {
        must(
            Command::new("sh")
                .args(["-euc", script])
                .current_dir(&self.dir),
        )
    }

    /// Sets the recipe's additional sections, in which `SITE/` stands for the server.
    pub(crate) fn write(&self, sections: &str) {
        let site = format!("{}/", self.server.url("").trim_end_matches('/'));
        let sections = sections.replace("SITE/", &site);
        fs_err::write(&self.recipe, format!("{}\n{sections}", self.text)).unwrap();
    }

    pub(crate) fn imgbuild(&self, command: &str) -> Command {
        let mut imgbuild = imgbuild();
        imgbuild
            .current_dir(&self.dir)
            .arg(command)
            .arg(&self.recipe);
        imgbuild
    }

    pub(crate) fn lock(&self) -> Command {
        let mut lock = self.imgbuild("lock");
        lock.args(["--mirror", &self.archive.mirror(), "--keyring"]);
        lock.arg(self.archive.keyring());
        lock
    }

    pub(crate) fn build(&self) -> PathBuf {
        build(self.recipe.to_str().unwrap(), &self.dir.join("images"))
    }

    pub(crate) fn release(&self, name: &str) -> PathBuf {
        let out = self.dir.join(name);
        let mut release = self.imgbuild("release");
        release
            .args(["--compression", "raw", "--sign-key"])
            .arg(&self.key);
        must(release.arg("--out").arg(&out));
        out
    }

    /// Unpacks a layer of the last build.
    pub(crate) fn layer(&self, prefix: &str) -> PathBuf {
        let work = tempfile::tempdir_in(&self.dir).unwrap().keep();
        let layer = extract_layer(&self.dir.join("images"), prefix, &work);
        unsquash(&layer, &work.join("root"));
        work.join("root")
    }
}

/// Runs a command that must succeed, and returns all that it printed.
#[track_caller]
pub(crate) fn printed(command: &mut Command) -> String {
    let output = run(command);
    let text = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
    assert!(output.status.success(), "{text}");
    text
}

/// Undoes the line wrapping of an error.
pub(crate) fn unwrapped(error: &str) -> String {
    let words = error.split_whitespace().filter(|word| *word != "│");
    words.collect::<Vec<_>>().join(" ")
}

fn mode(path: &Path) -> u32 {
    fs_err::metadata(path).unwrap().permissions().mode() & 0o7777
}

#[test]
fn downloads_are_pinned_unpacked_and_released() {
    let dir = scratch();
    let shop = Workshop::new(dir.path());
    shop.sh(
        "mkdir -p tool-1.2/share && cp /usr/bin/true tool-1.2/tool && chmod 4777 tool-1.2/tool
        echo text >tool-1.2/share/a && ln -s a tool-1.2/share/b && ln -s tool tool-1.2/alias
        for how in gz xz zst bz2; do tar -caf site/tool-amd64.tar.$how tool-1.2; done
        python3 -m zipfile -c site/tool-x64.zip tool-1.2
        gzip <tool-1.2/tool >site/single-x86_64.gz
        pzstd -q <tool-1.2/tool >site/latest && cp site/single-x86_64.gz site/download
        tar -cf site/packed.tar -C site latest single-x86_64.gz",
    );
    let mut sections = String::from(
        r#"
[[download]]
url = "SITE/single-{machine}.gz"
path = "/usr/local/bin/single"

[[download]]
url = "SITE/tool-{arch}.zip"
arch = { amd64 = "x64" }
extract = { "." = "/opt/zipped" }

[[download]]
url = "SITE/single-x86_64.gz"
path = "/root/kept.gz"

[[download]]
name = "bare"
url = "SITE/latest"
path = "/usr/local/bin/bare-1.2"

[[download]]
name = "elsewhere"
url = "SITE/download"
path = "/opt/elsewhere"

[[download]]
name = "packed"
url = "SITE/packed.tar"
extract = { latest = "/usr/local/sbin/", "single-x86_64.gz" = "/usr/local/bin/packed.amd64" }

[[unit]]
name = "single.service"
wanted_by = ["multi-user.target"]
content = "[Service]\nExecStart=/usr/local/bin/single\n"
"#,
    );
    for how in ["gz", "xz", "zst", "bz2"] {
        sections += &format!(
            "[[download]]\nname = \"{how}\"\nversion = \"1.2\"\nurl = \"SITE/tool-{{goarch}}.tar.{how}\"\n\
             extract = {{ \"tool-{{version}}/alias\" = \"/opt/{how}/\", \"tool-1.2/share\" = \"/opt/{how}/s\" }}\n"
        );
    }
    shop.write(&sections);
    assert_says(
        &must_fail(&mut shop.imgbuild("build"), 4),
        &["download.single"],
    );
    let checksum = sha256(&dir.path().join("site/tool-x64.zip"));
    assert_says(
        &printed(&mut shop.lock()),
        &[
            "pinned zipped",
            &checksum,
            "/opt/elsewhere is a compressed program",
        ],
    );
    let requests = shop.server.asked().len();
    must(&mut shop.lock());
    let images = shop.build();
    assert_eq!(
        shop.server.asked().len(),
        requests,
        "the store has the files"
    );

    let program = fs_err::read("/usr/bin/true").unwrap();
    for (layer, path) in [
        ("12-single.", "usr/local/bin/single"),
        ("12-bare.", "usr/local/bin/bare-1.2"),
        ("12-packed.", "usr/local/sbin/latest"),
        ("12-packed.", "usr/local/bin/packed.amd64"),
        ("12-zipped.", "opt/zipped/tool-1.2/tool"),
        ("12-gz.", "opt/gz/alias"),
        ("12-xz.", "opt/xz/alias"),
        ("12-zst.", "opt/zst/alias"),
        ("12-bz2.", "opt/bz2/alias"),
    ] {
        let file = shop.layer(layer).join(path);
        assert!(fs_err::read(&file).unwrap() == program, "{path}");
        assert_eq!(mode(&file), 0o755, "{path}");
    }
    let link = shop.layer("12-gz.").join("opt/gz/s/b");
    assert_eq!(fs_err::read_link(&link).unwrap(), Path::new("a"));
    assert_eq!(mode(&link), 0o644);
    let root = shop.layer("12-kept-gz.").join("root");
    assert_eq!(mode(&root), 0o700, "as in the base layer");
    assert_eq!(
        sha256(&root.join("kept.gz")),
        sha256(&dir.path().join("site/single-x86_64.gz"))
    );
    let inspected = must(imgbuild().arg("inspect").arg(images.join("etcd-0.img")));
    assert_says(&inspected, &["12-single.download"]);

    let release = shop.release("release");
    let sbom = fs_err::read_to_string(release.join("sbom-amd64.cdx.json")).unwrap();
    assert_says(&sbom, &["pkg:generic/xz@1.2?download_url=", &checksum]);
    let mut verify = imgbuild();
    verify
        .arg("verify")
        .arg(&release)
        .args(["--rebuild", "--key"]);
    must(verify.arg(dir.path().join("key.pub")));

    // A machine with an empty store needs only a cache, and afterwards nothing.
    let cache = format!("{}/cache", dir.path().display());
    shop.sh("mkdir cache && mv site gone");
    let mut push = shop.imgbuild("build");
    push.args(["--out", "images", "--cache", &cache, "--cache-push"]);
    must(push.args(["--cache-sign-key", "key.sec"]));
    for options in [
        &["--cache", &cache, "--cache-key", "key.pub"][..],
        &["--offline"],
    ] {
        let mut other = shop.imgbuild("build");
        isolate(&mut other, &dir.path().join("other-store"), None);
        must(other.args(["--out", "other"]).args(options));
        assert_eq!(sums(&dir.path().join("other")), sums(&images));
        shop.sh("rm -r other");
    }
    shop.sh("mv gone site");

    // A changed file is noticed only on request, and a changed URL at once.
    shop.sh("echo new >>tool-1.2/share/a && tar -czf site/tool-amd64.tar.gz tool-1.2");
    let updated = printed(shop.lock().args(["--update", "gz"]));
    assert_says(&updated, &["has changed since it was pinned"]);
    shop.write(&sections.replace("{goarch}.tar.xz", "{goarch}.tar.xz?new"));
    assert_says(&must_fail(&mut shop.imgbuild("build"), 4), &["download.xz"]);
}

#[test]
fn errors_in_downloads_and_programs_are_underlined() {
    let dir = scratch();
    let shop = Workshop::new(dir.path());
    shop.sh(r#"mkdir top && cp /usr/bin/true top/tool && tar -czf site/tool.tgz top
        tar -czPf site/outside.tgz top/../top/tool
        echo '<!DOCTYPE html>' >site/page
        cp site/tool.tgz site/latest && xz --format=lzma <top/tool >site/old && tar -cf site/nested.tar -C site tool.tgz
        cp top/tool site/arm && printf '\267' | dd of=site/arm bs=1 seek=18 conv=notrunc status=none
        echo 'int f(void) { return 0; }' >f.c && cc -shared -o libgone.so.1 -Wl,-soname,libgone.so.1 f.c
        echo 'int f(void); int main(void) { return f(); }' >m.c && cc -o site/needy m.c libgone.so.1
        cc -o site/musl -Wl,--dynamic-linker=/lib/ld-musl-x86_64.so.1 m.c f.c"#);
    let download =
        |file: &str, rest: &str| format!("[[download]]\nurl = \"SITE/{file}\"\n{rest}\n");
    let file = |source: &str| {
        format!("[[file]]\npath = \"/opt/x\"\nsource = \"site/{source}\"\nmode = \"0755\"\n")
    };
    let (path, tool) = (
        "path = \"/opt/x\"",
        "extract = { \"top/tool\" = \"/opt/x\" }",
    );
    let wrong_sum = format!("{path}\nsha256 = \"{}\"", "0".repeat(64));
    let twice =
        download("tool.tgz", tool) + &download("tool.tgz", &format!("{tool}\nname = \"y\""));
    for (sections, code, expected) in [
        (download("none", path), 5, ["`download.url`", "404"]),
        (
            download("arm", &wrong_sum),
            6,
            ["`download.sha256`", "has the checksum"],
        ),
        (
            download("page", tool),
            3,
            ["not a tar or zip archive", "its download page"],
        ),
        (
            download("latest", "path = \"/usr/local/bin/x\""),
            3,
            ["is an archive, not a program", "set `extract`"],
        ),
        (
            download("old", "path = \"/usr/local/bin/x\""),
            3,
            ["`download.path`", "compressed with lzma"],
        ),
        (
            download(
                "nested.tar",
                "extract = { \"tool.tgz\" = \"/usr/local/bin/x\" }",
            ),
            3,
            ["`download.extract`", "is an archive, not a program"],
        ),
        (
            download("outside.tgz", tool),
            3,
            ["`download.url`", "outside the archive's tree"],
        ),
        (
            download("tool.tgz", "extract = { tool = \"/opt/x\" }"),
            3,
            ["has no member tool", "did you mean \"top/tool\"?"],
        ),
        (
            download("arm", path),
            3,
            ["`download.path`", "is built for arm64"],
        ),
        (
            download("needy", path),
            3,
            ["needs libgone.so.1", "`image.packages`"],
        ),
        (
            download("musl", path),
            3,
            ["needs the interpreter", "add \"musl\""],
        ),
        (file("arm"), 3, ["`file.source`", "is built for arm64"]),
        (file("needy"), 3, ["`file.source`", "needs libgone.so.1"]),
        (
            download("tool.tgz", "extract = { \"top/tool\" = \"/usr/bin/sh\" }"),
            3,
            ["`download.extract`", "in the base system"],
        ),
        (twice, 3, ["`download.extract`", "in the layer of x"]),
        (
            download("tool.tgz", tool) + &file("page"),
            3,
            ["`file.source`", "provided by x"],
        ),
        (
            download("page", "path = \"/usr/local/lib/imgbuild/update\""),
            3,
            ["`download.path`", "also in the node layer"],
        ),
    ] {
        shop.write(&sections);
        // Files alone do not affect the lock.
        let mut command = if sections.starts_with("[[download]]") {
            shop.lock()
        } else {
            shop.imgbuild("build")
        };
        let error = unwrapped(&must_fail(&mut command, code));
        assert_says(&error, &expected);
        assert_says(&error, &["updates.toml:"]);
    }

    shop.sh(r"mkdir -p deb/DEBIAN && install -D site/arm deb/usr/bin/own
        printf 'Package: own\nVersion: 1\nArchitecture: all\nDescription: x\n' >deb/DEBIAN/control
        dpkg-deb --root-owner-group --build deb own.deb");
    shop.write("packages = [\"own\"]\n[[package]]\nname = \"own\"\nsource = \"own.deb\"\n");
    let error = must_fail(&mut shop.lock(), 3);
    assert_says(&error, &["own.deb: /usr/bin/own is built for arm64"]);

    // `extract` does not affect the lock, so `build` checks it too.
    shop.write(&download("tool.tgz", tool));
    must(&mut shop.lock());
    shop.write(&download(
        "tool.tgz",
        "extract = { \"top/tol\" = \"/opt/x\" }",
    ));
    let error = unwrapped(&must_fail(&mut shop.imgbuild("build"), 3));
    assert_says(
        &error,
        &["`download.extract`", "did you mean \"top/tool\"?"],
    );
}

#[test]
fn public_files_are_released_and_private_ones_are_not() {
    let dir = scratch();
    let shop = Workshop::new(dir.path());
    shop.sh(
        "mkdir www && echo page >www/index.html && echo hunter2 >password
        echo '{{ vars.greeting }}' >motd.j2 && echo '{{ node.address }}' >own.j2
        openssl genpkey -algorithm ed25519 -out own.key",
    );
    let sections = r#"
[vars]
greeting = "Hello"
unused = "hunter2"

[[file]]
path = "/srv/www"
source = "www/"
public = true

[[file]]
path = "/etc/greeting"
template = "motd.j2"
public = true

[[file]]
path = "/srv/www/password"
source = "password"

[[unit]]
name = "site.service"
content = "[Service]\nExecStart=/usr/bin/true\n[Install]\nWantedBy=multi-user.target\n"
enable = true
public = true

[[unit]]
name = "etcd.service"
drop_in = "nice"
content = "[Service]\nNice=-1\n"
public = true
"#;
    shop.write(sections);
    must(&mut shop.lock());
    shop.build();
    let (public, own) = (shop.layer("15-files-"), shop.layer("20-"));
    for path in [
        "srv/www/index.html",
        "etc/greeting",
        "etc/systemd/system/site.service",
        "etc/systemd/system/multi-user.target.wants/site.service",
        "etc/systemd/system/etcd.service.d/nice.conf",
    ] {
        let has = |layer: &Path| fs_err::symlink_metadata(layer.join(path)).is_ok();
        assert!(has(&public) && !has(&own), "{path}");
    }
    assert!(own.join("srv/www/password").exists() && !public.join("srv/www/password").exists());
    assert_eq!(
        fs_err::read_to_string(public.join("etc/greeting")).unwrap(),
        "Hello\n"
    );

    // A release needs only the public sources, and a rebuild needs none.
    shop.sh("rm password");
    let release = shop.release("release");
    shop.sh("! grep -rq hunter2 release");
    let sbom = fs_err::read_to_string(release.join("sbom-amd64.cdx.json")).unwrap();
    assert_says(
        &sbom,
        &[
            "/srv/www/index.html",
            &sha256(&dir.path().join("www/index.html")),
        ],
    );
    let mut verify = imgbuild();
    verify
        .arg("verify")
        .arg(&release)
        .args(["--rebuild", "--key"]);
    let verified = printed(verify.arg(dir.path().join("key.pub")));
    assert_says(&verified, &["public files was only repacked"]);

    for (rest, expected) in [
        ("template = \"own.j2\"", ["own.j2:", "a node's value"]),
        (
            "source = \"own.key\"",
            ["updates.toml:", "contains a private key"],
        ),
        (
            "content = \"\"\nmode = \"0600\"",
            ["`file.mode`", "readable by all users"],
        ),
    ] {
        shop.write(&format!(
            "[[file]]\npath = \"/etc/x\"\npublic = true\n{rest}\n"
        ));
        let error = must_fail(&mut shop.imgbuild("release"), 3);
        assert_says(&unwrapped(&error), &expected);
    }
}
