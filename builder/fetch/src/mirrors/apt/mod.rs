//! Finds Debian mirrors in the host's apt configuration.

mod sources;

use crate::location::Location;
use imgbuild_base::input;
use sources::AptSource;
use std::path::{Path, PathBuf};

const DEBIAN_COMPONENTS: [&str; 4] = ["main", "contrib", "non-free", "non-free-firmware"];

/// Returns the mirrors in the apt sources under `root`, in apt's order, excluding third-party
/// repositories. Unreadable files and entries are skipped, since they were not written for
/// imgbuild.
pub fn apt_mirrors(root: &Path) -> Vec<Location> {
    read_sources(&root.join("etc/apt"))
        .iter()
        .filter(|source| is_debian(root, source))
        .flat_map(|source| resolve_uri(root, &source.uri))
        .collect()
}

fn read_sources(etc: &Path) -> Vec<AptSource> {
    let mut files: Vec<PathBuf> = fs_err::read_dir(etc.join("sources.list.d"))
        .into_iter()
        .flatten()
        .filter_map(|entry| Some(entry.ok()?.path()))
        .collect();
    files.sort();
    files.insert(0, etc.join("sources.list"));
    files
        .iter()
        .filter_map(|file| {
            let text = input::read_to_string(file).ok()?;
            match file.extension()?.to_str()? {
                "list" => Some(sources::parse_one_line_format(&text)),
                "sources" => Some(sources::parse_deb822(&text)),
                _ => None,
            }
        })
        .flatten()
        .collect()
}

/// Whether a source is a Debian mirror. The URL is not enough, since many vendor URLs also end in
/// `/debian`. Uses the origin of the release that apt last downloaded or, before the first
/// `apt update`, the components and signing key.
fn is_debian(root: &Path, source: &AptSource) -> bool {
    let origin = source
        .suites
        .iter()
        .find_map(|suite| downloaded_origin(root, &source.uri, suite));
    if let Some(origin) = origin {
        return matches!(origin.as_str(), "Debian" | "Debian Backports");
    }
    let has_debian_component = source
        .components
        .iter()
        .any(|component| DEBIAN_COMPONENTS.contains(&component.as_str()));
    has_debian_component && source.signed_by.as_deref().is_none_or(may_be_debian_key)
}

fn may_be_debian_key(signed_by: &str) -> bool {
    signed_by.split([',', ' ', '\t']).any(|key| {
        let is_fingerprint =
            key.len() >= 40 && key.chars().all(|c| c.is_ascii_hexdigit() || c == '!');
        is_fingerprint
            || key
                .rsplit_once('/')
                .is_some_and(|(_, file)| file.starts_with("debian"))
    })
}

/// Returns the `Origin` of a suite's release in apt's lists, or an empty string if the field is
/// missing.
fn downloaded_origin(root: &Path, uri: &str, suite: &str) -> Option<String> {
    let prefix = list_name(&format!("{}/dists/{suite}/", uri.trim_end_matches('/')))?;
    let lists = root.join("var/lib/apt/lists");
    let release = ["InRelease", "Release"]
        .iter()
        .find_map(|name| input::read_to_string(lists.join(format!("{prefix}{name}"))).ok())?;
    Some(
        release
            .lines()
            .find_map(|line| line.strip_prefix("Origin:"))
            .unwrap_or_default()
            .trim()
            .to_owned(),
    )
}

/// Returns the file name that apt stores a URI under (`URItoFileName` in
/// apt-pkg/contrib/strutl.cc).
fn list_name(uri: &str) -> Option<String> {
    let (_scheme, rest) = uri.split_once(':')?;
    let rest = rest.trim_prefix("//");
    let (authority, path) = rest.split_once('/')?;
    let host = authority.rsplit('@').next()?;
    let mut name = String::new();
    for c in format!("{host}/{path}").chars() {
        if c == '/' {
            name.push('_');
        } else if "\\|{}[]<>\"^~_=!@#$%&*".contains(c) {
            name.push_str(&format!("%{:02x}", u32::from(c)));
        } else {
            name.push(c);
        }
    }
    Some(name)
}

/// Resolves a source's URI, which may point to a mirror list file, as on Debian's cloud images.
fn resolve_uri(root: &Path, uri: &str) -> Vec<Location> {
    let Some(list) = uri.strip_prefix("mirror+file:") else {
        return uri.parse().into_iter().collect();
    };
    let text = input::read_to_string(root.join(list.trim_start_matches('/'))).unwrap_or_default();
    sources::parse_mirror_list(&text)
        .into_iter()
        .filter_map(|uri| uri.parse().ok())
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn mirrors_of(files: &[(&str, &str)]) -> Vec<String> {
        let root = tempfile::tempdir().unwrap();
        for (path, text) in files {
            let file = root.path().join(path);
            fs_err::create_dir_all(file.parent().unwrap()).unwrap();
            fs_err::write(file, text).unwrap();
        }
        apt_mirrors(root.path())
            .iter()
            .map(Location::to_string)
            .collect()
    }

    #[test]
    fn host_without_apt_has_no_mirrors() {
        assert!(mirrors_of(&[]).is_empty());
    }

    #[test]
    fn reads_mirror_list_files() {
        let found = mirrors_of(&[
            (
                "etc/apt/sources.list",
                "deb mirror+file:/etc/apt/missing.list trixie main\n",
            ),
            (
                "etc/apt/sources.list.d/debian.sources",
                "Types: deb deb-src\nURIs: mirror+file:///etc/apt/mirrors/debian.list\nSuites: trixie\n\
                 Components: main\nSigned-By: /usr/share/keyrings/debian-archive-keyring.gpg\n",
            ),
            (
                "etc/apt/mirrors/debian.list",
                "https://near.example/debian\n",
            ),
        ]);
        assert_eq!(found, ["https://near.example/debian"]);
    }

    #[test]
    fn vendors_are_recognised_by_component_or_key() {
        let found = mirrors_of(&[
            (
                "etc/apt/sources.list",
                "deb https://component.example/linux/debian trixie stable\n\
                 deb [signed-by=/usr/share/keyrings/acme.gpg] http://key.example/debian trixie main\n\
                 deb http://flat.example/debian ./\n\
                 deb cdrom:[Debian]/ trixie main\n\
                 deb http://near.example/debian trixie main\n",
            ),
            (
                "etc/apt/sources.list.d/embedded.sources",
                "Types: deb\nURIs: http://embedded.example/debian\nSuites: trixie\nComponents: main\n\
                 Signed-By:\n -----BEGIN PGP PUBLIC KEY BLOCK-----\n .\n mDMEY/Cw\n",
            ),
        ]);
        assert_eq!(found, ["http://near.example/debian"]);
    }

    #[test]
    fn origin_of_the_downloaded_release_takes_precedence() {
        let found = mirrors_of(&[
            (
                "etc/apt/sources.list",
                "deb http://boards.example/debian/ trixie main\n\
                 deb [signed-by=/etc/keys/all.gpg] http://me:pw@near.example:81/a_b/debian trixie main\n",
            ),
            (
                "var/lib/apt/lists/boards.example_debian_dists_trixie_InRelease",
                "Origin: Raspberry Pi Foundation\n",
            ),
            (
                "var/lib/apt/lists/near.example:81_a%5fb_debian_dists_trixie_InRelease",
                "-----BEGIN PGP SIGNED MESSAGE-----\nHash: SHA256\n\nOrigin: Debian\n",
            ),
        ]);
        assert_eq!(found, ["http://hidden@near.example:81/a_b/debian"]);
    }
}
