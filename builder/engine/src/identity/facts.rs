//! The parameters and inputs that determine a step's result, and the key derived from them.

use super::kind::StepKind;
use super::name::StepName;
use imgbuild_base::{Digest, Hasher};
use imgbuild_store::StepKey;
use std::collections::BTreeMap;
use std::fmt::Display;

/// A step's parameters and inputs. Both the step's key and the output of `imgbuild why` are derived
/// from this one description.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct StepFacts {
    all: Vec<(&'static str, StepFact)>,
    tools: Vec<StepInput>,
}

/// A single parameter or group of inputs.
#[derive(Clone, Debug, PartialEq, Eq)]
enum StepFact {
    Text(String),
    List(Vec<String>),
    Digest(Digest),
    Inputs(Vec<StepInput>),
}

/// A step whose result is an input to another step.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StepInput {
    pub name: StepName,
    pub key: StepKey,
}

impl StepFacts {
    /// Adds a single-valued parameter.
    pub fn text(&mut self, name: &'static str, value: impl Display) -> &mut Self {
        self.add_fact(name, StepFact::Text(value.to_string()))
    }

    /// Adds an ordered list parameter.
    pub fn list(
        &mut self,
        name: &'static str,
        values: impl IntoIterator<Item = impl Display>,
    ) -> &mut Self {
        let values = values.into_iter().map(|value| value.to_string());
        self.add_fact(name, StepFact::List(values.collect()))
    }

    /// Adds content identified by its digest.
    pub fn digest(&mut self, name: &'static str, digest: Digest) -> &mut Self {
        self.add_fact(name, StepFact::Digest(digest))
    }

    /// Adds an ordered list of input steps.
    pub fn inputs(
        &mut self,
        role: &'static str,
        inputs: impl IntoIterator<Item = StepInput>,
    ) -> &mut Self {
        self.add_fact(role, StepFact::Inputs(inputs.into_iter().collect()))
    }

    fn add_fact(&mut self, name: &'static str, fact: StepFact) -> &mut Self {
        self.all.push((name, fact));
        self
    }

    /// Adds a step that must run first but does not affect the key, because the expected result is
    /// already known.
    pub fn tool(&mut self, input: StepInput) -> &mut Self {
        self.tools.push(input);
        self
    }

    /// Iterates over all steps that must run first.
    pub fn all_inputs(&self) -> impl Iterator<Item = &StepInput> {
        self.all
            .iter()
            .flat_map(|(_, fact)| match fact {
                StepFact::Inputs(inputs) => &inputs[..],
                StepFact::Text(_) | StepFact::List(_) | StepFact::Digest(_) => &[],
            })
            .chain(&self.tools)
    }

    /// Returns the key for a step of this kind: the SHA-256 of the following fields, each encoded
    /// with [`Hasher::field`] (length, then bytes). Numbers are written as decimal text.
    ///
    /// - `imgbuild step 2`
    /// - the kind's name, the kind's version
    /// - the number of facts, and for each fact its name and
    ///   - `text` and the text, or
    ///   - `list`, the number of values, and each value, or
    ///   - `digest` and its 32 bytes, or
    ///   - `inputs`, the number of inputs, and for each input its kind's name and the 32 bytes
    ///     of its key.
    ///
    /// Fields and lists are length-prefixed, so no two descriptions have the same encoding.
    /// Changing the encoding requires bumping the number in the first field, which invalidates
    /// every result.
    pub(crate) fn key(&self, kind: StepKind) -> StepKey {
        let mut hasher = Hasher::new();
        hasher
            .field("imgbuild step 2")
            .field(kind.name)
            .field(kind.version.to_string())
            .field(self.all.len().to_string());
        for (name, fact) in &self.all {
            hasher.field(name);
            match fact {
                StepFact::Text(text) => {
                    hasher.field("text").field(text);
                }
                StepFact::List(values) => {
                    hasher.field("list").field(values.len().to_string());
                    for value in values {
                        hasher.field(value);
                    }
                }
                StepFact::Digest(digest) => {
                    hasher.field("digest").field(digest.as_bytes());
                }
                StepFact::Inputs(inputs) => {
                    hasher.field("inputs").field(inputs.len().to_string());
                    for StepInput { key, .. } in inputs {
                        hasher
                            .field(key.kind().as_str())
                            .field(key.digest().as_bytes());
                    }
                }
            }
        }
        StepKey::new(kind.store_kind(), hasher.finish())
    }

    /// Returns the facts for display: parameter values and input keys, by name.
    pub fn display_values(&self) -> BTreeMap<String, String> {
        let mut shown = BTreeMap::new();
        for (name, fact) in &self.all {
            match fact {
                StepFact::Text(text) => drop(shown.insert((*name).to_owned(), text.clone())),
                StepFact::List(values) => drop(shown.insert((*name).to_owned(), values.join(" "))),
                StepFact::Digest(digest) => {
                    drop(shown.insert((*name).to_owned(), digest.to_string()))
                }
                StepFact::Inputs(inputs) => {
                    let inputs = inputs.iter();
                    shown.extend(
                        inputs
                            .map(|input| (input.name.to_string(), input.key.digest().to_string())),
                    );
                }
            }
        }
        shown
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::graph::Step as _;
    use crate::steps::compose::ComposeBase;
    use crate::steps::fetch::FetchPackage;
    use crate::steps::unpack::UnpackPackage;
    use proptest::prelude::*;

    fn key(fill: impl for<'a> FnOnce(&'a mut StepFacts) -> &'a mut StepFacts) -> Digest {
        let mut facts = StepFacts::default();
        fill(&mut facts);
        // A fixed version, so that only a change of the encoding changes the key.
        let kind = StepKind {
            version: 2,
            ..ComposeBase::KIND
        };
        facts.key(kind).digest()
    }

    fn input(text: &str) -> StepInput {
        let mut facts = StepFacts::default();
        facts.text("sha256", text);
        StepInput {
            name: StepName::new(FetchPackage::KIND, text),
            key: facts.key(FetchPackage::KIND),
        }
    }

    /// Stores and shared caches look up results by these keys, so changing the encoding would force
    /// every user to rebuild everything.
    #[test]
    fn keys_are_stable_across_releases() {
        let key = key(|facts| {
            facts
                .text("board", "vm")
                .list("modules", ["dm-mod", "nvme"])
                .digest("overlays", Digest::of(b"x"))
                .inputs("packages", [input("x")])
        });
        assert_eq!(
            key.to_string(),
            "c69d209b71b65e4931cecdf83a8d08f74028ef4906673f89fe78c0fc4e8e6d9d"
        );
    }

    #[test]
    fn distinct_descriptions_have_distinct_keys() {
        let digest = Digest::of(b"x");
        let as_text = String::from_utf8_lossy(digest.as_bytes()).into_owned();
        let keys = [
            key(|facts| facts),
            key(|facts| facts.text("a", "")),
            key(|facts| facts.text("", "a")),
            key(|facts| facts.text("a", "b")),
            key(|facts| facts.text("ab", "")),
            key(|facts| facts.text("a", "").text("b", "")),
            key(|facts| facts.text("b", "").text("a", "")),
            key(|facts| facts.list("a", [""; 0])),
            key(|facts| facts.list("a", [""])),
            key(|facts| facts.list("a", ["b"])),
            key(|facts| facts.list("a", ["b", "c"])),
            key(|facts| facts.list("a", ["bc"])),
            key(|facts| facts.list("a", ["b c"])),
            key(|facts| facts.list("a", ["b"]).text("c", "d")),
            key(|facts| facts.list("a", ["b", "c", "text", "d"])),
            key(|facts| facts.digest("a", digest)),
            key(|facts| facts.text("a", &as_text)),
            key(|facts| facts.inputs("a", [])),
            key(|facts| facts.inputs("a", [input("x")])),
            key(|facts| facts.inputs("a", [input("x"), input("y")])),
            key(|facts| facts.inputs("a", [input("y"), input("x")])),
            key(|facts| facts.inputs("a", [input("x")]).inputs("a", [input("y")])),
        ];
        let distinct: std::collections::BTreeSet<Digest> = keys.into_iter().collect();
        assert_eq!(distinct.len(), keys.len());
    }

    #[test]
    fn key_depends_on_kind_but_not_on_input_names() {
        let facts = StepFacts::default();
        assert_ne!(
            facts.key(FetchPackage::KIND),
            facts.key(UnpackPackage::KIND)
        );
        let other = StepInput {
            name: StepName::new(FetchPackage::KIND, "another name"),
            ..input("x")
        };
        let tool = input("y");
        assert_eq!(
            key(|facts| facts.inputs("a", [input("x")])),
            key(|facts| facts.inputs("a", [other]).tool(tool))
        );
    }

    proptest! {
        #[test]
        fn list_encoding_is_unambiguous(
            one in proptest::collection::vec("[a-c ]{0,3}", 0..4),
            two in proptest::collection::vec("[a-c ]{0,3}", 0..4),
        ) {
            let of = |values: &[String]| key(|facts| facts.list("a", values));
            prop_assert_eq!(of(&one) == of(&two), one == two);
        }
    }
}
