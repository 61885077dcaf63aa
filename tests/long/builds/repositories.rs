//! Locking and building packages from third-party repositories, with every byte verified.

use crate::support::fixtures::etcd_archive::lock;
use crate::support::fixtures::inputs::{
    assert_says, isolated_build, link, object, package, recipe_copy, reference,
    scratch_beside_store,
};
use crate::support::servers::apt_repository::{Made, Repository};
use crate::support::servers::debian_archive::{Archive, now};
use crate::support::servers::http::Server;
use crate::support::{extract_layer, imgbuild, must, must_fail, run, shared_store, tool};
use std::path::PathBuf;
use std::process::Command;

const RECIPE: &str = r#"
[cluster]
name = "acme"
etcd = false

[image]
board = "vm"
essential = false
kernel_modules = "needed"
size = "384M"
packages = ["acme-agent"]

[network]
subnet = "10.40.0.0/24"

[[repository]]
name = "acme"
url = "http://127.0.0.1/"
suite = "stable"
signed_by = "acme.asc"

[[node]]
name = "n1"
address = "10.40.0.11"
"#;

const SUITE: &str = "suite = \"stable\"";

/// A typical vendor package, whose postinst enables a service.
const AGENT: Made<'_> = Made {
    name: "acme-agent",
    version: "2.1",
    fields: "Depends: acme-common (>= 2), gcc-14-base\n",
    files: &[
        (
            "lib/systemd/system/acme-agent.service",
            "[Unit]\nDescription=Acme\n\n[Service]\nDynamicUser=yes\nExecStart=/usr/bin/acme-agent\n\n\
             [Install]\nWantedBy=multi-user.target\n",
        ),
        ("usr/bin/acme-agent", "#!/bin/sh\nexec sleep infinity\n"),
        (
            "DEBIAN/postinst",
            "#!/bin/sh\nset -e\nif [ \"$1\" = configure ]; then\n\
             install -d -m 750 /etc/acme/keys\nsystemctl enable acme-agent.service\nfi\n",
        ),
    ],
};

const COMMON: Made<'_> = Made {
    name: "acme-common",
    version: "2.0",
    fields: "",
    files: &[("etc/acme/settings", "level=info\n")],
};

/// A package that Debian also has, in an older version.
const BASE: Made<'_> = Made {
    name: "gcc-14-base",
    version: "9:9",
    fields: "Essential: yes\nPriority: required\n",
    files: &[("usr/share/doc/gcc-14-base/acme", "")],
};

const ALL: [&str; 3] = ["pool/agent.deb", "pool/common.deb", "pool/base.deb"];

struct Case {
    dir: tempfile::TempDir,
    recipe: PathBuf,
    archive: Archive,
    repository: Repository,
    server: Server,
}

impl Case {
    fn new() -> Self {
        reference();
        let dir = scratch_beside_store();
        let recipe = recipe_copy(&dir.path().join("recipe"), "vm-1node");
        let file = recipe.with_extension("lock");
        let archive = Archive::of_lock(&dir.path().join("archive"), &file, "amd64");
        fs_err::remove_file(&file).unwrap();
        let site = dir.path().join("site");
        let repository = Repository::new(&site, 11);
        for (path, made) in ALL.iter().zip([AGENT, COMMON, BASE]) {
            repository.make(path, &made);
        }
        repository.publish("stable", &ALL, now() + 86_400);
        repository.save_key(&recipe.with_file_name("acme.asc"));
        let case = Self {
            server: Server::start(&site),
            dir,
            recipe,
            archive,
            repository,
        };
        case.write(|text| text);
        case
    }

    fn write(&self, change: impl FnOnce(String) -> String) {
        let text = RECIPE.replace("http://127.0.0.1/", &self.server.url(""));
        fs_err::write(&self.recipe, change(text)).unwrap();
    }

    #[track_caller]
    fn refused(&self, code: i32, says: &[&str]) {
        assert_says(
            &must_fail(&mut lock(&self.recipe, &self.archive, &[]), code),
            says,
        );
    }

    fn file(&self) -> PathBuf {
        self.recipe.with_extension("lock")
    }

    #[track_caller]
    fn locked(&self, name: &str) -> (String, String) {
        let package = package(&self.file(), name);
        (package.suite, package.version)
    }
}

fn pair(suite: &str, version: &str) -> (String, String) {
    (suite.to_owned(), version.to_owned())
}

#[test]
fn locks_and_builds_third_party_packages() {
    let case = Case::new();
    let output = run(&mut lock(&case.recipe, &case.archive, &[]));
    let output = String::from_utf8_lossy_owned(output.stderr);
    assert_says(
        &output,
        &[
            "acme-agent, acme-common from the repository acme",
            "store or cache",
        ],
    );
    assert_eq!(case.locked("acme-agent"), pair("acme", "2.1"));
    assert_eq!(case.locked("acme-common"), pair("acme", "2.0"));
    assert_eq!(case.locked("gcc-14-base").0, "trixie");
    let first = fs_err::read(case.file()).unwrap();
    must(&mut lock(&case.recipe, &case.archive, &[]));
    assert_eq!(fs_err::read(case.file()).unwrap(), first);

    let (out, store) = (case.dir.path().join("out"), shared_store());
    let build = || isolated_build(&case.recipe, &out, &store, Some(&case.archive.mirror()));
    must(&mut build());
    let base = extract_layer(&out, "00-", case.dir.path());
    let list = tool("unsquashfs", &["-lln", base.to_str().unwrap()]);
    for path in [
        "/usr/bin/acme-agent",
        "/etc/acme/settings",
        "/etc/acme/keys",
        "/etc/systemd/system/multi-user.target.wants/acme-agent.service",
    ] {
        assert!(list.contains(path), "{path}");
    }

    // The vendor has deleted the locked package, and it is not in the store.
    let agent = package(&case.file(), "acme-agent");
    let (stored, published) = (object(&store, &agent.sha256), case.repository.file(ALL[0]));
    let kept = case.dir.path().join("kept");
    fs_err::rename(&stored, &kept).unwrap();
    fs_err::remove_file(&published).unwrap();
    let error = must_fail(build().arg("--check"), 5);
    assert_says(
        &error,
        &[
            "repository acme no longer has the locked version of acme-agent",
            "imgbuild lock",
        ],
    );
    fs_err::copy(&kept, &published).unwrap();
    fs_err::rename(&kept, &stored).unwrap();

    // A `[[package]]` section can override Debian's package of the same name.
    case.write(|text| text + "[[package]]\nname = \"gcc-14-base\"\nrepository = \"acme\"\n");
    must(&mut lock(&case.recipe, &case.archive, &[]));
    assert_eq!(case.locked("gcc-14-base"), pair("acme", "9:9"));

    // Without that section, the package comes from Debian again. The other pins stay, even those
    // that the vendor no longer lists.
    let newer = Made {
        version: "2.2",
        ..AGENT
    };
    case.repository.make(ALL[0], &newer);
    case.repository.publish("stable", &ALL, now() + 86_400);
    case.write(|text| text);
    must(&mut lock(&case.recipe, &case.archive, &[]));
    assert_eq!(case.locked("gcc-14-base").0, "trixie");
    assert_eq!(case.locked("acme-agent"), pair("acme", "2.1"));

    // The vendor has reused the path, so the locked file is gone with the store's copy.
    fs_err::remove_file(&stored).unwrap();
    must(&mut lock(&case.recipe, &case.archive, &[]));
    assert_eq!(case.locked("acme-agent"), pair("acme", "2.2"));
}

#[test]
fn reads_flat_repositories() {
    let case = Case::new();
    case.repository
        .save_key(&case.recipe.with_file_name("acme.gpg"));
    case.write(|text| text.replace(SUITE, "suite = \"/\"").replace(".asc", ".gpg"));
    case.repository.publish_flat(&ALL, now() + 86_400);
    must(&mut lock(&case.recipe, &case.archive, &[]));
    let agent = package(&case.file(), "acme-agent");
    assert_eq!(
        (agent.suite.as_str(), agent.path.as_str()),
        ("acme", ALL[0])
    );
}

#[test]
fn rejects_content_not_signed_by_the_vendor() {
    let case = Case::new();
    let key = case.recipe.with_file_name("acme.asc");
    let good = fs_err::read(&key).unwrap();
    fs_err::remove_file(&key).unwrap();
    case.refused(
        3,
        &["acme.asc, the key of the repository acme, was not found"],
    );
    fs_err::write(&key, "<html>404</html>").unwrap();
    case.refused(3, &["acme.asc", "not a web page"]);
    Repository::new(case.dir.path(), 12).save_key(&key);
    case.refused(
        6,
        &[
            "not validly signed by the key in acme.asc",
            "rotated its key",
        ],
    );
    fs_err::write(&key, good).unwrap();

    case.repository.publish("stable", &ALL, now() - 60);
    case.refused(6, &["repository acme was valid until", "newer one"]);
    case.repository.publish("stable", &ALL, now() + 86_400);
    for list in ["Packages", "Packages.gz"] {
        let list = format!("dists/stable/main/binary-amd64/{list}");
        let list = case.repository.file(&list);
        let mut bytes = fs_err::read(&list).unwrap();
        bytes[40] ^= 1;
        fs_err::write(&list, bytes).unwrap();
    }
    case.refused(6, &["do not match its signed Release file"]);
    case.repository.publish("stable", &ALL, now() + 86_400);
    fs_err::write(case.repository.file(ALL[1]), "another").unwrap();
    case.refused(6, &["acme-common"]);

    case.write(|text| text.replace(SUITE, "suite = \"testing\""));
    case.refused(5, &["dists/testing/InRelease", "`url` and `suite`"]);
    case.write(|text| text.replace(SUITE, "suite = \"stable\"\ncomponents = [\"extra\"]"));
    case.refused(3, &["extra/binary-amd64/Packages", "components main"]);
}

const INDEX: &str = "main/binary-amd64/Packages";

impl Case {
    /// Locks from scratch and returns the log.
    #[track_caller]
    fn lock_again(&self) -> String {
        if self.file().exists() {
            fs_err::remove_file(self.file()).unwrap();
        }
        let log = must_fail(&mut lock(&self.recipe, &self.archive, &[]), 0);
        assert_eq!(self.locked("acme-agent"), pair("acme", "2.1"));
        log
    }
}

#[test]
fn accepts_the_same_dates_and_indexes_as_apt() {
    let case = Case::new();
    let index = case.repository.index(&ALL, "");
    for (path, fields, is_dated) in [
        // The date format of `createrelease_debian` in open-build-service's src/backend/bs_publish.
        (
            "main/binary-amd64/Packages.bz2",
            "Date: Wed Apr  9 20:44:23 2025\n",
            true,
        ),
        ("main/binary-amd64/Packages.zst", "", false),
        (
            "main/binary-all/Packages.lzma",
            "Architectures: all\nDate: 2025-04-09\n",
            false,
        ),
    ] {
        case.repository
            .publish_index(path, index.as_bytes(), fields);
        let log = case.lock_again();
        assert_eq!(
            log.contains("repository acme has no readable date"),
            !is_dated,
            "{log}"
        );
    }
}

#[test]
fn unreadable_stanzas_are_skipped_with_a_warning() {
    let case = Case::new();
    let other = case
        .repository
        .index(&[ALL[1]], "")
        .replace("acme-common", "acme-old");
    let index = [
        other
            .replace("Version: 2.0", "Version: 2.0_beta")
            .as_bytes(),
        other.replace("SHA256:", "MD5sum:").as_bytes(),
        other
            .replace("Description:", "no colon\nDescription:")
            .as_bytes(),
        // Latin-1 text and field names in a different case are accepted.
        b"Homepage: caf\xe9\n",
        case.repository
            .index(&ALL, "")
            .replace("SHA256:", "Sha256:")
            .as_bytes(),
    ]
    .concat();
    case.repository.publish_index(INDEX, &index, "");
    assert_says(
        &case.lock_again(),
        &[
            "skipping 3 unreadable packages of the repository acme",
            "package \"acme-old\" has the invalid Version \"2.0_beta\"",
            "package \"acme-old\" has no field SHA256",
            "\"no colon\"",
        ],
    );
}

#[test]
fn fetches_a_file_name_with_a_plus_from_s3() {
    let mut case = Case::new();
    case.server = Server::s3(&case.repository.file(""));
    case.write(|text| text);
    let path = "pool/acme-common_2.0+ent~1_all.deb";
    // Make the contents unique so that the shared store cannot already have the package.
    let files = [("etc/acme/origin", case.dir.path().to_str().unwrap())];
    case.repository.make(
        path,
        &Made {
            version: "2.0+ent~1",
            files: &files,
            ..COMMON
        },
    );
    case.repository
        .publish_flat(&[ALL[0], path], now() + 86_400);
    case.write(|text| text.replace(SUITE, "suite = \"/\""));
    case.lock_again();
    assert_eq!(case.server.times(path), 1);
}

#[test]
fn errors_name_the_repository_and_the_cause() {
    let case = Case::new();
    let index = case.repository.index(&ALL, "");
    case.repository
        .publish_index(INDEX, index.as_bytes(), "Valid-Until: soon\n");
    case.refused(6, &["repository acme", "Valid-Until is \"soon\""]);

    let release = case.repository.file("dists/stable/InRelease");
    let signed = fs_err::read_to_string(&release).unwrap();
    fs_err::write(&release, signed.replace("soon", "late")).unwrap();
    case.refused(6, &["repository acme", "changed after it was signed"]);
    fs_err::write(&release, "<!DOCTYPE html>").unwrap();
    case.refused(6, &["repository acme sent something other", "web page"]);
    fs_err::rename(&release, release.with_file_name("Release")).unwrap();
    case.refused(5, &["repository acme is not signed"]);
}

#[test]
fn reports_an_expired_or_revoked_key() {
    let case = Case::new();
    let script = r#"
        export GNUPGHOME=$PWD/gnupg; mkdir -m 700 gnupg
        trap 'gpgconf --kill gpg-agent' EXIT
        old='gpg -q --batch --yes --faked-system-time 20220101T000000!'
        $old --passphrase '' --quick-gen-key acme@example.org ed25519 sign 1y
        echo 'Suite: stable' | $old --clearsign -o site/dists/stable/InRelease
        gpg --armor --export >recipe/acme.asc
        sed 's/^:-/-/' gnupg/openpgp-revocs.d/*.rev | gpg -q --batch --import
        gpg --armor --export >revoked.asc
    "#;
    must(
        Command::new("sh")
            .args(["-euc", script])
            .current_dir(case.dir.path()),
    );
    case.refused(
        6,
        &[
            "repository acme",
            "key expired on 2023-01-01",
            "save it as acme.asc",
        ],
    );
    fs_err::rename(
        case.dir.path().join("revoked.asc"),
        case.recipe.with_file_name("acme.asc"),
    )
    .unwrap();
    case.refused(6, &["repository acme", "key was revoked"]);
}

/// Installs a DNS server from a vendor repository, including the service and user that its scripts
/// set up. The Debian archive in this test lacks the package.
#[test]
fn installs_a_real_package_from_a_repository() {
    let dir = scratch_beside_store();
    let recipe = recipe_copy(&dir.path().join("recipe"), "dns-2node");
    let file = recipe.with_extension("lock");
    let out = dir.path().join("out");
    // Build once so that the packages are in the shared store.
    must(imgbuild().arg("build").arg(&recipe).arg("--out").arg(&out));
    let unbound = package(&file, "unbound");
    let text = fs_err::read_to_string(&file).unwrap();
    let (before, entry) = text
        .split_once("\n[[debian.package]]\nname = \"unbound\"\n")
        .unwrap();
    let (_, after) = entry.split_once("\n[[").unwrap_or_default();
    fs_err::write(&file, format!("{before}\n[[{after}")).unwrap();
    let archive = Archive::of_lock(&dir.path().join("archive"), &file, "amd64");
    fs_err::remove_file(&file).unwrap();

    let site = dir.path().join("site");
    let repository = Repository::new(&site, 13);
    let path = "pool/main/u/unbound.deb";
    link(
        &object(&shared_store(), &unbound.sha256),
        &repository.file(path),
    );
    repository.publish("trixie", &[path], now() + 86_400);
    repository.save_key(&recipe.with_file_name("nlnetlabs.asc"));
    let server = Server::start(&site);
    let section = format!(
        "\n[[repository]]\nname = \"nlnetlabs\"\nurl = \"{}\"\nsuite = \"trixie\"\n\
         signed_by = \"nlnetlabs.asc\"\n",
        server.url("")
    );
    let text = fs_err::read_to_string(&recipe).unwrap();
    fs_err::write(&recipe, text + &section).unwrap();
    must(&mut lock(&recipe, &archive, &[]));
    let locked = package(&file, "unbound");
    assert_eq!(
        (locked.suite.as_str(), locked.sha256),
        ("nlnetlabs", unbound.sha256)
    );

    must(&mut isolated_build(&recipe, &out, &shared_store(), None));
    let base = extract_layer(&out, "00-", dir.path());
    let base = base.to_str().unwrap();
    let list = tool("unsquashfs", &["-lln", base]);
    assert!(
        list.contains("/multi-user.target.wants/unbound.service"),
        "{list}"
    );
    let users = tool("unsquashfs", &["-cat", base, "etc/passwd"]);
    assert!(users.contains("\nunbound:"), "{users}");
}
