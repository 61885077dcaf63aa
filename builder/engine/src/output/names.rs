//! File names for node outputs, generated from a [`NameTemplate`].

use crate::lock::Lock;
use imgbuild_base::{AnyError, Failure, NodeName};
use imgbuild_formats::{FileName, FileNameError};
use imgbuild_recipe::Recipe;
use imgbuild_recipe::resolved::{ImageFormat, Node};
use std::collections::BTreeMap;
use std::fmt;
use std::str::FromStr;

/// A variable that can appear in braces in a template.
#[derive(Clone, Copy, Debug, PartialEq, Eq, strum::IntoStaticStr)]
#[strum(const_into_str, serialize_all = "kebab-case")]
enum Placeholder {
    Node,
    Cluster,
    Etcd,
    Arch,
    Board,
}

impl Placeholder {
    const ALL: [Self; 5] = [
        Self::Node,
        Self::Cluster,
        Self::Etcd,
        Self::Arch,
        Self::Board,
    ];

    const fn as_str(self) -> &'static str {
        self.into_str()
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum TemplatePiece {
    Text(String),
    Word(Placeholder),
}

/// A template for node file names, such as `{cluster}-{node}-{etcd}`. The format's suffix, such as
/// `.img`, is appended to it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NameTemplate(Vec<TemplatePiece>);

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum NameTemplateError {
    #[error("unknown placeholder {{{0}}}: expected {known}", known = list_placeholders())]
    Unknown(String),
    #[error("{0:?} has an unmatched brace: write, for example, {{cluster}}-{{node}}")]
    Brace(String),
    #[error(transparent)]
    File(#[from] FileNameError),
}

fn list_placeholders() -> String {
    Placeholder::ALL
        .map(|word| format!("{{{}}}", word.as_str()))
        .join(", ")
}

impl Default for NameTemplate {
    fn default() -> Self {
        Self(vec![TemplatePiece::Word(Placeholder::Node)])
    }
}

impl FromStr for NameTemplate {
    type Err = NameTemplateError;

    fn from_str(text: &str) -> Result<Self, NameTemplateError> {
        let mut pieces = Vec::new();
        let mut rest = text;
        while let Some((before, after)) = rest.split_once('{') {
            let (word, after) = after
                .split_once('}')
                .ok_or_else(|| NameTemplateError::Brace(text.to_owned()))?;
            let known = Placeholder::ALL
                .into_iter()
                .find(|known| known.as_str() == word)
                .ok_or_else(|| NameTemplateError::Unknown(word.to_owned()))?;
            pieces.extend([
                TemplatePiece::Text(before.to_owned()),
                TemplatePiece::Word(known),
            ]);
            rest = after;
        }
        pieces.push(TemplatePiece::Text(rest.to_owned()));
        pieces.retain(|piece| *piece != TemplatePiece::Text(String::new()));
        if rest.contains('}') {
            return Err(NameTemplateError::Brace(text.to_owned()));
        }
        let template = Self(pieces);
        // Placeholders only expand to characters that are valid in file names, so any value will
        // do.
        template
            .fill_with(|_| "word".to_owned())
            .parse::<FileName>()?;
        Ok(template)
    }
}

impl fmt::Display for NameTemplate {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.iter().try_for_each(|piece| match piece {
            TemplatePiece::Text(text) => f.write_str(text),
            TemplatePiece::Word(word) => write!(f, "{{{}}}", word.as_str()),
        })
    }
}

impl NameTemplate {
    fn fill_with(&self, value: impl Fn(Placeholder) -> String) -> String {
        self.0
            .iter()
            .map(|piece| match piece {
                TemplatePiece::Text(text) => text.clone(),
                TemplatePiece::Word(word) => value(*word),
            })
            .collect()
    }

    /// Expands the template for `node`, using `called` for `{node}`.
    pub fn expand(&self, recipe: &Recipe, lock: &Lock, node: &Node, called: &str) -> String {
        self.fill_with(|word| match word {
            Placeholder::Node => called.to_owned(),
            Placeholder::Cluster => recipe.cluster.name.to_string(),
            Placeholder::Etcd => etcd_version(lock, node),
            Placeholder::Arch => node.machine().arch.to_string(),
            Placeholder::Board => node.machine().board.as_str().to_owned(),
        })
    }
}

/// Returns a node's etcd version, sanitised for use in a file name.
fn etcd_version(lock: &Lock, node: &Node) -> String {
    let version = match node.etcd_binaries().map(|(source, _)| source.version()) {
        None => "none".to_owned(),
        Some(Some(version)) => version.to_string(),
        Some(None) => {
            let [server, _] = imgbuild_etcd::debian::PACKAGES;
            let package = lock
                .debian(node.machine())
                .packages
                .iter()
                .find(|package| package.name.as_str() == server);
            package.map_or_else(
                || "debian".to_owned(),
                |package| package.version.to_string(),
            )
        }
    };
    let allowed = |char: char| char.is_ascii_alphanumeric() || matches!(char, '.' | '+' | '-');
    version.replace(|char| !allowed(char), "-")
}

/// Rejects invalid and duplicate file names. Each item is a name and its owner.
///
/// # Errors
/// Fails on the first such name.
pub fn check<'a>(names: impl IntoIterator<Item = (&'a str, &'a str)>) -> Result<(), AnyError> {
    let mut owners: BTreeMap<&str, &str> = BTreeMap::new();
    for (name, owner) in names {
        // Check with the longest suffix of any format.
        let longest = format!("{name}.overlay.tar.gz").parse::<FileName>();
        longest.map_err(|error| {
            let error = Failure::Usage.error(error);
            error.hint("use a different --name-template")
        })?;
        if let Some(one) = owners.insert(name, owner) {
            let text = format!("the files for {one} and {owner} would both be named {name}");
            return Err(Failure::Usage
                .error(text)
                .hint("make them unique with {node}, as in --name-template '{cluster}-{node}'"));
        }
    }
    Ok(())
}

/// The file names of each node in a build.
#[derive(Clone, Debug)]
pub struct OutputNames {
    template: NameTemplate,
    /// Names without the format suffix.
    of: BTreeMap<NodeName, String>,
    example: String,
}

impl OutputNames {
    /// Expands a template for every node.
    ///
    /// # Errors
    /// Fails if a name is invalid or shared by two nodes.
    pub fn new(template: NameTemplate, recipe: &Recipe, lock: &Lock) -> Result<Self, AnyError> {
        let name = |node: &Node, called: &str| template.expand(recipe, lock, node, called);
        let of: BTreeMap<NodeName, String> = recipe
            .nodes
            .iter()
            .map(|node| (node.name.clone(), name(node, node.name.as_str())))
            .collect();
        check(of.iter().map(|(node, name)| (name.as_str(), node.as_str())))?;
        let example = recipe.nodes.first().map(|node| name(node, "NODE"));
        Ok(Self {
            of,
            example: example.unwrap_or_default(),
            template,
        })
    }

    pub const fn template(&self) -> &NameTemplate {
        &self.template
    }

    /// Returns the common prefix of a node's file names.
    pub fn stem<'a>(&'a self, node: &'a NodeName) -> &'a str {
        self.of.get(node).map_or(node.as_str(), String::as_str)
    }

    pub fn file_name(&self, node: &NodeName, format: ImageFormat) -> String {
        format!("{}{}", self.stem(node), format.suffix().unwrap_or_default())
    }

    /// Returns a sample file name for messages, with `NODE` as the node name.
    pub fn example_name(&self, format: ImageFormat) -> String {
        format!("{}{}", self.example, format.suffix().unwrap_or_default())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_and_displays_templates() {
        for text in ["{node}", "{cluster}-{node}-{etcd}", "lab.{arch}_{board}x"] {
            let template: NameTemplate = text.parse().unwrap();
            assert_eq!(template.to_string(), text);
        }
        assert_eq!(NameTemplate::default().to_string(), "{node}");
        let error = |text: &str| text.parse::<NameTemplate>().unwrap_err().to_string();
        assert_eq!(
            error("{node}-{version}"),
            "unknown placeholder {version}: expected {node}, {cluster}, {etcd}, {arch}, {board}"
        );
        for text in ["{node", "node}", "{{node}}"] {
            assert!(error(text).contains("{"), "{text}: {}", error(text));
        }
        assert!(error("../{node}").contains("'/'"));
        assert!(error("").contains("empty"));
    }

    #[test]
    fn rejects_duplicate_names() {
        let names = [("a-1", "etcd-0"), ("a-2", "etcd-1")];
        assert!(check(names).is_ok());
        let error = check([("a", "etcd-0"), ("a", "etcd-1")]).unwrap_err();
        assert!(error.to_string().contains("etcd-0 and etcd-1"), "{error}");
        assert!(check([("a".repeat(90).as_str(), "etcd-0")]).is_err());
    }
}
