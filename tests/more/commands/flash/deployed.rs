//! Inspects the card of a node that was deployed to, so that none of the original image's layers
//! remain.

use super::{built, json};
use crate::support::fixtures::inputs::{assert_says, sha256};
use crate::support::{boot_offset, extract_boot, imgbuild, must, must_fail, scratch};
use std::path::Path;
use std::process::Command;

/// Runs an mtools command on a card's boot partition.
fn on_card(card: &Path, command: &str, arguments: &[&str]) {
    let drive = format!("{}@@{}", card.display(), boot_offset(card));
    must(Command::new(command).args(["-i", &drive]).args(arguments));
}

#[test]
fn inspect_reports_the_deployed_generation() {
    let dir = scratch();
    let card = dir.path().join("card.img");
    must(
        Command::new("cp")
            .args(["--sparse=always"])
            .args([&built().image(), &card]),
    );
    let boot = dir.path().join("boot");
    extract_boot(&card, &boot);

    // Recreate the state that the agent leaves after `put`, `list`, `take` and `keep`.
    on_card(&card, "mmd", &["::store", "::generations"]);
    on_card(&card, "mdel", &["::layers/*", "::loader/entries/0.conf"]);
    let mut layers: Vec<_> = fs_err::read_dir(boot.join("layers"))
        .unwrap()
        .map(|entry| entry.unwrap().path())
        .collect();
    layers.sort();
    let mut list = String::new();
    for layer in &layers {
        let digest = sha256(layer);
        let path = format!("store/{}.squashfs", &digest[..20]);
        on_card(
            &card,
            "mcopy",
            &[layer.to_str().unwrap(), &format!("::{path}")],
        );
        list.push_str(&format!("layer {digest} {path}\n"));
    }
    let file = dir.path().join("2");
    fs_err::write(&file, &list).unwrap();
    let end = sha256(&file);
    fs_err::write(&file, format!("{list}end {end}\n")).unwrap();
    let file = file.to_str().unwrap();
    on_card(&card, "mcopy", &[file, "::generations/2"]);
    for entry in ["2.conf", "3+1.conf"] {
        on_card(
            &card,
            "mcopy",
            &[file, &format!("::loader/entries/{entry}")],
        );
    }

    let found = json(imgbuild().arg("inspect").arg(&card), "inspect");
    let first = json(imgbuild().arg("inspect").arg(built().image()), "inspect");
    assert_eq!(
        (&found["generation"], &first["generation"]),
        (&2.into(), &0.into())
    );
    for same in ["node", "etcd", "debian", "arch", "board", "certificates"] {
        assert_eq!(found[same], first[same], "{same}");
    }
    let sums = |found: &serde_json::Value| -> Vec<serde_json::Value> {
        let layers = found["layers"].as_array().unwrap();
        layers.iter().map(|layer| layer["sha256"].clone()).collect()
    };
    assert_eq!(sums(&found), sums(&first));
    let text = must(imgbuild().arg("inspect").arg(&card));
    assert_says(&text, &["2, from `imgbuild deploy`"]);

    // A layer that doesn't match the list is reported.
    let name = format!("::store/{}.squashfs", &sha256(&layers[1])[..20]);
    on_card(&card, "mcopy", &["-o", layers[0].to_str().unwrap(), &name]);
    let output = must_fail(imgbuild().arg("inspect").arg(&card), 6);
    assert_says(&output, &["is damaged"]);

    // So are a corrupt list and a missing layer, since the node would not boot from such a card.
    on_card(&card, "mdel", &[&name]);
    let output = must_fail(imgbuild().arg("inspect").arg(&card), 6);
    assert_says(
        &output,
        &[
            "generation 2",
            "lacks store/",
            "will not boot",
            "--keep-state",
        ],
    );
    fs_err::write(file, format!("{list}end {}\n", "0".repeat(64))).unwrap();
    on_card(&card, "mcopy", &["-o", file, "::generations/2"]);
    let output = must_fail(imgbuild().arg("inspect").arg(&card), 6);
    assert_says(
        &output,
        &["the file list of generation 2", "damaged", "will not boot"],
    );
}
