//! ansible-core judges templates.
//!
//! Each line of the text files is a template, with `↵` and `␍` for line ends, or a bare expression.
//! - `same.txt`: both give the same text, apart from the case of booleans.
//! - `errors.txt`: both refuse it.
//! - `differences.txt`: the differences that the manual lists, with imgbuild's result after `⇒`.

use crate::support::tools::pypi;
use crate::support::{must, scratch};
use imgbuild_cluster::{ComposeNodeError, ContentResolver, RecipeFiles, Scope};
use imgbuild_recipe::Recipe;
use imgbuild_recipe::resolved::ContentSource;
use imgbuild_recipe::values::SourcePath;

pub(crate) const PACKAGES: [&str; 3] = ["ansible-core==2.19.15", "passlib==1.7.4", "bcrypt==4.0.1"];
const RECIPE: &str = include_str!("recipe.toml");

/// The text, or the error message.
type Outcome = Result<String, String>;

enum Expected {
    Same,
    Error,
    Different(String),
}

fn cases() -> Vec<(String, Expected)> {
    let lines = |text: &'static str| {
        let lines = text.lines().filter(|line| !line.starts_with("//"));
        lines.map(|line| line.replace('↵', "\n").replace('␍', "\r"))
    };
    let template = |line: &str| {
        if ["{{", "{%", "{#"].iter().any(|tag| line.contains(tag)) {
            line.to_owned()
        } else {
            format!("<{{{{ {line} }}}}>")
        }
    };
    let same = lines(include_str!("same.txt")).map(|line| (template(&line), Expected::Same));
    let errors = lines(include_str!("errors.txt")).map(|line| (template(&line), Expected::Error));
    let different = lines(include_str!("differences.txt")).map(|line| {
        let (line, ours) = line.split_once(" ⇒ ").unwrap();
        (template(line), Expected::Different(ours.to_owned()))
    });
    same.chain(errors).chain(different).collect()
}

fn by_ansible(templates: &[&String]) -> Vec<Outcome> {
    let dir = scratch();
    fs_err::write(dir.path().join("recipe"), RECIPE).unwrap();
    fs_err::write(
        dir.path().join("templates"),
        serde_json::to_vec(templates).unwrap(),
    )
    .unwrap();
    let mut python = pypi::python(&PACKAGES);
    python
        .current_dir(dir.path())
        .env("ANSIBLE_HOME", dir.path());
    must(python.args([
        "-c",
        include_str!("render.py"),
        "recipe",
        "templates",
        "results",
    ]));
    serde_json::from_slice(&fs_err::read(dir.path().join("results")).unwrap()).unwrap()
}

fn by_imgbuild(recipe: &Recipe, template: &str) -> Outcome {
    let path: SourcePath = "case.j2".parse().unwrap();
    let files = RecipeFiles::new([(path.clone(), template.to_owned().into())].into());
    let contents = ContentResolver::masked(&files, recipe, Scope::Node(&recipe.nodes[0]));
    match contents.resolve(&ContentSource::Template(path)) {
        Ok(data) => Ok(String::from_utf8(data.bytes.to_vec()).unwrap()),
        Err(ComposeNodeError::Render(errors)) => {
            let error = &errors.mistakes()[0];
            assert!(
                !error.span.is_empty(),
                "nothing is underlined in {template}"
            );
            Err(error.message.clone())
        }
        Err(error) => panic!("{template}: {error}"),
    }
}

#[test]
fn templates_render_as_in_ansible() {
    let recipe = imgbuild_recipe::load(RECIPE, "recipe.toml").unwrap();
    let cases = cases();
    let judged = by_ansible(&Vec::from_iter(cases.iter().map(|case| &case.0)));
    assert_eq!(judged.len(), cases.len());
    let mut failures = Vec::new();
    for ((template, expected), theirs) in cases.iter().zip(judged) {
        let ours = by_imgbuild(&recipe, template);
        let is_right = match (expected, &ours, &theirs) {
            (Expected::Same, Ok(ours), Ok(theirs)) => {
                *ours == theirs.replace("True", "true").replace("False", "false")
            }
            (Expected::Error, Err(_), Err(_)) => true,
            (Expected::Different(text), ..) => {
                ours.as_deref().unwrap_or("error") == text
                    && theirs.as_deref().unwrap_or("error") != text
            }
            _ => false,
        };
        if !is_right {
            failures.push(format!(
                "{template:?}\n  imgbuild: {ours:?}\n  Ansible:  {theirs:?}"
            ));
        }
    }
    assert!(failures.is_empty(), "{}", failures.join("\n"));
}
