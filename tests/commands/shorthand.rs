//! Short command lines and short output. The unit tests of `cli::shorthand` cover each command.

use crate::support::fixtures::inputs::assert_says;
use crate::support::fixtures::small_cluster::Small;
use crate::support::{must, must_fail};

#[test]
fn only_recipe_is_implied_and_an_unchanged_build_is_brief() {
    let home = Small::new();
    let build = || must(&mut home.imgbuild(&["build", "etcd-0", "--format", "overlay"]));
    assert_says(&build(), &["written", " status home --watch"]);
    let again = build();
    assert!(again.lines().count() <= 3, "{again}");
    assert_says(
        &again,
        &["1 file in images/home unchanged", "certificates expire"],
    );

    let error = must_fail(&mut home.imgbuild(&["restore", "--from-survivor"]), 2);
    assert_says(&error, &["this erases data, so name the recipe: home"]);
    fs_err::copy(home.join("home.toml"), home.join("work.toml")).unwrap();
    let error = must_fail(&mut home.imgbuild(&["build"]), 2);
    assert_says(
        &error,
        &["name one of the recipes in this directory: home, work"],
    );
}

#[test]
fn flash_suggests_the_option_for_an_image() {
    let home = Small::new();
    let error = must_fail(&mut home.imgbuild(&["flash", "home.img", "card"]), 3);
    assert_says(&error, &["--image home.img"]);
}

#[test]
fn node_without_its_recipe_is_recognised() {
    let home = Small::new();
    let error = must_fail(&mut home.imgbuild(&["member", "replace", "etcd-0"]), 2);
    assert_says(&error, &["<NAME>", "name the recipe: home"]);
    let error = must_fail(&mut home.imgbuild(&["flash", "etcd-0", "card"]), 3);
    assert_says(&error, &["etcd-0 is a node", "name the recipe first: home"]);
}
