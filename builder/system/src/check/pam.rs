//! Checks the modules referenced by pam.d(5) files.

use super::finding::Finding;
use imgbuild_base::{Arch, Kind, Tree, TreePath};
use std::collections::BTreeSet;

const SERVICES: &str = "etc/pam.d";

/// Returns the configured modules that do not exist. Like PAM, it ignores lines that start with
/// `-`. If the tree has no modules at all, PAM is not in use and nothing is reported.
pub(super) fn find_missing(tree: &Tree, arch: Arch) -> BTreeSet<Finding> {
    let mut findings = BTreeSet::new();
    let Ok(services) = TreePath::new(SERVICES) else {
        return findings;
    };
    let dirs = [
        format!("usr/lib/{}/security", arch.triplet()),
        "usr/lib/security".to_owned(),
    ];
    let is_module = |path: &TreePath| dirs.iter().any(|dir| path.is_within(dir));
    if !tree.iter().any(|(path, _)| is_module(path)) {
        return findings;
    }
    for (path, entry) in tree.below(&services) {
        let Kind::File(body) = &entry.kind else {
            continue;
        };
        let text = String::from_utf8_lossy(body.bytes());
        let lines = text.lines().map(str::trim_start);
        for line in lines.filter(|line| !line.starts_with(['#', '-', '@'])) {
            let module = line.split_whitespace().find(|word| word.ends_with(".so"));
            let Some(module) = module.filter(|module| !module.starts_with('/')) else {
                continue;
            };
            if !dirs
                .iter()
                .any(|dir| tree.at(&format!("{dir}/{module}")).is_some())
            {
                let (file, module) = (path.as_str().to_owned(), module.to_owned());
                findings.insert(Finding::PamModule { file, module });
            }
        }
    }
    findings
}

#[cfg(test)]
mod tests {
    use super::*;
    use imgbuild_base::{Epoch, Meta};

    #[test]
    fn reports_missing_pam_modules() {
        let mut tree = Tree::new();
        let mut put = |path: &str, text: &'static str| {
            let path = TreePath::new(path).unwrap();
            tree.put_file(path, Meta::root(0o644, Epoch::ZERO), text);
        };
        put(
            "etc/pam.d/a",
            "# pam_no.so\n@include b\n-session optional pam_systemd.so\n\
             auth [success=1 default=ignore] pam_unix.so nullok\nauth required pam_deny.so\n",
        );
        put("usr/lib/x86_64-linux-gnu/security/pam_unix.so", "");
        let found = find_missing(&tree, Arch::Amd64);
        let found: Vec<String> = found.iter().map(ToString::to_string).collect();
        assert_eq!(found, ["/etc/pam.d/a calls pam_deny.so"]);
    }
}
