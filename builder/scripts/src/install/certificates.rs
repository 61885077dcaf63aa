//! Runs update-ca-certificates(8) on an installed tree.

use crate::{Call, Interpreter, Registry, Script, World, debian, utilities};
use bytes::Bytes;
use imgbuild_base::{Arch, Epoch, Tree};

/// The package's hooks are replaced by the import into Java's keystore, the only one that Debian's
/// server packages have. Its real hook needs dpkg.
const SCRIPT: &str = r"set -e
update-ca-certificates --fresh --hooksdir /nonexistent
if [ -f /etc/ssl/certs/java/cacerts ] && command -v java; then
    printf '+%s\n' /etc/ssl/certs/*.pem |
        java -jar /usr/share/ca-certificates-java/ca-certificates-java.jar
fi
";

/// Rebuilds the certificate bundle, the links in /etc/ssl/certs and Java's keystore.
///
/// # Errors
/// Returns the script's message if it fails.
pub fn update_certificates(tree: Tree, now: Epoch, arch: Arch) -> Result<Tree, String> {
    let mut registry = Registry::default();
    utilities::register(&mut registry);
    debian::register(&mut registry);
    let mut world = World::new(tree, now, arch);
    let call = Call {
        script: Script {
            package: None,
            name: "update-ca-certificates".to_owned(),
        },
        source: SCRIPT.as_bytes(),
        arguments: &[],
        environment: &[],
        input: Bytes::new(),
    };
    let outcome = Interpreter::new(registry)
        .run(&mut world, &call)
        .map_err(|error| error.to_string())?;
    if outcome.status.success() {
        Ok(world.files.into_tree())
    } else {
        Err(String::from_utf8_lossy(&outcome.errors).trim().to_owned())
    }
}
