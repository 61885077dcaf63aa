//! A record of the names and addresses that nodes had in earlier builds. Running nodes keep them
//! until they are moved, and so does etcd's list of members.

use super::put_file;
use imgbuild_base::{NodeName, input};
use imgbuild_recipe::Recipe;
use imgbuild_recipe::resolved::Node;
use std::collections::BTreeMap;
use std::fmt;
use std::io;
use std::net::IpAddr;
use std::path::Path;
use std::str::FromStr;

/// File in the output directory with a line `NAME ADDRESS [FORMER]...` for each node.
const FILE: &str = ".nodes";
/// Lists the nodes in the output of versions that wrote no record.
const INVENTORY: &str = "admin/inventory.yml";

/// The page with the procedure.
pub const MOVING_PAGE: &str = "docs/moving-nodes.md";

/// An address or a name that a node had.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum FormerIdentity {
    Address(IpAddr),
    Name(NodeName),
}

impl FromStr for FormerIdentity {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let address = text.parse().map(Self::Address);
        address
            .or_else(|_| text.parse().map(Self::Name))
            .map_err(|_| format!("{text:?} is neither an IP address nor a node's name"))
    }
}

impl fmt::Display for FormerIdentity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Address(address) => address.fmt(f),
            Self::Name(name) => name.fmt(f),
        }
    }
}

#[derive(Clone, Debug)]
struct RecordedNode {
    name: NodeName,
    address: IpAddr,
    /// The newest first. Any of them may be in use: not every build reaches the nodes.
    former: Vec<FormerIdentity>,
}

impl RecordedNode {
    fn parse(line: &str) -> Option<Self> {
        let mut words = line.split(' ');
        Some(Self {
            name: words.next()?.parse().ok()?,
            address: words.next()?.parse().ok()?,
            former: words.filter_map(|word| word.parse().ok()).collect(),
        })
    }

    /// Returns whether `former` differs from the current name and address.
    fn add_former(&mut self, former: FormerIdentity) -> bool {
        let is_current = [
            FormerIdentity::Name(self.name.clone()),
            FormerIdentity::Address(self.address),
        ];
        let differs = !is_current.contains(&former);
        if differs {
            self.former.retain(|known| *known != former);
            self.former.insert(0, former);
        }
        differs
    }
}

/// The former names and addresses of a recipe's nodes.
#[derive(Clone, Debug)]
pub struct NodeHistory {
    nodes: Vec<RecordedNode>,
    /// The differences between the record and the recipe.
    changes: BTreeMap<NodeName, Vec<FormerIdentity>>,
}

impl NodeHistory {
    /// Compares the recipe with the record in `out`.
    pub fn read(recipe: &Recipe, out: &Path) -> Self {
        let recorded = match input::read_to_string(out.join(FILE)) {
            Ok(text) => text.lines().filter_map(RecordedNode::parse).collect(),
            Err(_) => {
                parse_inventory(&input::read_to_string(out.join(INVENTORY)).unwrap_or_default())
            }
        };
        Self::compare(recipe, &recorded)
    }

    fn compare(recipe: &Recipe, recorded: &[RecordedNode]) -> Self {
        let mut changes = BTreeMap::new();
        let nodes = recipe.nodes.iter().enumerate().map(|(index, node)| {
            let mut new = RecordedNode {
                name: node.name.clone(),
                address: node.address,
                former: Vec::new(),
            };
            if let Some(old) = find_record(recipe, recorded, index) {
                for former in old.former.iter().rev() {
                    new.add_former(former.clone());
                }
                let mut last = vec![
                    FormerIdentity::Name(old.name.clone()),
                    FormerIdentity::Address(old.address),
                ];
                last.retain(|former| new.add_former(former.clone()));
                if !last.is_empty() {
                    changes.insert(node.name.clone(), last);
                }
            }
            new
        });
        let nodes = nodes.collect();
        Self { nodes, changes }
    }

    /// Saves the record, if `out` exists.
    pub fn write(&self, out: &Path) -> io::Result<()> {
        if !out.is_dir() {
            return Ok(());
        }
        let lines = self.nodes.iter().map(|node| {
            let former: String = node.former.iter().map(|it| format!(" {it}")).collect();
            format!("{} {}{former}\n", node.name, node.address)
        });
        put_file(out, FILE, lines.collect::<String>().as_bytes(), 0o644)
    }

    /// Returns the node's former names and addresses, the newest first.
    pub fn list_former(&self, node: &NodeName) -> &[FormerIdentity] {
        let found = self.nodes.iter().find(|it| it.name == *node);
        found.map_or(&[], |it| &it.former)
    }

    pub fn list_addresses(&self, node: &NodeName) -> Vec<IpAddr> {
        let addresses = self.list_former(node).iter().filter_map(|it| match it {
            FormerIdentity::Address(address) => Some(*address),
            FormerIdentity::Name(_) => None,
        });
        addresses.collect()
    }

    /// Leaves out names that now belong to other nodes.
    pub fn list_names(&self, node: &NodeName) -> Vec<&NodeName> {
        let is_free = |name: &NodeName| self.nodes.iter().all(|other| other.name != *name);
        let names = self.list_former(node).iter().filter_map(|it| match it {
            FormerIdentity::Name(name) if is_free(name) => Some(name),
            _ => None,
        });
        names.collect()
    }

    pub fn add_former(&mut self, node: &NodeName, former: FormerIdentity) {
        if let Some(found) = self.nodes.iter_mut().find(|it| it.name == *node) {
            found.add_former(former);
        }
    }

    /// Forgets the past of a node that is known to have moved.
    pub fn forget_former(&mut self, node: &NodeName) {
        if let Some(found) = self.nodes.iter_mut().find(|it| it.name == *node) {
            found.former.clear();
        }
    }

    /// Returns a warning if the recipe differs from the record. `recipe` is its name.
    pub fn describe_changes(&self, recipe: &str) -> Option<String> {
        let changes = self.changes.iter();
        let changes: Vec<String> = changes
            .map(|(node, former)| describe_former(node, former))
            .collect();
        (!changes.is_empty()).then(|| {
            format!(
                "{}. If these machines are already in use, neither a plain deploy nor a new image moves \
                 their data: run `imgbuild deploy {recipe} --move`, and see {MOVING_PAGE}",
                changes.join(", ")
            )
        })
    }
}

/// Returns a clause such as `pi was named etcd-2 and was at 10.40.0.12`.
pub fn describe_former(node: &NodeName, former: &[FormerIdentity]) -> String {
    let clauses = former.iter().map(|former| match former {
        FormerIdentity::Name(name) => format!("was named {name}"),
        FormerIdentity::Address(address) => format!("was at {address}"),
    });
    format!("{node} {}", clauses.collect::<Vec<_>>().join(" and "))
}

/// Returns the reason why a node would lose access to its data under a new name, if any.
pub fn explain_fixed_name(node: &Node) -> Option<&'static str> {
    if node.image.encrypt.is_on() {
        Some("its state key is derived from its name")
    } else if !node.system.disks.is_empty() {
        Some("the UUIDs of its data disks are derived from its name")
    } else {
        None
    }
}

/// Finds the record of the recipe's node at `index`: by its name, or among the names that the recipe
/// no longer has, by its address or its position.
fn find_record<'a>(
    recipe: &Recipe,
    recorded: &'a [RecordedNode],
    index: usize,
) -> Option<&'a RecordedNode> {
    let node = &recipe.nodes[index];
    let is_gone = |old: &&RecordedNode| recipe.nodes.iter().all(|it| it.name != old.name);
    let mut gone = recorded.iter().filter(is_gone);
    let by_position = recorded.get(index).filter(is_gone).filter(|old| {
        let is_claimed = recipe.nodes.iter().any(|it| it.address == old.address);
        recorded.len() == recipe.nodes.len() && !is_claimed
    });
    let by_name = recorded.iter().find(|old| old.name == node.name);
    by_name
        .or_else(|| gone.find(|old| old.address == node.address))
        .or(by_position)
}

/// Reads `overlays/node/admin/inventory.yml`, where each name is followed by its address.
fn parse_inventory(text: &str) -> Vec<RecordedNode> {
    let pairs = text.lines().zip(text.lines().skip(1));
    let nodes = pairs.filter_map(|(name, host)| {
        let address = host.trim().strip_prefix("ansible_host: ")?;
        let name = name.trim().strip_suffix(':')?.trim_matches('"');
        RecordedNode::parse(&format!("{name} {}", address.trim_matches('"')))
    });
    nodes.collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Loads a recipe with nodes such as `a:10`, which is at 10.0.0.10.
    fn load_recipe(nodes: &str) -> Recipe {
        let mut text = "[cluster]\nname = \"home\"\n[image]\nboard = \"vm\"\n[network]\n\
                        subnet = \"10.0.0.0/24\"\n"
            .to_owned();
        for (name, host) in nodes.split(' ').filter_map(|it| it.split_once(':')) {
            text += &format!("[[node]]\nname = \"{name}\"\naddress = \"10.0.0.{host}\"\n");
        }
        imgbuild_recipe::load(&text, "home.toml").unwrap()
    }

    /// Builds each recipe in turn, and returns the record.
    fn record_builds(recipes: &[&str]) -> String {
        let out = tempfile::tempdir().unwrap();
        for nodes in recipes {
            let history = NodeHistory::read(&load_recipe(nodes), out.path());
            history.write(out.path()).unwrap();
        }
        let text = fs_err::read_to_string(out.path().join(FILE)).unwrap();
        text.replace("10.0.0.", "").trim().replace('\n', ", ")
    }

    #[test]
    fn pairs_nodes_by_name_address_or_position() {
        for (recipes, expected) in [
            (["a:10 b:11", "b:11 a:20"], "b 11, a 20 10"),
            (["a:10 b:11", "c:11 a:10"], "c 11 b, a 10"),
            (["a:10 b:11", "a:10 c:21"], "a 10, c 21 11 b"),
            (["a:10 b:11", "c:12 d:10"], "c 12, d 10 a"),
            (["a:10 b:11", "a:10 c:12 b:11"], "a 10, c 12, b 11"),
            (["a:10 b:11", "c:12"], "c 12"),
        ] {
            assert_eq!(record_builds(&recipes), expected, "{recipes:?}");
        }
    }

    #[test]
    fn keeps_the_running_address_after_a_typo() {
        assert_eq!(record_builds(&["a:10", "a:99", "a:20"]), "a 20 99 10");
        assert_eq!(record_builds(&["a:10", "a:99", "a:10"]), "a 10 99");
    }

    #[test]
    fn warns_once_also_after_a_build_of_a_released_version() {
        let out = tempfile::tempdir().unwrap();
        fs_err::create_dir(out.path().join("admin")).unwrap();
        let inventory = "etcd:\n  hosts:\n    a:\n      ansible_host: \"10.0.0.10\"\n  vars:\n";
        fs_err::write(out.path().join(INVENTORY), inventory).unwrap();
        let read_history = || NodeHistory::read(&load_recipe("a:20"), out.path());
        let warning = read_history().describe_changes("home").unwrap();
        assert!(warning.starts_with("a was at 10.0.0.10. "), "{warning}");
        read_history().write(out.path()).unwrap();
        assert_eq!(read_history().describe_changes("home"), None);
    }
}
