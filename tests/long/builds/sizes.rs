//! Checks that the build fails unless the image has enough free space for its node to boot.

use crate::support::fixtures::inputs::assert_says;
use crate::support::fixtures::old_lock::pin_default;
use crate::support::{any_image, boot_range, build, imgbuild, must_fail, run, scratch, variant};
use std::path::{Path, PathBuf};

/// Writes a variant of `vm-1node` with `keys` replacing the size in `[image]`, and `tables`
/// appended.
fn recipe(dir: &Path, keys: &str, tables: &str) -> PathBuf {
    variant(dir, "vm-1node", "sized", |text| {
        let text = text
            .lines()
            .filter(|line| !line.starts_with("size ="))
            .collect::<Vec<_>>()
            .join("\n");
        text.replace("[image]\n", &format!("[image]\n{keys}\n")) + "\n" + tables
    })
}

/// Builds the image, and returns its size and the end offset of its boot partition, in MiB.
fn built(dir: &Path, keys: &str, tables: &str) -> (u64, u64) {
    let out = build(
        recipe(dir, keys, tables).to_str().unwrap(),
        &dir.join("out"),
    );
    let image = any_image(&out);
    let size = fs_err::metadata(&image).unwrap().len();
    (size >> 20, boot_range(&image).end >> 20)
}

#[test]
fn default_size_grows_with_the_boot_partition() {
    let dir = scratch();
    assert_eq!(built(dir.path(), "boot_reserve = \"100M\"", "").0, 1024);
    let (size, boot) = built(dir.path(), "boot_reserve = \"500M\"", "");
    assert!((1024 - 680..1024 - 144).contains(&boot), "{boot}");
    assert_eq!(size, 1280);
}

#[test]
fn small_default_size_gets_a_warning() {
    let dir = scratch();
    let build_older = |keys: &str| {
        let (recipe, out) = (recipe(dir.path(), keys, ""), dir.path().join("out"));
        pin_default(&recipe.with_extension("lock"), "image.size", "384M");
        let output = run(imgbuild().arg("build").arg(recipe).arg("--out").arg(&out));
        let printed = String::from_utf8_lossy(&output.stderr);
        assert_says(&printed, &["etcd may run out of space"]);
        let image = any_image(&out);
        let size = fs_err::metadata(&image).unwrap().len();
        (size >> 20, boot_range(&image).end >> 20)
    };
    assert_eq!(build_older("boot_reserve = \"100M\"").0, 384);
    let (size, boot) = build_older("boot_reserve = \"290M\"");
    assert!((384 - 144..384).contains(&boot), "{boot}");
    assert_eq!(size, 640);
}

#[test]
fn rejects_size_without_space_for_var_and_reports_the_minimum() {
    let dir = scratch();
    let mut noise = vec![0; 48 << 20];
    let mut random = fs_err::File::open("/dev/urandom").unwrap();
    std::io::Read::read_exact(&mut random, &mut noise).unwrap();
    fs_err::write(dir.path().join("noise"), noise).unwrap();
    let file = "[[file]]\npath = \"/opt/noise\"\nsource = \"noise\"\n";

    let (least, _) = built(dir.path(), "size = \"fit\"", file);
    let least = least + 144;
    let mut refused = imgbuild();
    refused.arg("build").arg(recipe(
        dir.path(),
        &format!("size = \"{}M\"", least - 1),
        file,
    ));
    let error = must_fail(refused.arg("--out").arg(dir.path().join("out")), 3);
    assert_says(
        &error,
        &[&format!("needs at least {least} MiB"), "remove `size`"],
    );
    assert_eq!(
        built(dir.path(), &format!("size = \"{least}M\""), file).0,
        least
    );

    // With /var on a different disk, the image needs no space for it.
    let elsewhere = format!("{file}[kernel]\nargs = [\"imgbuild.state=other-disk\"]\n");
    let keys = format!("size = \"{}M\"", least - 143);
    assert_eq!(built(dir.path(), &keys, &elsewhere).0, least - 143);
}

#[test]
fn motd_adds_no_kernel_modules() {
    let dir = scratch();
    let motd = "[[file]]\npath = '/etc/motd'\ncontent = 'Hello'\n";
    let plain = built(dir.path(), "", "");
    assert_eq!(built(dir.path(), "", motd), plain);
}
