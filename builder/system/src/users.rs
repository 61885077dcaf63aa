//! The accounts of a root file system, which package scripts create in installation order.

use crate::resolve::resolve;
use imgbuild_base::{Kind, Tree, TreePath};

/// sysusers.d(5) lines for accounts created before those of any package, so that etcd's data on the
/// state partition keeps its owner when packages are added or removed.
pub(crate) const FIRST: &str = "u etcd 999 \"etcd\" /var/lib/etcd /usr/sbin/nologin\n";

/// Replaces `/bin/bash` with `/bin/sh` as the login shell if bash is not installed. base-passwd
/// assigns bash to root, but an image may omit it.
pub(crate) fn fix_shells(tree: &mut Tree) {
    let Some(text) = tree.file("etc/passwd") else {
        return;
    };
    let text = String::from_utf8_lossy(text).into_owned();
    let mended: String = text
        .lines()
        .map(|line| match line.rsplit_once(':') {
            Some((rest, "/bin/bash")) if resolve(tree, "bin/bash").is_none() => {
                format!("{rest}:/bin/sh\n")
            }
            _ => format!("{line}\n"),
        })
        .collect();
    if let Ok(path) = TreePath::new("etc/passwd")
        && let Some(entry) = tree.get_mut(&path)
    {
        entry.kind = Kind::File(imgbuild_base::Body::new(mended));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use imgbuild_base::{Epoch, Meta};

    #[test]
    fn root_shell_falls_back_to_sh_without_bash() {
        let path = |text| TreePath::new(text).unwrap();
        let mut tree = Tree::new();
        let accounts = "root:x:0:0:root:/root:/bin/bash\nsync:x:4:65534:sync:/bin:/bin/sync\n";
        tree.put_file(path("etc/passwd"), Meta::root(0o644, Epoch::ZERO), accounts);
        let mut with = tree.clone();
        with.put_file(path("bin/bash"), Meta::root(0o755, Epoch::ZERO), "");
        fix_shells(&mut with);
        assert_eq!(
            with.file("etc/passwd").unwrap().as_ref(),
            accounts.as_bytes()
        );
        fix_shells(&mut tree);
        let mended = accounts.replace("/bin/bash", "/bin/sh");
        assert_eq!(tree.file("etc/passwd").unwrap().as_ref(), mended.as_bytes());
    }
}
