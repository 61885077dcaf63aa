//! Importing the recipe's container images, and removing those that they replace.

use super::harness::Scenario;
use crate::support::fixtures::inputs::assert_says;
use crate::support::nodes::sandbox::Sandbox;
use std::process::{Child, Stdio};

const IMPORT: &str = "/usr/lib/imgbuild/import-images";

/// An engine with one tag. An archive contains only the image's ID.
const DOCKER: &str = r#"set -e; cd /var/docker
case $1 in
    image) id=$(cat tag); echo "sha256:$id" ;;
    load) id=$(cat "$4"); echo layers >"images/$id"; echo "$id" >new; mv new tag ;;
    images) for id in $(ls images); do [ "$id" = "$(cat tag)" ] || echo "sha256:$id"; done ;;
    rmi) rm "images/$2" ;;
esac"#;

#[test]
fn replacing_an_image_in_docker() {
    let node = Sandbox::empty();
    node.stub("docker", DOCKER);
    node.write("/var/docker/images/users", "precious");
    let ship = |version: u32| {
        let id = format!("web:1 c{version} m{version}\n");
        node.write("/usr/lib/imgbuild/images/web.id", &id);
        node.write("/usr/lib/imgbuild/images/web.tar", &format!("c{version}"));
    };
    let command = format!("{IMPORT} docker");
    ship(1);
    node.sh(&command);
    ship(2);
    let later = "the next start removes the old image";
    Scenario::new(&node, "base/usr/lib/imgbuild/import-images", &command)
        .keeps("precious")
        .always(
            "a failure is reported",
            "[ $FAULT = cut ] || [ $STATUS = 0 ] || grep -q . /run/imgbuild/problems/* ||
                grep -q ^import-images /sweep/disturbed",
        )
        .result("cat /var/docker/tag; ls /var/docker/images /run/imgbuild/problems")
        .may_fail("docker image inspect", "the image is then imported")
        .may_fail("rm /var", "a record without an image has no effect")
        .optional("docker images", later)
        .optional("docker rmi", later)
        .sweep();
    assert_eq!(node.sh("ls /var/docker/images"), "c2\nusers\n");

    ship(3);
    node.sh(&format!("rm /usr/lib/imgbuild/images/web.tar; ! {command}"));
    assert_eq!(
        node.sh("cat /run/imgbuild/problems/*; ls /var/docker/images"),
        "cannot import the container image web:1 into docker\nc2\nusers\n"
    );
}

/// Writes the image `$name` with a file that contains `$text`, and prints its ID.
const SHIP: &str = r#"set -e; cd "$(mktemp -d)"; mkdir -p blobs/sha256 /usr/lib/imgbuild/images
sum() { sha256sum <$1 | cut -c -64; }
blob() {
    cp $1 blobs/sha256/$(sum $1)
    printf '"mediaType":"application/vnd.oci.image.%s","digest":"sha256:%s","size":%s' $1.$2 $(sum $1) $(wc -c <$1)
}
echo $text >file; tar cf layer file
printf '{"os":"linux","architecture":"amd64","rootfs":{"type":"layers","diff_ids":["sha256:%s"]}}' $(sum layer) >config
printf '{"schemaVersion":2,"config":{%s},"layers":[{%s}]}' $(blob config v1+json) $(blob layer v1.tar) >manifest
printf '{"schemaVersion":2,"manifests":[{%s,"annotations":{"io.containerd.image.name":"%s"}}]}' \
    $(blob manifest v1+json) $name >index.json
echo '{"imageLayoutVersion":"1.0.0"}' >oci-layout
tar cf /usr/lib/imgbuild/images/web.tar blobs index.json oci-layout
echo $name $(sum config) $(sum manifest) >/usr/lib/imgbuild/images/web.id
printf sha256:%s $(sum config)"#;

struct Daemon(Child);

impl Drop for Daemon {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

#[test]
fn containerd_pins_the_recipes_images_and_frees_replaced_ones() {
    let node = Sandbox::empty();
    let ctr = node.import_program("/usr/bin/ctr");
    node.stub("ctr", &format!("exec {ctr} \"$@\""));
    let containerd = node.import_program("/usr/bin/containerd");
    let mut start = node.script(&format!("exec {containerd} >/run/log 2>&1"));
    let _daemon = Daemon(start.stdin(Stdio::null()).spawn().unwrap());
    let wait_for = |condition: &str| {
        node.sh(&format!(
            "for _ in $(seq 120); do {condition} && exit; sleep 1; done; cat /run/log >&2; false"
        ));
    };
    wait_for("grep -q 'Start event monitor' /run/log");
    let list = "ctr -n k8s.io images list -q";
    let import = |name: &str, text: &str| {
        let id = node.sh(&format!("name={name} text={text}; {SHIP}"));
        let printed = node.sh(&format!("{IMPORT} containerd 2>&1"));
        assert!(!printed.contains("cannot"), "{printed}");
        // The CRI plugin labels a new tag after it has added the ID as a name. Before containerd
        // 1.7, that may overwrite other labels.
        wait_for(&format!(
            r#"{list} 'labels."io.cri-containerd.image"' | grep -q {name}"#
        ));
        assert_eq!(node.sh(&format!("{IMPORT} containerd 2>&1")), "");
        let filter = r#"'labels."io.cri-containerd.pinned"==pinned'"#;
        let pinned = node.sh(&format!("{list} {filter}"));
        assert_eq!(pinned, format!("{name}\n"));
        id
    };

    let first = import("localhost/web:1", "first");
    assert_says(&node.sh(list), &[&first]);
    import("localhost/web:1", "second");
    assert!(!node.sh(list).contains(&first));
    import("localhost/web:2", "third");
    assert_says(&node.sh(list), &["localhost/web:1"]);
    assert_eq!(node.sh("ls /run/imgbuild/problems"), "");
}
