//! `[[program]]`.

use crate::common::GOOD;
use imgbuild_recipe::resolved::{ArtifactSource, GoProgram};
use imgbuild_recipe::{LockInputs, Recipe, load, public_recipe};

fn with(section: &str) -> String {
    format!("{GOOD}\n[[program]]\n{section}\n")
}

fn recipe(section: &str) -> Recipe {
    load(&with(section), "home.toml").unwrap()
}

fn program(recipe: &Recipe) -> &GoProgram {
    match &recipe.artifacts()[0].source {
        ArtifactSource::Program(program) => program,
        other => panic!("{other:?}"),
    }
}

#[test]
fn binaries_are_named_as_by_go_install() {
    for (section, name, binaries) in [
        ("go = 'example.org/App/v2@v2.0.0'", "app", "App"),
        ("go = './app'\nname = 'server'", "server", "server"),
        ("go = '..'\ncommands = ['./cmd/b/', 'a/v3']", "a", "a b"),
    ] {
        let recipe = recipe(section);
        let found: Vec<_> = program(&recipe).commands.keys().cloned().collect();
        assert_eq!(recipe.artifacts()[0].name.as_str(), name);
        assert_eq!(found.join(" "), binaries);
    }
}

#[test]
fn lock_depends_only_on_settings_that_select_modules() {
    let inputs = |go: &str, rest: &str| LockInputs::of(&recipe(&format!("go = '{go}'\n{rest}")));
    for (rest, affects_published, affects_local) in [
        ("set = { 'main.version' = '1' }", false, false),
        ("bin_dir = '/opt/bin'", false, false),
        ("tags = ['a']", true, false),
        ("commands = ['a']", true, false),
        ("toolchain = '1.27.1'", true, true),
    ] {
        let is_affected = |go: &str| inputs(go, rest) != inputs(go, "");
        assert_eq!(
            is_affected("example.org/app@v1.0.0"),
            affects_published,
            "{rest}"
        );
        assert_eq!(is_affected("./app"), affects_local, "{rest}");
    }
}

#[test]
fn release_keeps_all_settings() {
    let section = "go = 'example.org/app@v1.0.0'\nname = 'x'\ncommands = ['.', 'b']\ntags = ['a']\n\
                   set = { 'a.b/c.D' = 'x y' }\nreplace = { 'a.b/*' = 'v0.1.0' }\n\
                   toolchain = '1.27.1'\nbin_dir = '/opt/bin'";
    let full = recipe(section);
    let public = public_recipe(&with(section), &full).unwrap();
    assert_eq!(
        load(&public, "home.toml").unwrap().artifacts(),
        full.artifacts()
    );
}

#[test]
fn directory_is_relative_to_the_included_file() {
    let dir = tempfile::tempdir().unwrap();
    let part = dir.path().join("parts.d/part.toml");
    fs_err::create_dir(part.parent().unwrap()).unwrap();
    fs_err::write(
        dir.path().join("home.toml"),
        format!("include = ['parts.d/part.toml']\n{GOOD}"),
    )
    .unwrap();
    for (written, expected) in [("app", "parts.d/app"), ("a.org/b@v1.0.0", "a.org/b@v1.0.0")] {
        fs_err::write(&part, format!("[[program]]\ngo = '{written}'\n")).unwrap();
        let source =
            imgbuild_recipe::find(dir.path().join("home.toml").to_str().unwrap(), dir.path())
                .unwrap();
        assert_eq!(
            program(&source.load().unwrap().recipe).go.to_string(),
            expected
        );
    }
}

#[test]
fn errors_are_underlined() {
    for (section, underlined, help) in [
        (
            "go = 'example.org/app'",
            "'example.org/app'",
            "example.org/app@latest",
        ),
        (
            "go = 'https://example.org/app@1.2.0'",
            "'https://example.org/app@1.2.0'",
            "\"example.org/app@v1.2.0\"",
        ),
        ("go = '.'", "'.'", "name ="),
        ("go = 'app'\ncommands = []", "[]", "main packages"),
        (
            "go = 'app'\ncommands = ['a/x', 'b/x']",
            "'b/x'",
            "remove one",
        ),
        (
            "go = 'app'\nreplace = { a = 'v1.0.0' }",
            "{ a = 'v1.0.0' }",
            "go.mod",
        ),
        (
            "go = 'app'\nset = { version = '1' }",
            "version",
            "main.version",
        ),
        ("go = 'app'\nbin_dir = '/bin'", "'/bin'", "/usr/bin"),
    ] {
        let text = with(section);
        let errors = load(&text, "home.toml").unwrap_err();
        let mistake = &errors.mistakes()[0];
        assert_eq!(&text[mistake.span.clone()], underlined, "{mistake:?}");
        assert!(mistake.help.as_ref().unwrap().contains(help), "{mistake:?}");
    }
}
