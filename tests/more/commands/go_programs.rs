//! `[[program]]`. All programs have the same module path, so that they share a workspace in the
//! store and the standard library is compiled only once.

use crate::downloads::{Workshop, printed, unwrapped};
use crate::support::fixtures::inputs::{assert_says, files_below};
use crate::support::servers::go_proxy::{Files, GoProxy, gosumdb};
use crate::support::servers::http::{Manner, Route, Server};
use crate::support::servers::internet::Response;
use crate::support::{imgbuild, must, must_fail, scratch, shared_store};
use imgbuild_base::Digest;
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::process::Command;
use zip::CompressionMethod;

const APP: &str = "example.org/app";

const PUBLISHED: &str = r#"
[[program]]
go = "example.org/app/cmd@v1.0.0"
name = "app"
commands = ["hello"]
tags = ["loud"]
replace = { "example.org/staging/*" = "v0.1.0" }
set = { "main.version" = "it's {go} 1.0" }
bin_dir = "/opt/app"
"#;

const LOCAL: &str = "[[program]]\ngo = \"./app\"\n";

/// A recipe next to a module proxy.
struct GoWorkshop {
    shop: Workshop,
    proxy: Server,
}

impl GoWorkshop {
    fn new(dir: &Path) -> Self {
        Self::with_modules(dir, modules())
    }

    fn with_modules(dir: &Path, modules: GoProxy) -> Self {
        let site = modules.site();
        let proxy = Server::routed(move |path| match site(path) {
            Response::Ok(body) => Route::Reply {
                status: 200,
                headers: Vec::new(),
                body,
            },
            Response::Redirect(_) | Response::NotFound => Route::page(404, &[]),
        });
        pin_default_go();
        let shop = Workshop::new(dir);
        Self { shop, proxy }
    }

    fn with_proxy(&self, mut command: Command) -> Command {
        command.env("GOPROXY", self.proxy.url(""));
        command.env("GOSUMDB", gosumdb());
        command
    }

    fn lock(&self) -> Command {
        self.with_proxy(self.shop.lock())
    }

    fn build(&self) -> Command {
        let mut build = self.with_proxy(self.shop.imgbuild("build"));
        build.args(["--out", "images"]);
        build
    }

    /// Runs a binary from the last build, and returns what it printed.
    fn output_of(&self, path: &str) -> String {
        printed(&mut Command::new(self.shop.layer("12-app.").join(path)))
    }

    /// Removes the bundle of the program's modules from the store.
    fn forget_modules(&self) {
        let lock = fs_err::read_to_string(self.shop.recipe.with_extension("lock")).unwrap();
        let lock: toml::Table = lock.parse().unwrap();
        let digest = lock["content"]["program"][0]["go"]["modules"]
            .as_str()
            .unwrap();
        fs_err::remove_file(crate::support::fixtures::inputs::object(
            &shared_store(),
            digest,
        ))
        .unwrap();
    }
}

/// The test's proxy serves no compiler, so the shared store must know the default one.
fn pin_default_go() {
    let dir = scratch();
    let shop = Workshop::new(dir.path());
    let app = shop.recipe.with_file_name("app");
    fs_err::create_dir(&app).unwrap();
    fs_err::write(app.join("go.mod"), "module app\ngo 1.27\n").unwrap();
    fs_err::write(app.join("main.go"), "package main\nfunc main() {}\n").unwrap();
    shop.write(LOCAL);
    must(&mut shop.lock());
}

fn modules() -> GoProxy {
    let mut proxy = GoProxy::default();
    let mut add = |path: &str, version: &str, go_mod: &str, sources: &[(&str, &str)]| {
        let go_mod = format!("module {path}\n\ngo 1.26\n\n{go_mod}");
        let all = sources.iter().copied().chain([("go.mod", go_mod.as_str())]);
        let files: Files = all
            .map(|(name, text)| (name.to_owned(), text.into()))
            .collect();
        proxy.add(path, version, &files, CompressionMethod::Deflated);
    };
    for (name, version, text) in [
        ("greeting", "v1.0.0", "hello"),
        ("greeting", "v1.1.0", "welcome"),
        ("staging/api", "v0.1.0", "staged"),
    ] {
        let package = name.rsplit('/').next().unwrap();
        let source = format!("package {package}\n\nconst Text = {text:?}\n");
        add(
            &format!("example.org/{name}"),
            version,
            "",
            &[("a.go", &source)],
        );
    }
    let go_mod = "require example.org/greeting v1.0.0\nrequire example.org/staging/api v0.0.0\n\
                  replace example.org/greeting => example.org/greeting v1.1.0\n\
                  replace example.org/staging/api => ./staging/api\n";
    let hello = r#"package main
import ("example.org/greeting"; "example.org/staging/api")
var version = "unset"
func main() { println(greeting.Text, api.Text, version, end) }
"#;
    let sources = [
        ("cmd/hello/main.go", hello),
        (
            "cmd/hello/loud.go",
            "//go:build loud\n\npackage main\nconst end = \"!\"\n",
        ),
        (
            "cmd/native/main.go",
            "package main\nimport \"C\"\nfunc main() {}\n",
        ),
    ];
    add(APP, "v1.0.0", go_mod, &sources);
    proxy
}

fn compiled_packages() -> BTreeSet<PathBuf> {
    let key = Digest::of(format!("{APP} amd64").as_bytes());
    let cache = shared_store().join(format!("work/go-build-{key}/build/cache"));
    files_below(&cache).into_iter().collect()
}

/// Asserts that `command` fails with an error that is underlined in the recipe.
#[track_caller]
fn assert_underlined(command: &mut Command, code: i32, expected: &[&str]) {
    let error = must_fail(command, code);
    eprintln!("{error}");
    assert_says(&unwrapped(&error), expected);
    assert_says(&error, &["updates.toml:"]);
}

/// The two parts run in turn, because they share the workspace.
#[test]
fn programs_are_pinned_compiled_and_released() {
    let dir = scratch();
    let go = GoWorkshop::new(dir.path());
    published_program(&go);
    local_program(&go, dir.path());
}

#[test]
fn pins_of_a_program_are_worked_out_only_for_a_new_version() {
    let dir = scratch();
    let (path, mut modules) = ("example.org/tool", modules());
    let go_mod = format!("module {path}\ngo 1.26\nrequire example.org/greeting v1.0.0\n");
    let main = "package main\nimport _ \"example.org/greeting\"\nfunc main() {}\n";
    for version in ["v1.0.0", "v1.1.0"] {
        let files = [("go.mod", go_mod.as_str()), ("main.go", main)];
        let files = files.map(|(name, text)| (name.to_owned(), text.into()));
        modules.add(path, version, &files.into(), CompressionMethod::Deflated);
    }
    let go = GoWorkshop::with_modules(dir.path(), modules);
    let publish = |version: &str| {
        let list = Manner::Other(format!("{version}\n").into_bytes());
        go.proxy.always(&format!("{path}/@v/list"), list);
    };
    // Returns the locked version, and whether its dependency was fetched.
    let relock = |sections: &str, options: &[&str]| {
        go.shop.write(sections);
        let before = go.proxy.asked().len();
        must(go.lock().args(options));
        let lock = fs_err::read_to_string(go.shop.recipe.with_extension("lock")).unwrap();
        let lock: toml::Table = lock.parse().unwrap();
        let version = lock["content"]["program"][0]["version"].as_str().unwrap();
        let asked = go.proxy.asked().split_off(before);
        let is_fetched = asked.iter().any(|path| path.contains("greeting"));
        (version.to_owned(), is_fetched)
    };
    let latest = format!("[[program]]\ngo = \"{path}@latest\"\n");
    let tagged = format!("{latest}tags = [\"loud\"]\n");

    publish("v1.0.0");
    assert_eq!(relock(&latest, &[]), ("v1.0.0".to_owned(), true));
    assert_eq!(relock(&latest, &["--all"]), ("v1.0.0".to_owned(), false));
    publish("v1.1.0");
    assert_eq!(relock(&tagged, &[]), ("v1.0.0".to_owned(), true));
    assert_eq!(relock(&tagged, &["--all"]), ("v1.1.0".to_owned(), true));

    // An exact version needs no request at all.
    let exact = latest.replace("latest", "v1.0.0");
    relock(&exact, &[]);
    let before = go.proxy.asked().len();
    relock(&exact, &["--all"]);
    let mut asked = go.proxy.asked().split_off(before);
    // Apart from the list of etcd's releases.
    asked.retain(|path| !path.contains("go.etcd.io"));
    assert_eq!(asked, [""; 0]);
}

/// Lets the download of one module fail, and checks that a second run requests no other again.
#[track_caller]
fn assert_keeps_modules(go: &GoWorkshop, command: fn(&GoWorkshop) -> Command) {
    let (broken, other) = (
        "example.org/greeting/@v/v1.1.0.zip",
        "example.org/app/@v/v1.0.0.zip",
    );
    let before = go.proxy.times(other);
    go.proxy
        .always(broken, Manner::Redirect("http://127.0.0.1:1/".to_owned()));
    let error = must_fail(&mut command(go), 5);
    assert_says(
        &error,
        &["go cannot download", "finished downloads are kept"],
    );
    go.proxy.behave();
    go.proxy
        .once(broken, [Manner::Other(b"half a zip".to_vec())]);
    must(&mut command(go));
    assert_eq!(go.proxy.times(other), before + 1);
}

fn published_program(go: &GoWorkshop) {
    for (old, new, code, expected) in [
        ("@v1.0.0", "@v1.0.1", 5, ["`program.go`", "cannot find"]),
        (
            "replace =",
            "#",
            3,
            ["`program.replace`", "\"example.org/staging/api\" ="],
        ),
        (
            "staging/*",
            "stage/*",
            3,
            ["`program.replace`", "matches no module"],
        ),
        (
            "\"hello\"",
            "\"helo\"",
            3,
            ["`program.commands`", "did you mean \"hello\"?"],
        ),
        (
            "\"hello\"",
            "\"native\"",
            3,
            ["`program.go`", "cmd/native needs cgo"],
        ),
        (
            "tags =",
            "toolchain = \"1.25.0\"\n#",
            3,
            ["`program.toolchain`", "requires Go 1.26.0"],
        ),
    ] {
        go.shop.write(&PUBLISHED.replace(old, new));
        assert_underlined(&mut go.lock(), code, &expected);
    }

    go.shop.write(PUBLISHED);
    assert_keeps_modules(go, GoWorkshop::lock);
    // The shared store cannot have this binary, so the build needs the modules.
    let unique = go.shop.recipe.display().to_string();
    go.shop.write(&PUBLISHED.replace("it's {go} 1.0", &unique));
    go.forget_modules();
    assert_keeps_modules(go, GoWorkshop::build);
    go.shop.write(PUBLISHED);
    let requests = go.proxy.asked().len();
    must(go.build().arg("--offline"));
    assert_eq!(go.proxy.asked().len(), requests);
    assert_eq!(
        go.output_of("opt/app/hello"),
        "welcome staged it's {go} 1.0 !\n"
    );

    go.forget_modules();
    for (name, expected) in [
        ("main.Version", "did you mean \"main.version\"?"),
        (
            "example.org/app/cmd/hello.version",
            "did you mean \"main.version\"?",
        ),
        ("example.org/greeting.Text", "is a constant"),
    ] {
        go.shop.write(&PUBLISHED.replace("main.version", name));
        assert_underlined(&mut go.build(), 3, &["`program.set`", expected]);
    }
    go.shop.write(&PUBLISHED.replace("@v1.0.0", "@v1.0.1"));
    assert_says(&must_fail(&mut go.build(), 4), &["program.app"]);
}

fn local_program(go: &GoWorkshop, dir: &Path) {
    go.shop.write(LOCAL);
    assert_underlined(
        &mut go.lock(),
        3,
        &["`program.go`", "app is not a directory"],
    );
    go.shop
        .sh(r#"mkdir -p app lib && cd app && echo embedded >text
        printf 'module example.org/lib\ngo 1.26\n' >../lib/go.mod
        printf 'package lib\nconst Text = "local"\n' >../lib/lib.go
        printf 'module example.org/app\ngo 1.26\nrequire example.org/greeting v1.0.0\n' >go.mod
        printf 'require example.org/lib v0.0.0\nreplace example.org/lib => ../lib\n' >>go.mod"#);
    let write_main = |expression: &str| {
        let source = format!(
            "package main\nimport (_ \"embed\"; \"example.org/greeting\"; \"example.org/lib\")\n\
             //go:embed text\nvar text string\n// Confidential: {}\n\
             func main() {{ print(greeting.Text, lib.Text, {expression}, text) }}\n",
            // A new source for each run, since the store outlives the test.
            dir.display()
        );
        fs_err::write(dir.join("app/main.go"), source).unwrap();
    };
    write_main("1");
    assert_underlined(&mut go.lock(), 3, &["missing go.sum entry", "go mod tidy"]);
    let tidy = || {
        let mut tidy = go.with_proxy(Command::new("go"));
        tidy.env("GOPATH", dir.join("go"))
            .env("GOMODCACHE", dir.join("go/mod"));
        must(
            tidy.args(["mod", "tidy", "-modcacherw"])
                .current_dir(dir.join("app")),
        )
    };
    tidy();
    must(&mut go.lock());
    go.forget_modules();
    must(&mut go.build());
    assert_eq!(go.output_of("usr/local/bin/app"), "hellolocal1embedded\n");

    // An edit needs no new lock, and compiles only its package.
    let before = compiled_packages();
    write_main("2");
    must(go.build().arg("--offline"));
    assert_eq!(go.output_of("usr/local/bin/app"), "hellolocal2embedded\n");
    let after = compiled_packages();
    let (new, kept) = (after.difference(&before), after.intersection(&before));
    assert!(new.count() > 0 && kept.count() > 100);

    let release = go.shop.release("release");
    for file in files_below(&release) {
        let bytes = fs_err::read(&file).unwrap();
        if bytes.len() < 1 << 20 {
            assert!(
                !String::from_utf8_lossy(&bytes).contains("Confidential"),
                "{file:?}"
            );
        }
    }
    let layer = files_below(&go.shop.layer("12-app."));
    assert_eq!(layer.len(), 1, "{layer:?}");
    let sbom = fs_err::read_to_string(release.join("sbom-amd64.cdx.json")).unwrap();
    assert_says(&sbom, &["pkg:golang/example.org/greeting@v1.0.0"]);
    let mut verify = imgbuild();
    verify
        .arg("verify")
        .arg(&release)
        .args(["--rebuild", "--key"]);
    assert_says(&printed(verify.arg(dir.join("key.pub"))), &["not rebuilt"]);

    // These builds list the packages only after `go build`.
    go.shop
        .sh(r#"echo 'package main; import _ "no/such"' >app/more.go"#);
    assert_underlined(&mut go.build(), 3, &["cannot load the package no/such"]);
    go.shop
        .sh(r"echo 'package app' >app/more.go; sed -i '1i //go:build windows\n' app/main.go");
    assert_underlined(&mut go.build(), 3, &["is a library"]);
    go.shop.sh("rm app/more.go");

    write_main("missing");
    assert_underlined(
        &mut go.build(),
        3,
        &["app/main.go:6:", "undefined: missing"],
    );
    go.shop
        .sh(r#"printf 'package main\nimport "C"\nvar missing = 1\n' >app/c.go"#);
    assert_underlined(&mut go.build(), 3, &["example.org/app needs cgo"]);

    go.shop
        .sh("rm app/c.go && sed -i 's/greeting v1.0.0/greeting v1.1.0/' app/go.mod");
    tidy();
    assert_says(&must_fail(&mut go.build(), 4), &["go.sum", "imgbuild lock"]);

    go.shop
        .sh(r#"cp app/go.mod . && sed -i /lib/d go.mod && printf '//go:embed *.secret\n' >a.go"#);
    go.shop.write("[[program]]\ngo = \".\"\nname = \"app\"\n");
    assert_underlined(&mut go.lock(), 3, &["would embed", "updates.secret"]);

    go.shop.sh(r#"printf '//go:embed files\n' >a.go"#);
    assert_underlined(&mut go.lock(), 3, &["would embed", "s3.credentials"]);
}
