//! A record of the addresses at which earlier builds' nodes listen for ssh. After the recipe changes
//! the port, a running node still uses the previous one until it has been deployed.

use super::put_file;
use imgbuild_base::input;
use imgbuild_cluster::Composer;
use imgbuild_cluster::sshd::{DEFAULT_PORT, SshdConfig};
use imgbuild_recipe::Recipe;
use imgbuild_recipe::resolved::Node;
use std::io;
use std::net::SocketAddr;
use std::path::Path;

/// File in the output directory with lines of a node and an address, the newest first. It exists
/// only if a node has used something other than the default.
const FILE: &str = ".ssh-addresses";

/// Returns the addresses at which a node may listen: the recipe's, those recorded in `out`, and the
/// default.
pub fn candidates(sshd: Option<&SshdConfig<'_>>, node: &Node, out: &Path) -> Vec<SocketAddr> {
    let current = sshd.map_or_default(SshdConfig::addresses);
    let text = input::read_to_string(out.join(FILE)).unwrap_or_default();
    let recorded = text.lines().filter_map(|line| {
        let [name, main, address] = line.split(' ').collect::<Vec<_>>()[..] else {
            return None;
        };
        // After a node has moved, its old address may belong to a different machine.
        let is_own = name == node.name.as_str() && main.parse() == Ok(node.address);
        address.parse().ok().filter(|_| is_own)
    });
    let mut all = Vec::new();
    for address in current
        .into_iter()
        .chain(recorded)
        .chain([default_address(node)])
    {
        if !all.contains(&address) {
            all.push(address);
        }
    }
    all
}

/// Adds the recipe's addresses to the record in `out`, if that directory exists.
pub fn record(composer: &Composer<'_>, recipe: &Recipe, out: &Path) -> io::Result<()> {
    let mut text = String::new();
    for node in &recipe.nodes {
        let sshd = composer.sshd_config(node).ok().flatten();
        for address in candidates(sshd.as_ref(), node, out) {
            if address != default_address(node) {
                text += &format!("{} {} {address}\n", node.name, node.address);
            }
        }
    }
    if text.is_empty() || !out.is_dir() {
        return Ok(());
    }
    put_file(out, FILE, text.as_bytes(), 0o644)
}

const fn default_address(node: &Node) -> SocketAddr {
    SocketAddr::new(node.address, DEFAULT_PORT)
}
