//! Updates the files that Debian derives from other files, after a recipe has added some. On
//! Debian, an administrator would run update-ca-certificates(8) or ldconfig(8).

use crate::ld_so;
use crate::resolve::apply_layer;
use imgbuild_base::{Arch, Digest, Entry, Epoch, Kind, Meta, PathError, Tree, TreePath};
use imgbuild_scripts::install::update_certificates;
use std::collections::BTreeSet;

pub(crate) const UPDATE_CERTIFICATES: &str = "usr/sbin/update-ca-certificates";
pub(crate) const CERTIFICATE_LIST: &str = "etc/ca-certificates.conf";
pub(crate) const DEBIAN_CERTIFICATES: &str = "usr/share/ca-certificates";
pub(crate) const LOCAL_CERTIFICATES: &str = "usr/local/share/ca-certificates";
const TRUSTED: &str = "etc/ssl/certs";

/// The files and directories that the triggers read.
pub(crate) const INPUTS: [&str; 7] = [
    UPDATE_CERTIFICATES,
    CERTIFICATE_LIST,
    DEBIAN_CERTIFICATES,
    LOCAL_CERTIFICATES,
    ld_so::CONFIGURATION,
    ld_so::CACHE,
    "etc/ld.so.conf.d",
];

#[derive(Debug, thiserror::Error)]
pub enum TriggerError {
    #[error("update-ca-certificates failed on the recipe's certificates: {0}")]
    Certificates(String),
    #[error(transparent)]
    Path(#[from] PathError),
}

/// Adds the derived files to a node's `layer`. `below` is the outline of the lower layers. Files
/// that the layer already has are kept.
///
/// # Errors
/// Returns [`TriggerError`] if Debian's tool would fail.
pub fn run_triggers(below: &Tree, layer: &mut Tree, arch: Arch) -> Result<(), TriggerError> {
    let mut whole = below.clone();
    apply_layer(&mut whole, layer);
    let mut node = LayerStack { whole, layer };
    node.update_libraries(arch)?;
    node.update_locale()?;
    node.update_certificates(arch)
}

struct LayerStack<'a> {
    /// The node layer on top of the lower ones.
    whole: Tree,
    layer: &'a mut Tree,
}

impl LayerStack<'_> {
    fn current_time(&self) -> Epoch {
        let etc = self.whole.at("etc");
        etc.map_or(Epoch::ZERO, |entry| entry.meta.mtime)
    }

    fn add_entry(&mut self, path: TreePath, entry: Entry) {
        if self.layer.get(&path).is_some() {
            return;
        }
        let mut dirs: Vec<TreePath> = path.ancestors().collect();
        dirs.sort();
        for dir in dirs {
            if let (None, Some(lower)) = (self.layer.get(&dir), self.whole.get(&dir)) {
                self.layer.put(dir, lower.clone());
            }
        }
        self.whole.put(path.clone(), entry.clone());
        self.layer.put(path, entry);
    }

    fn add_file(&mut self, path: &str, content: Vec<u8>) -> Result<(), PathError> {
        let kind = Kind::File(imgbuild_base::Body::new(content));
        let meta = Meta::root(0o644, self.current_time());
        self.add_entry(TreePath::new(path)?, Entry { meta, kind });
        Ok(())
    }

    fn add_link(&mut self, path: TreePath, target: String) {
        let (meta, kind) = (
            Meta::root(0o777, self.current_time()),
            Kind::Symlink(target),
        );
        self.add_entry(path, Entry { meta, kind });
    }

    fn update_libraries(&mut self, arch: Arch) -> Result<(), PathError> {
        let has_library = self
            .layer
            .iter()
            .any(|(path, _)| ld_so::is_library_name(path.name()));
        if !has_library && !ld_so::is_outdated(&self.whole, arch) {
            return Ok(());
        }
        for (link, target) in ld_so::missing_links(&self.whole, arch) {
            self.add_link(link, target);
        }
        self.add_file(ld_so::CACHE, ld_so::build_cache(&self.whole, arch))
    }

    /// On Debian, /etc/default/locale is a link to /etc/locale.conf, which systemd reads. A recipe
    /// that writes the former replaces the link.
    fn update_locale(&mut self) -> Result<(), PathError> {
        match self.layer.file("etc/default/locale") {
            Some(content) => self.add_file("etc/locale.conf", content.to_vec()),
            None => Ok(()),
        }
    }

    /// Whether the certificates to trust differ from those that are linked in /etc/ssl/certs.
    fn certificates_changed(&self) -> Result<bool, PathError> {
        let Some(list) = self.whole.file(CERTIFICATE_LIST) else {
            return Ok(false);
        };
        let is_source = |path: &str| {
            let dirs = [DEBIAN_CERTIFICATES, LOCAL_CERTIFICATES];
            dirs.iter().any(|dir| path.starts_with(dir)) && path.ends_with(".crt")
        };
        let list = String::from_utf8_lossy(list);
        let listed = list
            .lines()
            .map(|line| format!("{DEBIAN_CERTIFICATES}/{line}"));
        let (local, trusted) = (TreePath::new(LOCAL_CERTIFICATES)?, TreePath::new(TRUSTED)?);
        let local = self.whole.below(&local);
        let wanted: BTreeSet<String> = listed
            .chain(local.map(|(path, _)| path.as_str().to_owned()))
            .filter(|path| is_source(path) && self.whole.at(path).is_some())
            .collect();
        let linked: BTreeSet<String> = self
            .whole
            .below(&trusted)
            .filter_map(|(_, entry)| match &entry.kind {
                Kind::Symlink(target) => Some(target.trim_start_matches('/').to_owned()),
                _ => None,
            })
            .filter(|target| is_source(target))
            .collect();
        Ok(wanted != linked || self.layer.iter().any(|(path, _)| is_source(path.as_str())))
    }

    fn update_certificates(&mut self, arch: Arch) -> Result<(), TriggerError> {
        if self.whole.at(UPDATE_CERTIFICATES).is_none() || !self.certificates_changed()? {
            return Ok(());
        }
        let before = self.whole.clone();
        let after = update_certificates(before.clone(), self.current_time(), arch)
            .map_err(TriggerError::Certificates)?;
        let trusted = TreePath::new(TRUSTED)?;
        for (path, entry) in after.below(&trusted) {
            if before.get(path).is_none_or(|old| old.kind != entry.kind) {
                self.add_entry(path.clone(), entry.clone());
            }
        }
        // A layer cannot remove a link of a lower one, but it can make it lead nowhere.
        for (path, _) in before.below(&trusted) {
            if after.get(path).is_none() && is_link_to_source(&before, path) {
                self.add_link(path.clone(), "/dev/null".to_owned());
            }
        }
        Ok(self.add_refresh_unit()?)
    }

    /// An automatic update replaces the base layer but keeps the node's, whose bundle would then
    /// hide changes to Debian's certificates.
    fn add_refresh_unit(&mut self) -> Result<(), PathError> {
        const UNIT: &str = "imgbuild-ca-certificates.service";
        let dir = TreePath::new(&format!("{DEBIAN_CERTIFICATES}/mozilla"))?;
        let mut all = Vec::new();
        for (path, _) in self.whole.below(&dir) {
            all.extend(self.whole.file(path.as_str()).into_iter().flatten());
        }
        let digest = Digest::of(&all);
        let text = format!(
            r#"[Unit]
Description=Update the CA bundle after Debian's certificates have changed
DefaultDependencies=no
After=sysinit.target
Before=basic.target
ConditionPathExists=/usr/bin/find
ConditionPathExists=/usr/bin/sed

[Service]
Type=oneshot
RemainAfterExit=yes
ExecCondition=/bin/sh -c 'test "$$(cat /{dir}/* | sha256sum)" != "{digest}  -"'
ExecStart=/{UPDATE_CERTIFICATES} --fresh
"#
        );
        let path = format!("etc/systemd/system/{UNIT}");
        self.add_file(&path, text.into_bytes())?;
        let link = format!("etc/systemd/system/multi-user.target.wants/{UNIT}");
        self.add_link(TreePath::new(&link)?, format!("/{path}"));
        Ok(())
    }
}

fn is_link_to_source(tree: &Tree, path: &TreePath) -> bool {
    crate::resolve::resolve(tree, path.as_str())
        .is_some_and(|real| real.is_within(DEBIAN_CERTIFICATES))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::outline;
    use std::process::Command;

    fn put(tree: &mut Tree, path: &str, content: impl Into<bytes::Bytes>) {
        let meta = Meta::root(0o644, Epoch::ZERO);
        tree.put_file(TreePath::new(path).unwrap(), meta, content);
    }

    fn library(soname: &str) -> Vec<u8> {
        let dir = tempfile::tempdir().unwrap();
        let status = Command::new("cc")
            .args(["-shared", "-nostdlib", "-xc", "/dev/null", "-o", "library"])
            .arg(format!("-Wl,-soname,{soname}"))
            .current_dir(dir.path())
            .status();
        assert!(status.unwrap().success());
        fs_err::read(dir.path().join("library")).unwrap()
    }

    fn base() -> Tree {
        let mut base = Tree::new();
        put(
            &mut base,
            "etc/ld.so.conf",
            "include /etc/ld.so.conf.d/*.conf\n",
        );
        put(&mut base, "usr/lib/libbase.so.1", library("libbase.so.1"));
        put(
            &mut base,
            "opt/vendor/libvendor.so.2",
            library("libvendor.so.2"),
        );
        outline(&base)
    }

    #[test]
    fn ldconfig_finds_libraries_in_the_recipes_directories() {
        let mut layer = Tree::new();
        put(
            &mut layer,
            "etc/ld.so.conf.d/own.conf",
            "/opt/own\n/opt/vendor\n",
        );
        put(&mut layer, "opt/own/libown.so.1.2", library("libown.so.1"));
        run_triggers(&base(), &mut layer, Arch::Amd64).unwrap();
        let link = &layer.at("opt/own/libown.so.1").unwrap().kind;
        assert_eq!(*link, Kind::Symlink("libown.so.1.2".to_owned()));

        let cache = tempfile::NamedTempFile::new().unwrap();
        fs_err::write(cache.path(), layer.file(ld_so::CACHE).unwrap()).unwrap();
        let mut ldconfig = Command::new("/sbin/ldconfig");
        let output = ldconfig.arg("-pC").arg(cache.path()).output().unwrap();
        let listing = String::from_utf8(output.stdout).unwrap();
        let paths = listing.lines().filter_map(|line| line.split(" => ").nth(1));
        assert_eq!(
            paths.collect::<Vec<_>>(),
            [
                "/opt/vendor/libvendor.so.2",
                "/opt/own/libown.so.1",
                "/usr/lib/libbase.so.1"
            ]
        );
    }

    #[test]
    fn openssl_trusts_the_recipes_ca() {
        const CA: &str = include_str!("../../../tests/recipes/files/own-ca.crt");
        let mut base = Tree::new();
        let script = fs_err::read(format!("/{UPDATE_CERTIFICATES}")).unwrap();
        for (path, content) in [(UPDATE_CERTIFICATES, script), ("usr/bin/openssl", vec![0])] {
            let meta = Meta::root(0o755, Epoch::ZERO);
            base.put_file(TreePath::new(path).unwrap(), meta, content);
        }
        put(&mut base, "tmp/.keep", "");
        put(&mut base, CERTIFICATE_LIST, "# None\n");
        put(&mut base, "etc/ssl/certs/ca-certificates.crt", "");
        let mut layer = Tree::new();
        put(&mut layer, &format!("{LOCAL_CERTIFICATES}/own.crt"), CA);
        run_triggers(&outline(&base), &mut layer, Arch::Amd64).unwrap();

        assert_eq!(layer.file("etc/ssl/certs/ca-certificates.crt").unwrap(), CA);
        let file = tempfile::NamedTempFile::new().unwrap();
        fs_err::write(file.path(), CA).unwrap();
        let mut openssl = Command::new("openssl");
        openssl
            .args(["x509", "-noout", "-hash", "-in"])
            .arg(file.path());
        let hash = String::from_utf8(openssl.output().unwrap().stdout).unwrap();
        let link = format!("{TRUSTED}/{}.0", hash.trim());
        let target = crate::resolve(&layer, &link).unwrap();
        assert_eq!(layer.file(target.as_str()).unwrap(), CA);
    }

    #[test]
    fn unrelated_files_trigger_nothing() {
        let mut layer = Tree::new();
        put(&mut layer, "etc/motd", "Hello\n");
        let before = layer.digest();
        run_triggers(&base(), &mut layer, Arch::Amd64).unwrap();
        assert_eq!(layer.digest(), before);
    }
}
