//! `[[container_image]]`, with Debian's docker-registry as the server and skopeo as the judge.

use crate::downloads::{Workshop, printed, unwrapped};
use crate::support::fixtures::inputs::assert_says;
use crate::support::servers::http::{Route, Server};
use crate::support::{imgbuild, must, must_fail, scratch};
use serde_json::Value;
use std::io::{BufRead as _, BufReader};
use std::path::Path;
use std::process::{Child, Command, Stdio};

/// `user:hunter2` for htpasswd, and in Base64.
const HTPASSWD: &str = "user:$2b$04$x/2n/7oQ0KWXo1wHjnDQjOJmwz/lKo4UwY/WnlrTJmoqtqpVHnAh2";
const AUTH: &str = "dXNlcjpodW50ZXIy";

/// Defines `image TEXT ARCH...`, which writes the OCI layout `oci:layout:web` with one image for each
/// architecture, whose only file contains the text and the architecture.
const IMAGE_SCRIPT: &str = r#"
blob() {
    digest=$(sha256sum <"$2" | cut -c1-64)
    cp "$2" "layout/blobs/sha256/$digest"
    printf '"mediaType":"application/vnd.oci.image.%s","digest":"sha256:%s","size":%s' \
        "$1" "$digest" "$(wc -c <"$2")"
}
image() {
    text=$1 entries=
    shift
    rm -rf layout; mkdir -p layout/blobs/sha256
    for arch; do
        echo "$text $arch" >greeting; tar cf layer.tar greeting; gzip -nkf layer.tar
        printf '{"os":"linux","architecture":"%s","rootfs":{"type":"layers","diff_ids":["sha256:%s"]}}' \
            "$arch" "$(sha256sum <layer.tar | cut -c1-64)" >config
        printf '{"schemaVersion":2,"config":{%s},"layers":[{%s}]}' \
            "$(blob config.v1+json config)" "$(blob layer.v1.tar+gzip layer.tar.gz)" >manifest
        entries="$entries,{$(blob manifest.v1+json manifest),\"platform\":{\"os\":\"linux\",\"architecture\":\"$arch\"}}"
    done
    printf '{"schemaVersion":2,"manifests":[%s]}' "${entries#,}" >index
    printf '{"schemaVersion":2,"manifests":[{%s,"annotations":{"org.opencontainers.image.ref.name":"web"}}]}' \
        "$(blob index.v1+json index)" >layout/index.json
    echo '{"imageLayoutVersion":"1.0.0"}' >layout/oci-layout
}
copy() { skopeo --insecure-policy copy --quiet --dest-tls-verify=false "$@"; }
"#;

struct Registry {
    process: Child,
    host: String,
}

impl Registry {
    /// Serves `dir/registry` on a free port. `auth` is YAML.
    fn start(dir: &Path, auth: &str) -> Self {
        let config = format!(
            "version: 0.1\nlog: {{accesslog: {{disabled: true}}}}\nhttp: {{addr: '127.0.0.1:0'}}\n\
             storage: {{filesystem: {{rootdirectory: registry}}}}\n{auth}\n"
        );
        fs_err::write(dir.join("registry.yml"), config).unwrap();
        let mut serve = Command::new("docker-registry");
        serve.args(["serve", "registry.yml"]).current_dir(dir);
        let mut process = serve.stderr(Stdio::piped()).spawn().unwrap();
        let mut log = BufReader::new(process.stderr.take().unwrap())
            .lines()
            .map_while(Result::ok);
        let host = log.find_map(|line| {
            let (_, rest) = line.split_once("listening on ")?;
            Some(rest.split('"').next()?.to_owned())
        });
        std::thread::spawn(move || log.count());
        let host = host.expect("docker-registry did not start");
        Self { process, host }
    }
}

impl Drop for Registry {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

fn section(name: &str, more: &str) -> String {
    format!("[[container_image]]\nname = \"{name}\"\n{more}\n")
}

/// Builds the recipe, and returns the image's file as skopeo reads it from the node's archive, in
/// both of the archive's formats.
fn greeting(shop: &Workshop, name: &str) -> String {
    shop.build();
    let root = shop.layer("12-web");
    let read = shop.sh(&format!(
        "{IMAGE_SCRIPT}
        read -r name config manifest <$(echo {root}/usr/lib/imgbuild/images/*.id)
        test $name = {name}
        for source in oci-archive:$(echo {root}/usr/lib/imgbuild/images/*.tar):$name \
            docker-archive:$(echo {root}/usr/lib/imgbuild/images/*.tar):$name; do
            rm -rf read; copy $source dir:read
            test -f read/$config
            for blob in read/*; do tar xOf $blob greeting 2>/dev/null || true; done
        done",
        root = root.display()
    ));
    let lines: Vec<&str> = read.lines().collect();
    assert!(lines.len() == 2 && lines[0] == lines[1], "{read}");
    lines[0].to_owned()
}

#[test]
fn registry_image_stays_pinned_until_it_is_updated() {
    let dir = scratch();
    let shop = Workshop::new(dir.path());
    // This mode challenges as Docker Hub does, and accepts any token.
    let tokens = Server::routed(|_| Route::Reply {
        status: 200,
        headers: Vec::new(),
        body: br#"{"token":"anything"}"#.to_vec(),
    });
    let auth = format!(
        "auth: {{silly: {{realm: '{}', service: test}}}}",
        tokens.url("token")
    );
    let registry = Registry::start(dir.path(), &auth);
    let name = format!("{}/team/web:1", registry.host);
    // The store is shared, so the content must be new for anything to be fetched.
    let push = |text: &str, options: &str| {
        let text = format!("{text}-{}", registry.host);
        shop.sh(&format!(
            "{IMAGE_SCRIPT} image {text} arm64 amd64; copy --all {options} oci:layout:web docker://{name}"
        ));
        format!("{text} amd64")
    };
    let first = push("first", "");
    shop.write(&section(&name, ""));
    assert_says(&printed(&mut shop.lock()), &[&format!("pinned {name}")]);

    shop.sh("mv registry/docker/registry/v2/repositories deleted");
    let error = must_fail(shop.imgbuild("build").args(["--out", "images"]), 5);
    assert_says(&error, &["imgbuild lock", "--update web"]);
    shop.sh("mv deleted registry/docker/registry/v2/repositories");

    let second = push("second", "--format v2s2");
    must(&mut shop.lock());
    assert_eq!(greeting(&shop, &name), first);
    must(shop.lock().args(["--update", "web"]));
    assert_eq!(greeting(&shop, &name), second);

    let lock = fs_err::read(shop.recipe.with_extension("lock")).unwrap();
    shop.write(&section(&name.replace("web:1", "web:2"), ""));
    let error = unwrapped(&must_fail(&mut shop.lock(), 5));
    assert_says(&error, &["`container_image.name`", "404"]);
    assert_eq!(
        fs_err::read(shop.recipe.with_extension("lock")).unwrap(),
        lock
    );

    drop(registry);
    shop.write(&section(&name, ""));
    let release = shop.release("release");
    let sbom = shop.sh(&format!("cat {}/*.cdx.json", release.display()));
    let sbom: Value = serde_json::from_str(&sbom).unwrap();
    let components = sbom["components"].as_array().unwrap();
    let image = components
        .iter()
        .find(|one| one["type"] == "container")
        .unwrap();
    assert!(
        image["purl"]
            .as_str()
            .unwrap()
            .starts_with("pkg:oci/web@sha256%3A")
    );
}

#[test]
fn private_image_needs_a_login_and_the_right_architecture() {
    let dir = scratch();
    let shop = Workshop::new(dir.path());
    fs_err::write(dir.path().join("htpasswd"), HTPASSWD).unwrap();
    let registry = Registry::start(
        dir.path(),
        "auth: {htpasswd: {realm: test, path: htpasswd}}",
    );
    let host = &registry.host;
    shop.sh(&format!(
        "{IMAGE_SCRIPT} image private arm64 s390x
        copy --all --dest-creds user:hunter2 oci:layout:web docker://{host}/web:1"
    ));
    shop.write(&section(&format!("{host}/web:1"), ""));
    let error = unwrapped(&must_fail(&mut shop.lock(), 5));
    assert_says(&error, &["401", &format!("podman login {host}")]);

    let auth = dir.path().join("auth.json");
    fs_err::write(
        &auth,
        format!(r#"{{"auths":{{"{host}":{{"auth":"{AUTH}"}}}}}}"#),
    )
    .unwrap();
    let error = unwrapped(&must_fail(shop.lock().env("REGISTRY_AUTH_FILE", auth), 3));
    assert_says(
        &error,
        &["not available for amd64, only for linux/arm64, linux/s390x"],
    );
}

#[test]
fn archives_of_both_formats_are_pinned_and_checked() {
    let dir = scratch();
    let shop = Workshop::new(dir.path());
    let name = "localhost/web:1";
    shop.write(&section(name, "source = \"web.tar\""));
    let error = unwrapped(&must_fail(&mut shop.lock(), 3));
    assert_says(&error, &["`container_image.source`", "podman save"]);

    let save = |format: &str, arch: &str| {
        shop.sh(&format!(
            "{IMAGE_SCRIPT} image {format} {arch}; rm -f web.tar
            copy --override-arch {arch} oci:layout:web {format}:web.tar:other/name:2"
        ));
    };
    for format in ["oci-archive", "docker-archive"] {
        save(format, "amd64");
        assert_says(
            &printed(&mut shop.lock()),
            &["nothing would import its container images"],
        );
        assert_eq!(greeting(&shop, name), format!("{format} amd64"));
    }

    save("docker-archive", "arm64");
    let mut build = imgbuild();
    build.current_dir(dir.path()).arg("build").arg(&shop.recipe);
    assert_says(
        &must_fail(&mut build, 4),
        &["web.tar has changed", "imgbuild lock"],
    );
    let error = unwrapped(&must_fail(&mut shop.lock(), 3));
    assert_says(&error, &["not available for amd64, only for linux/arm64"]);

    shop.sh(&format!(
        "{IMAGE_SCRIPT} image damaged amd64
        echo x >>layout/blobs/sha256/$(sha256sum <layer.tar.gz | cut -c1-64); tar cf web.tar -C layout ."
    ));
    let error = unwrapped(&must_fail(&mut shop.lock(), 3));
    assert_says(&error, &["does not match its digest"]);
}
