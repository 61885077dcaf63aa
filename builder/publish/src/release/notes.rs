//! `RELEASE.md`: release notes for reading without a browser.

use super::about::{Instructions, ReleaseDraft};
use imgbuild_attest::FileRecord;
use imgbuild_base::{ByteSize, date};
use std::fmt::Write as _;

pub(super) fn render(about: &ReleaseDraft<'_>) -> String {
    let image = &about.recipe.image;
    let mut text = format!(
        "# {}\n\nDisk images of {}, made by imgbuild {} from `{}` and \
         `{}`; inputs as of {}.\n\n\
         - machines: {}, {}\n- {}Debian {}\n- nodes: {}\n\n",
        about.name,
        about.describe_cluster(),
        env!("CARGO_PKG_VERSION"),
        about.recipe_file,
        about.lock_file,
        date(about.epoch),
        about.describe_machines(),
        about.describe_archs(),
        about.etcd_prefix(),
        image.suite.as_str(),
        about.node_names().join(", "),
    );
    text.push_str("## Files\n\n| file | what it is | size |\n|---|---|---|\n");
    for image in about.images {
        let nodes = image.nodes.join(", ");
        let what = if image.secret {
            format!("image of {nodes}, **with its private keys**")
        } else {
            format!("image for {nodes}, without keys")
        };
        write_file_row(&mut text, &image.file, &what);
        for template in image.templates.values() {
            let what = format!("template for {nodes}, without keys");
            write_file_row(&mut text, template, &what);
        }
    }
    for layer in about.layers {
        write_file_row(&mut text, layer, "layer, as it is in the images");
    }
    text.push_str(
        "\n`index.html` shows all this in a browser. `manifest.json` lists the parts of every \
         image, `sbom-*.cdx.json` its software (CycloneDX), and `provenance.intoto.jsonl` what it \
         was built from (SLSA). Each image has a block map next to it.\n",
    );
    if about.images.iter().any(|image| image.secret) {
        text.push_str(
            "\n**Files with SECRET in their names hold private keys. Do not publish them.**\n",
        );
    }
    text.push_str("\n## Check\n\n");
    text.push_str(&match about.key {
        Some(key) => format!(
            "Signed with minisign, key {}. Get the key from a source that you trust, not from this release.\n",
            key.id()
        ),
        None => "**This release is not signed**: its checksums detect damage, but not tampering.\n".to_owned(),
    });
    write_instructions(&mut text, &about.verify_instructions());
    text.push_str(
        "\n## Use\n\nAn image without keys does not boot yet. These commands add a node's keys. Run them \
         next to the cluster's own recipe, lock and secret. RELEASE is the path or URL of this release.\n",
    );
    write_instructions(&mut text, &about.install_instructions());
    text.push_str(
        "\n## Licences and sources\n\nThe licences are in the images, below `/usr/share/doc`. Many packages are \
         under the GPL or LGPL. Debian's snapshot archive keeps the source of each Debian package, under the \
         name and version in `sbom-*.cdx.json`: `debsnap NAME VERSION` downloads it, given the source package's \
         name. For other packages, ask the publisher of this release.\n",
    );
    text
}

fn write_file_row(text: &mut String, file: &FileRecord, what: &str) {
    let size = ByteSize::bytes(file.size);
    let _ = writeln!(text, "| `{}` | {what} | {size} |", file.path);
}

fn write_instructions(text: &mut String, ways: &[Instructions]) {
    for way in ways {
        let _ = write!(text, "\n{}:\n\n```sh\n", way.to);
        for command in &way.commands {
            let _ = writeln!(text, "{command}");
        }
        text.push_str("```\n");
    }
}
