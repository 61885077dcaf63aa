//! Copies of built-in recipes: the options of `init --from`, `init --update`, and checks of variables.

use crate::support::fixtures::inputs::{assert_says, files_below, new_ssh_key, replace_in};
use crate::support::{imgbuild, must, must_fail, repository, run, scratch};
use imgbuild_base::Digest;
use std::collections::BTreeMap;
use std::path::PathBuf;
use std::process::Command;

struct Site(tempfile::TempDir);

impl Site {
    /// Copies a recipe as `db`.
    fn copy_from(options: &str) -> Self {
        let site = Self(scratch());
        must(&mut site.imgbuild(&format!("init --name db --from {options}")));
        site
    }

    /// Unpacks the copy that a released version made of a service's recipe.
    fn unpack_released(version: &str, service: &str) -> Self {
        let site = Self(scratch());
        let archive = repository().join(format!("tests/released/{version}/{service}-copy.tar.gz"));
        let mut tar = Command::new("tar");
        must(tar.arg("-xzf").arg(archive).current_dir(&site.0));
        site
    }

    fn imgbuild(&self, line: &str) -> Command {
        let mut command = imgbuild();
        command.current_dir(&self.0).args(line.split_whitespace());
        command
    }

    fn locate_file(&self, name: &str) -> PathBuf {
        self.0.path().join("recipes").join(name)
    }

    fn read_file(&self, name: &str) -> String {
        fs_err::read_to_string(self.locate_file(name)).unwrap()
    }

    fn read_all(&self) -> BTreeMap<PathBuf, Vec<u8>> {
        let files = files_below(self.0.path()).into_iter();
        files
            .map(|file| (file.clone(), fs_err::read(file).unwrap()))
            .collect()
    }

    fn list_warnings(&self) -> String {
        let is_kubernetes = self.read_file("db.toml").contains("kube-0");
        let node = if is_kubernetes { "kube-0" } else { "db-0" };
        let line = format!("show db --node {node} --file /etc/haproxy/haproxy.cfg");
        let shown = run(&mut self.imgbuild(&line));
        let printed = String::from_utf8(shown.stderr).unwrap();
        assert!(shown.status.success(), "{printed}");
        printed
    }

    /// Makes it look as if an older imgbuild had copied a different version of the file.
    fn backdate_file(&self, name: &str) -> String {
        let new = self.read_file(name);
        let old = format!("# old\n{new}");
        fs_err::write(self.locate_file(name), &old).unwrap();
        let [new_digest, old_digest] =
            [&new, &old].map(|text| Digest::of(text.as_bytes()).to_string());
        replace_in(&self.locate_file("db.origin"), &new_digest, &old_digest);
        new
    }
}

#[test]
fn update_replaces_untouched_files_and_keeps_edited_ones() {
    let site = Site::copy_from("postgres-3node");
    replace_in(&site.locate_file("db/etcd.toml"), "# Patroni's", "# My");
    assert_eq!(site.list_warnings(), "");
    let [untouched, edited, main] =
        ["db/tls.toml", "db/haproxy.toml", "db.toml"].map(|name| site.backdate_file(name));
    replace_in(&site.locate_file("db/haproxy.toml"), "# old", "# mine");
    fs_err::remove_file(site.locate_file("db/backup.toml")).unwrap();
    fs_err::write(site.locate_file("db/gone"), "").unwrap();
    replace_in(&site.locate_file("db.origin"), "\"backup.toml\"", "gone");
    assert_says(
        &site.list_warnings(),
        &["newer version", "init --update recipes/db.toml"],
    );

    let before = site.read_all();
    let plan = "add      recipes/db/backup.toml\n\
                keep     recipes/db/haproxy.toml (edited; new version: recipes/db/haproxy.toml.new)\n\
                replace  recipes/db/tls.toml\n\
                replace  recipes/db.toml\n\
                keep     recipes/db/gone (no longer in the built-in recipe)\n";
    assert_says(
        &must(&mut site.imgbuild("init --update db --dry-run")),
        &[plan],
    );
    assert_eq!(site.read_all(), before);

    let new_version = site.locate_file("db/haproxy.toml.new");
    fs_err::write(&new_version, "half merged").unwrap();
    assert_says(
        &must_fail(&mut site.imgbuild("init --update db"), 7),
        &["has been edited"],
    );
    fs_err::remove_file(&new_version).unwrap();
    assert_eq!(site.read_all(), before);

    assert_says(&must(&mut site.imgbuild("init --update db")), &[plan]);
    assert_eq!(site.read_file("db/tls.toml"), untouched);
    assert_eq!(site.read_file("db.toml"), main);
    assert_eq!(site.read_file("db/haproxy.toml.new"), edited);
    assert!(site.read_file("db/haproxy.toml").starts_with("# mine"));
    assert!(site.read_file("db/etcd.toml").starts_with("# My"));
    assert_says(
        &site.list_warnings(),
        &["haproxy.toml.new is a newer version"],
    );
    fs_err::remove_file(new_version).unwrap();
    assert_eq!(site.list_warnings(), "");
    assert_says(
        &must(&mut site.imgbuild("init --update db")),
        &["up to date"],
    );
}

#[test]
fn update_refuses_a_copy_from_a_newer_imgbuild() {
    let site = Site::copy_from("postgres-3node");
    site.backdate_file("db/tls.toml");
    replace_in(
        &site.locate_file("db.origin"),
        "version = \"",
        "version = \"10",
    );
    assert_eq!(site.list_warnings(), "");
    let error = must_fail(&mut site.imgbuild("init --update db"), 3);
    assert_says(&error, &["install the newest imgbuild"]);
}

/// Returns a new copy as an update should leave it: a running database keeps Debian's etcd.
fn create_updated_copy(recipe: &str) -> Site {
    let site = Site::copy_from(recipe);
    if recipe == "postgres-3node" {
        replace_in(
            &site.locate_file("db.toml"),
            "\"build\"\nversion = \"3.6\"",
            "\"debian\"",
        );
    }
    site
}

#[test]
fn update_reads_the_origin_of_a_released_copy() {
    let site = Site::unpack_released("v0.3.0", "postgres");
    site.backdate_file("db/postgres-node.j2");
    assert_says(&site.list_warnings(), &["a copy of postgres-3node"]);
    must(&mut site.imgbuild("init --update db"));
    let new = create_updated_copy("postgres-3node");
    for name in ["db.toml", "db.origin", "db/postgres-node.j2"] {
        assert_eq!(site.read_file(name), new.read_file(name), "{name}");
    }
}

#[test]
fn copy_takes_the_network_the_nodes_and_ssh_keys() {
    let keys = scratch();
    let key = new_ssh_key(keys.path(), "key");
    let site = Site::copy_from(&format!(
        "kubernetes-3node --subnet 192.168.7.0/24 --gateway 192.168.7.254 --nodes 4 --ssh-key {key}.pub"
    ));
    let text = site.read_file("db.toml");
    assert_says(
        &text,
        &[
            "gateway = \"192.168.7.254\"\ndns = [\"192.168.7.254\"]\n",
            "api_address = \"192.168.7.9\"\n",
            "\nssh_keys = [\"ssh-",
            "name = \"kube-3\"\naddress = \"192.168.7.13\"\ninclude = [\"db/control-plane.toml\"]\n",
        ],
    );
    let shown = must(&mut site.imgbuild("show db"));
    assert!(!shown.contains("10.40.0."), "{shown}");
    assert_says(
        &must(&mut site.imgbuild("init --update db")),
        &["up to date"],
    );

    let error = must_fail(
        &mut site.imgbuild("init --name bad --from vm-3node --node a=10.1.1.1"),
        3,
    );
    assert_says(&error, &["10.1.1.1"]);
    assert!(!site.locate_file("bad.toml").exists());
}

#[test]
fn copy_without_a_gateway_does_not_use_it_as_a_name_server() {
    let text = Site::copy_from("kubernetes-3node --gateway none").read_file("db.toml");
    assert!(!text.contains("\"10.40.0.1\""), "{text}");
}

#[test]
fn postgres_runs_on_nodes_in_different_networks() {
    let site = Site::copy_from(
        "postgres-3node --node a=203.0.113.5/26@203.0.113.1 --node b=198.51.100.7@198.51.100.1",
    );
    assert_says(
        &must(&mut site.imgbuild("show db --node a --file /etc/patroni/config.yml")),
        &[
            "replicator 203.0.113.5/32",
            "replicator 198.51.100.7/32",
            "all all 198.51.100.7/32",
        ],
    );
}

#[test]
fn unread_and_missing_variables_are_named() {
    let site = Site::copy_from("postgres-3node");
    let recipe = site.locate_file("db.toml");
    let backups = "[vars.pgbackrest]\nrepo1-s3-endpoint = 'a'\n[[secret]]\nname = 's3'\n";
    replace_in(
        &recipe,
        "[image]",
        &format!("[vars.paramters]\nwork_mem = '1GB'\n{backups}[image]"),
    );
    assert_says(
        &site.list_warnings(),
        &[
            "`vars.paramters`, so it has no effect: did you mean `vars.parameters`?",
            "`vars.pgbackrest`, so it has no effect: remove it, or include the part",
        ],
    );
    replace_in(&recipe, "# \"db/backup.toml\"", "\"db/backup.toml\"");
    let mut show = site.imgbuild("show db --node db-0 --file /etc/pgbackrest/pgbackrest.conf");
    assert_says(
        &must_fail(&mut show, 3),
        &["`vars.pgbackrest.repo1-s3-region`"],
    );
}

#[test]
fn certificate_takes_a_san_from_a_variable() {
    let site = Site::copy_from("kubernetes-3node");
    let recipe = site.locate_file("db.toml");
    replace_in(&recipe, "10.40.0.9", "10.40.0.77");
    let project = imgbuild_engine::project::Project::find(recipe.to_str().unwrap()).unwrap();
    let mut servers = project.recipe.pki.servers.iter();
    let server = servers.find(|server| server.name.as_str() == "apiserver");
    assert_eq!(server.unwrap().sans[0].to_string(), "10.40.0.77");

    replace_in(&recipe, "api_address =", "api_adress =");
    let error = must_fail(&mut site.imgbuild("show db"), 3);
    assert_says(&error, &["`vars.api_address` is not set"]);
}

#[test]
fn copy_in_a_new_network_gets_a_name_server_and_others_a_warning() {
    let backups = "[vars.pgbackrest]\nrepo1-s3-endpoint = 's3.example.org:9000'\n[image]";
    let warning = "cannot resolve s3.example.org, the host in `vars.pgbackrest.repo1-s3-endpoint`";
    for (options, dns) in [
        ("--subnet 10.7.0.0/24", Some("10.7.0.1")),
        ("--gateway 10.40.0.254", Some("10.40.0.254")),
        ("--subnet 10.7.0.0/24 --dns none", None),
        ("", None),
    ] {
        let site = Site::copy_from(&format!("postgres-3node {options}"));
        if let Some(dns) = dns {
            assert_says(&site.read_file("db.toml"), &[&format!("dns = [\"{dns}\"]")]);
        }
        replace_in(&site.locate_file("db.toml"), "[image]", backups);
        let warnings = site.list_warnings();
        assert_eq!(warnings.contains(warning), dns.is_none(), "{warnings}");
    }
}
