//! GitHub Releases as its documentation describes them ("Linking to releases", and the REST API's "Release assets"),
//! with a stand-in for `gh`.

use super::http::{Route, Server};
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};

/// The path of the manual's repository.
pub const RELEASES: &str = "OWNER/REPOSITORY/releases";

/// Takes `release create` and `release upload`. Like GitHub, it renames special characters, and refuses directories
/// and empty files.
const GH: &str = r#"#!/bin/sh
set -eu
root=${0%/bin/gh} verb=$2 tag=$3
shift 3
[ "$verb" = upload ] || mkdir "$root/$tag"
while [ $# -gt 0 ]; do
    case $1 in
        --title | --notes-file) shift ;;
        *)
            test -f "$1" -a -s "$1"
            cp "$1" "$root/$tag/$(printf %s "${1##*/}" | tr -c 'A-Za-z0-9._-' .)"
            ;;
    esac
    shift
done
[ "$verb" = upload ] || printf %s "$tag" >"$root/latest"
"#;

pub struct GitHub {
    root: PathBuf,
}

impl GitHub {
    pub fn new(root: &Path) -> Self {
        let github = Self {
            root: root.to_owned(),
        };
        fs_err::create_dir_all(github.bin()).unwrap();
        let gh = github.bin().join("gh");
        fs_err::write(&gh, GH).unwrap();
        fs_err::set_permissions(gh, std::fs::Permissions::from_mode(0o755)).unwrap();
        github
    }

    /// Returns the directory that has `gh`.
    pub fn bin(&self) -> PathBuf {
        self.root.join("bin")
    }

    /// Returns the directory with the files of a release.
    pub fn assets(&self, tag: &str) -> PathBuf {
        self.root.join(tag)
    }

    pub fn serve(&self, address: &str) -> Server {
        let root = self.root.clone();
        Server::routed_at(address, move |path| {
            let redirect = |to: String| Route::page(302, &[("Location", &to)]);
            let path = path.trim_prefix(RELEASES).trim_prefix('/');
            match path.split('/').collect::<Vec<_>>()[..] {
                ["latest", "download", name] => {
                    let tag = fs_err::read_to_string(root.join("latest")).unwrap();
                    redirect(format!("/{RELEASES}/download/{tag}/{name}"))
                }
                ["download", tag, name] if root.join(tag).join(name).is_file() => {
                    redirect(format!("/asset?{tag}&{name}"))
                }
                [asset] if let Some(query) = asset.strip_prefix("asset?") => {
                    Route::File(root.join(query.replace('&', "/")))
                }
                _ => Route::page(404, &[]),
            }
        })
    }
}
