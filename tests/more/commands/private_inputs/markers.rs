//! Plants a marker in each kind of private input, and searches everything public for it. Wi-Fi needs
//! a Raspberry Pi, so its markers are in `wifi.rs`.

use super::search::{assert_nothing_published, search, unpack};
use crate::secure_boot;
use crate::support::fixtures::inputs::{
    assert_says, files_below, first_nodes, own_recipe, replace_in, scratch_beside_store,
};
use crate::support::fixtures::release_key::trust_new_key;
use crate::support::servers::apt_repository::{Made, Repository};
use crate::support::servers::cache_storage::{Service, nginx_with};
use crate::support::servers::debian_archive::{Archive, now};
use crate::support::vm::secured_node::shell_in;
use crate::support::{build, imgbuild, must, run, unsquash};
use std::path::PathBuf;
use std::process::Command;

/// The start of every marker, other than the lines of generated keys.
const MARKER: &str = "PLANTED";

/// The program's directory is the recipe's, which has all private files.
const SECTIONS: &str = r#"
[[repository]]
name = "acme"
url = "http://repository:PLANTED-repository@SERVER/acme"
suite = "stable"
signed_by = "acme.asc"

[[download]]
url = "http://PLANTED-user@SERVER/by-user"
path = "/opt/by-user"

[[download]]
url = "http://download:PLANTED-password@SERVER/by-query?os=linux&private_token=PLANTED-query"
path = "/opt/by-query"

[[download]]
url = "http://SERVER/by-netrc"
path = "/opt/by-netrc"

[[program]]
go = "."
name = "app"

[[secret]]
name = "token"
source = "token"

[[file]]
path = "/etc/token"
secret = "token"

[[file]]
path = "/etc/private"
content = "PLANTED-file"
mode = "0600"

[[file]]
path = "/srv/public"
content = "a public file"
public = true
"#;

const FILES: &str = r"
umask 077
echo PLANTED-token >token
echo access:PLANTED-bucket >files/s3.credentials
echo machine 127.0.0.1 login netrc password PLANTED-netrc >netrc
for login in PLANTED-user: download:PLANTED-password repository:PLANTED-repository \
    netrc:PLANTED-netrc mirror:PLANTED-mirror; do
    echo $login | sed 's/:/:{PLAIN}/'
done >users
for name in by-user by-query by-netrc; do echo $name >server/data/$name; done
rm -r files/greeter
printf 'module example.org/app\ngo 1.26\n' >go.mod
printf 'package main\nfunc main() {}\n' >main.go
minisign -G -W -p cache.pub -s cache.sec
age-keygen -o identity
openssl req -x509 -nodes -newkey ec -pkeyopt ec_paramgen_curve:P-256 -days 9000 -subj /CN=own \
    -keyout ca.key -out ca.crt
{ echo PLANTED; sed -n 3p ca.key; tail -qn 1 updates.secret identity key.sec cache.sec; } >markers
";

/// A virtual machine with all kinds of private inputs, and an nginx that demands a login for its inputs.
struct Planted {
    dir: tempfile::TempDir,
    recipe: PathBuf,
    archive: Archive,
    server: String,
    _nginx: Service,
    /// The output of all commands.
    log: String,
}

impl Planted {
    fn new() -> Self {
        let dir = scratch_beside_store();
        let at = |name: &str| dir.path().join(name);
        let recipe = own_recipe(dir.path(), "updates");
        trust_new_key(&recipe);
        let text = fs_err::read_to_string(&recipe).unwrap();
        let image = "[image]\nzstd_level = 1\n";
        let text = first_nodes(&text, 1).replace("[image]\n", image);
        fs_err::write(&recipe, &text).unwrap();
        // The archive is made from the packages in the store.
        build(recipe.to_str().unwrap(), &at("plain"));

        fs_err::create_dir(at("server")).unwrap();
        let users = at("users");
        let settings = format!(
            "auth_basic on; auth_basic_user_file {}; location /cache {{ auth_basic off; }}",
            users.display()
        );
        let (nginx, url) = nginx_with(&at("server"), &settings);
        let server = url.split('/').nth(2).unwrap().to_owned();
        let lock = recipe.with_extension("lock");
        let archive = Archive::of_lock(&at("server/data"), &lock, "amd64");
        let repository = Repository::new(&at("server/data/acme"), 11);
        let package = Made {
            name: "acme",
            version: "1",
            fields: "",
            files: &[("etc/acme", "")],
        };
        repository.make("acme.deb", &package);
        repository.publish("stable", &["acme.deb"], now() + 86_400);
        repository.save_key(&at("acme.asc"));
        must(Command::new("sh").args(["-euc", FILES]).current_dir(&dir));

        let mirror = format!("mirrors = [\"http://mirror:PLANTED-mirror@{server}/debian\"]");
        let text = text
            .replace(
                "[image]\n",
                &format!("[image]\n{mirror}\npackages = [\"acme\"]\n"),
            )
            .replace(
                "http://10.40.0.1:8000",
                "http://node:PLANTED-updates@10.40.0.1:8000",
            )
            .replace(
                "http://10.40.0.1:9000",
                "http://node:PLANTED-snapshots@10.40.0.1:9000",
            );
        fs_err::write(&recipe, text + &SECTIONS.replace("SERVER", &server)).unwrap();
        Self {
            dir,
            recipe,
            archive,
            server,
            _nginx: nginx,
            log: String::new(),
        }
    }

    fn at(&self, name: &str) -> PathBuf {
        self.dir.path().join(name)
    }

    /// Runs `imgbuild line`, checks its exit code, and returns what it printed.
    #[track_caller]
    fn run(&mut self, line: &str, code: i32) -> String {
        let line = line
            .replace("NAME", "./updates.toml")
            .replace("SERVER", &self.server);
        let mut command = imgbuild();
        command.current_dir(&self.dir).args(line.split_whitespace());
        if line.starts_with("lock") {
            command.arg("--keyring").arg(self.archive.keyring());
        }
        let cache = format!("http://cache:PLANTED-cache@{}/cache", self.server);
        command.env("IMGBUILD_CACHE", cache).env("NETRC", "netrc");
        let output = run(command.env("IMGBUILD_IDENTITY", "identity"));
        let text = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
        assert_eq!(output.status.code(), Some(code), "{line}\n{text}");
        // Errors are wrapped, also within words.
        self.log.extend(text.split([' ', '│', '\n']));
        self.log.push('\n');
        text
    }
}

#[test]
fn no_marker_reaches_a_lock_a_release_a_cache_or_a_message() {
    let mut planted = Planted::new();
    failing_commands(&mut planted);
    planted.run("lock NAME", 0);
    older_lock_is_accepted_and_cleaned(&mut planted);
    planted.run("show NAME", 0);
    planted.run("show NAME --json", 0);
    planted.run(
        "build NAME --format layers --out images --ca-cert ca.crt --ca-key ca.key --cache-push \
         --cache-strict --cache-sign-key cache.sec --mirror http://PLANTED-flag@SERVER/debian",
        0,
    );
    planted.run("verify release --rebuild", 0);

    fs_err::write(planted.at("log"), &planted.log).unwrap();
    let dir = planted.dir.path();
    let unpacked = unpack(dir, &["release", "server/data/cache"]);
    assert!(planted.at("release/updates-amd64.img").exists());
    for path in [
        "etc/acme",
        "opt/by-query",
        "srv/public",
        "usr/local/bin/app",
        "etc/passwd",
    ] {
        assert!(unpacked.iter().any(|file| file.ends_with(path)), "{path}");
    }
    let public = [
        "log",
        "updates.lock",
        "images/build.json",
        "release",
        "server/data/cache",
        "unpacked",
    ];
    assert_eq!(search(dir, &public), "");

    // The search must find the markers in the node layer, but only in private files.
    let mut layers = files_below(&planted.at("images/layers")).into_iter();
    let own = layers.find(|file| file.to_str().unwrap().contains("/20-"));
    unsquash(&own.unwrap(), &planted.at("node"));
    let found = search(dir, &["node"]);
    assert_says(&found, &["etc/token", "imgbuild/updates", "imgbuild/s3"]);
    for line in found.lines() {
        let file = planted.at(line.split(':').next().unwrap());
        let mode = must(Command::new("stat").args(["-c", "%a"]).arg(file));
        assert_eq!(mode, "600\n", "{line}");
    }
}

#[test]
fn own_secure_boot_key_is_not_published() {
    let keys = "boot_cert = 'boot.crt'\nboot_key = 'boot.key'";
    let create = "openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=own \
                  -keyout recipes/boot.key -out recipes/boot.crt";
    assert_boot_key_stays_private(keys, create, "");
}

#[test]
fn derived_secure_boot_key_is_not_published() {
    let export = "imgbuild secret boot-key secure-3node --out recipes/boot.key";
    assert_boot_key_stays_private("", export, "--boot-key boot.key");
}

/// `script` writes the key to `recipes/boot.key`.
fn assert_boot_key_stays_private(image_keys: &str, script: &str, release_options: &str) {
    let project = secure_boot::project(image_keys);
    shell_in(project.path(), script);
    let dir = project.path().join("recipes");
    // The start of an RSA key is public. Its end is not, in PEM or DER.
    let plant = r"openssl pkey -in boot.key -outform der -out boot.der
        openssl pkey -in boot.key | sed -n 20p >markers
        tail -c 512 boot.der | LC_ALL=C grep -aoE '.{32}' | sed -n 1p >>markers";
    shell_in(&dir, plant);
    assert_says(&search(&dir, &["."]), &["boot.key:", "boot.der:"]);
    assert_nothing_published(&dir, "secure-3node", release_options);
}

/// Provokes the errors that quote URLs.
fn failing_commands(planted: &mut Planted) {
    let text = fs_err::read_to_string(&planted.recipe).unwrap();
    for (right, wrong, code, expected) in [
        ("/by-user\"", "/absent\"", 5, "404"),
        ("/by-query?", "/absent?", 5, "404"),
        ("/acme\"", "/absent\"", 5, "404"),
        ("/acme\"", "/acme?token=PLANTED-invalid\"", 3, "url"),
    ] {
        replace_in(&planted.recipe, right, wrong);
        for format in ["", "--json"] {
            let error = planted.run(&format!("lock NAME {format}"), code);
            assert_says(&error, &[expected]);
        }
        fs_err::write(&planted.recipe, &text).unwrap();
    }
    planted.run("build NAME --mirror http://PLANTED-flag@SERVER/debian", 4);
    planted.run("build NAME --cache ftp://me:PLANTED-invalid@SERVER/", 2);
    planted.run("cache du --cache http://PLANTED-wrong@SERVER/cache", 6);
    planted.run("help build", 0);
}

/// Older versions recorded the logins of repositories and the queries of downloads.
fn older_lock_is_accepted_and_cleaned(planted: &mut Planted) {
    let lock = planted.at("updates.lock");
    let clean = fs_err::read_to_string(&lock).unwrap();
    let (_, rest) = clean.split_once("private_token=").unwrap();
    let older = clean
        .replace(rest.split('"').next().unwrap(), "PLANTED-query")
        .replace(
            "acme\" = \"http://",
            "acme\" = \"http://repository:PLANTED-repository@",
        );
    assert_eq!(older.matches(MARKER).count(), 3, "{older}");
    fs_err::write(&lock, older).unwrap();
    let line = "release NAME --out release --compression raw --sign-key key.sec";
    assert_says(&planted.run(line, 0), &["the download by-query (os)"]);
    planted.run("lock NAME", 0);
    assert_eq!(fs_err::read_to_string(&lock).unwrap(), clean);

    // A token may also select the file.
    replace_in(&planted.recipe, "PLANTED-query", "PLANTED-other");
    planted.run("build NAME", 4);
    replace_in(&planted.recipe, "PLANTED-other", "PLANTED-query");
}
