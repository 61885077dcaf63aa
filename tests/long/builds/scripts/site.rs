//! A node with Debian's packages and one of the test's own.

use crate::support::fixtures::inputs::assert_says;
use crate::support::nodes::containers::{Containers, eventually, output};
use crate::support::servers::apt_repository::{Made, Repository};
use crate::support::{imgbuild, must, run, scratch};
use std::path::PathBuf;
use std::process::Command;
use tempfile::TempDir;

const UNIT: &str =
    "[Service]\nExecStart=/usr/bin/sleep infinity\n[Install]\nWantedBy=multi-user.target\n";

/// A recipe of one node with a package `app`.
pub(super) struct Site(TempDir);

impl Site {
    /// The recipe ends in the section of `app`.
    pub(super) fn new(packages: &str) -> Self {
        let site = Self(scratch());
        let recipe = format!(
            r#"cluster = {{ name = "site", etcd = false }}
access.deploy = true
network.subnet = "10.40.0.0/24"
node = [{{ name = "n0", address = "10.40.0.10" }}]
[image]
board = "vm"
packages = ["app", {packages}]
zstd_level = 1
kernel = "cloud"
kernel_modules = "needed"
size = "3G"
[[package]]
name = "app"
source = "app.deb"
"#
        );
        fs_err::write(site.path("site.toml"), recipe).unwrap();
        site
    }

    pub(super) fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    pub(super) fn append(&self, text: &str) {
        let recipe = self.read("site.toml") + text + "\n";
        fs_err::write(self.path("site.toml"), recipe).unwrap();
    }

    pub(super) fn read(&self, name: &str) -> String {
        fs_err::read_to_string(self.path(name)).unwrap()
    }

    /// Writes a version of `app` with a postinst that runs `lines`, and then enables its service.
    pub(super) fn publish(&self, version: &str, lines: &str) {
        self.publish_with(version, lines, &[]);
    }

    /// Like `publish`, with additional files.
    pub(super) fn publish_with(&self, version: &str, lines: &str, more: &[(&str, &str)]) {
        let postinst =
            format!("#!/bin/sh\nset -e\n{lines}\ndeb-systemd-helper enable app.service\n");
        let files = [
            ("DEBIAN/postinst", postinst.as_str()),
            ("usr/lib/systemd/system/app.service", UNIT),
        ];
        let made = Made {
            name: "app",
            version,
            fields: "",
            files: &[&files[..], more].concat(),
        };
        Repository::new(self.0.path(), 1).make("app.deb", &made);
    }

    pub(super) fn command(&self, line: &str) -> Command {
        let mut command = imgbuild();
        command.current_dir(self.0.path());
        command.args(line.split(' ')).arg("./site.toml");
        command
    }

    /// Runs a command that must succeed, and returns its warnings.
    #[track_caller]
    pub(super) fn warnings(&self, line: &str) -> String {
        let output = run(&mut self.command(line));
        let printed = String::from_utf8_lossy_owned(output.stderr);
        assert!(output.status.success(), "{printed}");
        printed
    }

    /// Replaces a text in the recipe.
    #[track_caller]
    pub(super) fn edit(&self, old: &str, new: &str) {
        let recipe = self.read("site.toml");
        assert!(recipe.contains(old), "{recipe}");
        fs_err::write(self.path("site.toml"), recipe.replace(old, new)).unwrap();
    }

    /// Builds the node `n0`, and starts it.
    pub(super) fn start(&self) -> Containers {
        must(&mut self.command("build --out out"));
        Containers::start(
            &self.path("site.toml"),
            &self.path("out"),
            "10.40.0.1/24",
            &["n0"],
        )
    }

    pub(super) fn is_enabled(&self) -> bool {
        let lock: toml::Value = toml::from_str(&self.read("site.lock")).unwrap();
        let services = lock["debian"].get("services");
        services.is_some_and(|it| it.to_string().contains("\"app.service\""))
    }
}

/// Repeats each request on the node until it succeeds, and checks a part of its answer.
#[track_caller]
pub(super) fn assert_answers(nodes: &Containers, requests: &[(&str, &str)]) {
    for &(request, answer) in requests {
        let printed = eventually(request, || output(&mut nodes.shell("n0", request)));
        assert_says(&printed, &[answer]);
    }
}
