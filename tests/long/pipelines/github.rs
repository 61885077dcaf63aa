//! Runs the documented workflows and the repository's action the way GitHub would.

use crate::support::fixtures::fleet::sums;
use crate::support::fixtures::inputs::{assert_says, recipe_copy, reference, replace_in};
use crate::support::fixtures::small_cluster::Small;
use crate::support::tools::act::{Repository, lint};
use crate::support::{imgbuild, must, repository, run, scratch, tool};

#[test]
fn example_workflows_pass_lint() {
    for name in ["release.yml", "fleet.yml"] {
        lint(&repository().join("docs/examples").join(name));
    }
}

#[test]
fn action_builds_images() {
    let small = Small::new();
    must(&mut small.build());
    let workflow = small.join("workflow.yml");
    let text = "on: push\njobs:\n  images:\n    runs-on: ubuntu-24.04\n    steps:\n      \
        - uses: actions/checkout@v5\n      - uses: ./imgbuild\n        with:\n          \
        recipe: home.toml\n          secret: ${{ secrets.HOME }}\n          out: here\n          \
        arguments: --format overlay --quiet\n      - uses: actions/upload-artifact@v6\n        \
        with: { name: images, path: here }\n";
    fs_err::write(&workflow, text).unwrap();
    let files = ["home.toml", "home.lock"].map(|name| (name, small.join(name)));
    let repository = Repository::new(
        small.imgbuild(&[]),
        &[
            (".github/workflows/images.yml", &workflow),
            ("imgbuild/action.yml", &repository().join("action.yml")),
            (files[0].0, &files[0].1),
            (files[1].0, &files[1].1),
        ],
    );
    let secret = fs_err::read_to_string(small.join("home.secret")).unwrap();
    let secret = format!("HOME={}", secret.trim_end());
    must(&mut repository.push(&["--secret", &secret]));
    let sums = |dir: &std::path::Path| fs_err::read_to_string(dir.join("SHA256SUMS")).unwrap();
    assert_eq!(
        sums(&repository.artifacts().join("images")),
        sums(&small.join("images/home"))
    );
}

/// The runner installs imgbuild from an archive instead of compiling it, as docs/ci.md describes.
#[test]
fn action_installs_imgbuild_from_an_archive() {
    let small = Small::new();
    must(&mut small.build());
    let program = small.imgbuild(&[]);
    let program = program.get_program().to_str().unwrap();
    let pack = repository().join("packaging/archive");
    let dir = small.path().to_str().unwrap();
    let name = tool(pack.to_str().unwrap(), &[program, "x86_64", dir]);
    let archive = small.join(name.trim());
    let sum = tool("sha256sum", &[archive.to_str().unwrap()]);
    let workflow = |sum: &str| {
        format!(
            "on: push\njobs:\n  images:\n    runs-on: ubuntu-24.04\n    steps:\n      \
             - uses: actions/checkout@v5\n      - uses: ./imgbuild\n        with:\n          \
             recipe: home.toml\n          secret: ${{{{ secrets.HOME }}}}\n          \
             arguments: --format overlay --quiet\n          archive: imgbuild.tar.gz\n          \
             archive-sha256: {sum}\n      - run: command -v imgbuild\n"
        )
    };
    let secret = fs_err::read_to_string(small.join("home.secret")).unwrap();
    let secret = format!("HOME={}", secret.trim_end());
    let push = |sum: &str| {
        let file = small.join("workflow.yml");
        fs_err::write(&file, workflow(sum)).unwrap();
        let (recipe, lock) = (small.join("home.toml"), small.join("home.lock"));
        let repository = Repository::new(
            small.imgbuild(&[]),
            &[
                (".github/workflows/images.yml", &file),
                ("imgbuild/action.yml", &repository().join("action.yml")),
                ("imgbuild.tar.gz", &archive),
                ("home.toml", &recipe),
                ("home.lock", &lock),
            ],
        );
        run(&mut repository.push(&["--secret", &secret]))
    };
    let ran = push(sum.split_whitespace().next().unwrap());
    let output = String::from_utf8_lossy_owned(ran.stdout);
    assert!(ran.status.success(), "{output}");
    // The action must not use the binary on the host's PATH.
    assert!(
        !output.contains(program) && output.contains("/bin/imgbuild"),
        "{output}"
    );
    assert!(!push(&"0".repeat(64)).status.success());
}

#[test]
fn runners_build_a_fleet_together() {
    reference();
    let dir = scratch();
    let (recipes, model) = (dir.path().join("recipes"), dir.path().join("model"));
    let model = recipe_copy(&model, "vm-1node");
    fs_err::create_dir(&recipes).unwrap();
    for number in 0..4 {
        let recipe = recipes.join(format!("site-{number}.toml"));
        fs_err::copy(&model, &recipe).unwrap();
        fs_err::copy(model.with_extension("lock"), recipe.with_extension("lock")).unwrap();
        replace_in(&recipe, "\"vm-1node\"", &format!("\"site-{number}\""));
    }
    let fleet = |line: &str| {
        let mut fleet = imgbuild();
        must(fleet.arg("fleet").args(line.split(' ')).current_dir(&dir))
    };
    fleet("build recipes --public --out alone");
    fleet("check alone");

    let workflow = repository().join("docs/examples/fleet.yml");
    let repository = Repository::new(
        imgbuild(),
        &[
            (".github/workflows/fleet.yml", &workflow),
            ("imgbuild/action.yml", &repository().join("action.yml")),
            ("recipes", &recipes),
        ],
    );
    let output = must(&mut repository.push(&[]));
    assert_says(&output, &["Check that every cluster is there once"]);
    let together = dir.path().join("together");
    let merge = "mkdir \"$2\"; for one in \"$1\"/*; do cp -r \"$one/.\" \"$2\"; done";
    let shared = repository.artifacts();
    let dirs = [shared.to_str().unwrap(), together.to_str().unwrap()];
    tool("sh", &["-euc", merge, "sh", dirs[0], dirs[1]]);
    fleet("check together");
    assert_eq!(sums(&together), sums(&dir.path().join("alone")));
}
