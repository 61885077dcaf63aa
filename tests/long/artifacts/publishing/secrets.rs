//! Checks that a release contains no node-only data.

use crate::support::fixtures::inputs::{assert_says, recipe_copy};
use crate::support::fixtures::published::{command, names, text, verify};
use crate::support::{imgbuild, must, must_fail, repository, scratch};
use aho_corasick::AhoCorasick;
use imgbuild_base::Events;
use imgbuild_engine::project::Project;
use imgbuild_engine::project::request::BuildRequest;
use imgbuild_engine::resources::ResourceOptions;

#[test]
fn release_and_show_omit_recipe_secrets() {
    let dir = scratch();
    let recipe = recipe_copy(dir.path(), "vm-1node");
    let hash = format!("$6$s3cret${}", "a".repeat(86));
    // Put secrets in the recipe, in the recipe that it extends, and in its lock file.
    let base = format!(
        "[[user]]\nname = \"operator\"\npassword_hash = \"{hash}\"\n\
         [[file]]\npath = \"/etc/token\"\ncontent = \"s3cret\"\nmode = \"0600\"\n\
         [[repository]]\nname = \"vendor\"\nurl = \"https://user:s3cret@apt.invalid\"\n\
         suite = \"stable\"\ncomponents = [\"main\"]\nsigned_by = \"vendor.asc\"\n"
    );
    fs_err::write(dir.path().join("base.toml"), base).unwrap();
    let own = format!("# s3cret\nextends = \"base.toml\"\n{}", text(&recipe));
    fs_err::write(&recipe, own).unwrap();
    let lock = recipe.with_extension("lock");
    let inputs =
        "[inputs]\n\"repository.vendor\" = \"https://user:s3cret@apt.invalid stable main\"\n";
    fs_err::write(&lock, text(&lock).replace("[inputs]\n", inputs)).unwrap();

    let release = dir.path().join("release");
    must(command("release", &recipe, &release).args(["--compression", "raw"]));
    let secrets = AhoCorasick::new(["s3cret", "/etc/token", "PRIVATE KEY-----\n"]).unwrap();
    for name in names(&release) {
        let bytes = fs_err::read(release.join(&name)).unwrap();
        assert_eq!(secrets.find(&bytes), None, "{name}");
    }
    let output = must(verify(&release, None).arg("--rebuild"));
    assert_says(&output, &["bit-for-bit identical"]);

    for options in [&[][..], &["--json"]] {
        let shown = must(imgbuild().arg("show").arg(&recipe).args(options));
        assert!(
            shown.contains("/etc/token") && !shown.contains("s3cret"),
            "{shown}"
        );
    }

    // A node built from the published recipe would lack its address, user and file.
    let mut node_layer = imgbuild();
    node_layer.current_dir(dir.path()).arg("node-layer");
    let error = must_fail(
        node_layer.args(["release/recipe/vm-1node.toml", "etcd-0"]),
        3,
    );
    assert_says(&error, &["is from a release", "use the recipe that"]);
}

/// `public_inputs` fails unless the reduced recipe produces the same plan for the shared parts.
#[test]
fn every_recipe_can_be_reduced_to_its_shared_parts() {
    let store = scratch();
    let resources = ResourceOptions {
        store: Some(store.path().to_owned()),
        ..ResourceOptions::default()
    };
    let mut count = 0;
    for dir in ["recipes", "tests/recipes"] {
        for entry in fs_err::read_dir(repository().join(dir)).unwrap() {
            let path = entry.unwrap().path();
            if path.extension().is_none_or(|ending| ending != "toml") {
                continue;
            }
            let project = Project::find(path.to_str().unwrap()).unwrap();
            let request =
                BuildRequest::without_secrets(project, &resources, Events::none()).unwrap();
            if let Err(error) = request.public_inputs() {
                panic!("{}: {error:?}", path.display());
            }
            count += 1;
        }
    }
    assert!(count > 20);
}
