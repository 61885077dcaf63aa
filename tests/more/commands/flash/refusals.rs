//! What is not written, or not written to.

use super::*;

#[test]
fn what_must_not_be_written_to_is_refused() {
    let dir = scratch();
    let small = dir.path().join("small");
    fs_err::File::create(&small)
        .unwrap()
        .set_len(20 * MIB)
        .unwrap();
    let said = must_fail(&mut built().flash(&small), 10);
    assert_says(&said, &["20 MiB", "the image needs"]);
    assert!(is_zero(&small, 0, 20 * MIB));

    let said = must_fail(&mut built().flash(&dir.path().join("none")), 10);
    assert_says(&said, &["there is no", "none", "truncate --size="]);
    let said = must_fail(&mut built().flash(Path::new("/dev/none")), 10);
    assert_says(&said, &["there is no /dev/none"]);
    assert!(!said.contains("truncate"), "{said}");
    let said = must_fail(&mut built().flash(dir.path()), 10);
    assert_says(&said, &["neither a block device nor a file"]);

    // Another flash has it.
    let card = card(dir.path(), 400);
    let text = card.to_str().unwrap();
    let mut other = Command::new("flock")
        .args([text, "sleep", "60"])
        .spawn()
        .unwrap();
    while run(Command::new("flock").args(["-n", text, "true"]))
        .status
        .success()
    {
        std::thread::sleep(Duration::from_millis(20));
    }
    let said = must_fail(&mut built().flash(&card), 10);
    assert_says(&said, &["another flash is writing to it"]);
    kill_tree(&mut other);

    // Nobody can be asked.
    let mut command = imgbuild();
    command.arg("flash").arg(&built().recipe).arg("etcd-0");
    let said = must_fail(command.arg(&card).stdin(Stdio::null()), 10);
    assert_says(&said, &["cannot ask for permission", "--yes"]);
    let mut command = imgbuild();
    command.arg("flash").arg(&built().recipe).arg("etcd-0");
    let said = must_fail(command.stdin(Stdio::null()), 10);
    assert_says(&said, &["no device was given"]);
    let mut command = imgbuild();
    command.arg("flash").arg(&built().recipe).arg("--all");
    let said = must_fail(command.arg("/dev/sdx").stdin(Stdio::null()), 10);
    assert_says(&said, &["--all", "needs a terminal", " NODE DEVICE --yes"]);
    must_fail(imgbuild().args(["flash", "vm-3node"]), 2);
    assert!(!is_zero(&card, 0, MIB));
}

/// What stands next to images, and what others make of them, is named before a card is touched.
#[test]
fn what_is_no_image_is_named() {
    let dir = scratch();
    let card = card(dir.path(), 20);
    let at = |name: &str| dir.path().join(name).to_str().unwrap().to_owned();
    let image = built().image();
    let image = image.to_str().unwrap();
    for (program, args) in [
        (
            "qemu-img",
            vec!["create", "-q", "-f", "qcow2", &at("a.qcow2"), "9M"],
        ),
        (
            "qemu-img",
            vec!["create", "-q", "-f", "vmdk", &at("a.vmdk"), "9M"],
        ),
        (
            "qemu-img",
            vec!["create", "-q", "-f", "vhdx", &at("a.vhdx"), "9M"],
        ),
        (
            "sh",
            vec![
                "-c",
                "head -c 99999 \"$0\" | gzip >\"$1\"",
                image,
                &at("a.gz"),
            ],
        ),
        ("tar", vec!["-cf", &at("a.ova"), "-C", "/etc", "passwd"]),
        (
            "mksquashfs",
            vec!["/etc/passwd", &at("a.squashfs"), "-quiet", "-no-progress"],
        ),
        ("mkfifo", vec![at("pipe").as_str()]),
    ] {
        tool(program, &args);
    }
    for (file, says) in [
        (format!("{image}.bmap"), ["block map", "without .bmap"]),
        (at("a.qcow2"), ["qcow2", "qemu-img convert"]),
        (at("a.vmdk"), ["VMDK", "qemu-img convert"]),
        (at("a.vhdx"), ["VHDX", "qemu-img convert"]),
        (at("a.gz"), ["packed with gzip", "unpack it first"]),
        (at("a.ova"), ["packed with tar", "unpack it first"]),
        (at("a.squashfs"), ["a layer", "give a whole image"]),
        (at("pipe"), ["a pipe", "write it to a file first"]),
        (
            "/dev/zero".to_owned(),
            ["endless device", "file of an image"],
        ),
    ] {
        let mut flash = imgbuild();
        flash.args(["flash", "--yes", "--image", &file]).arg(&card);
        for command in [&mut flash, imgbuild().args(["inspect", &file])] {
            let said = must_fail(command, 6);
            assert_says(&said, &[&file, says[0], says[1]]);
        }
    }
    // Whatever has no partitions is none either, nor is an image that was cut short.
    tool(
        "sh",
        &["-c", "head -c 30M \"$0\" >\"$1\"", image, &at("cut.img")],
    );
    for file in [at("cut.img"), "/etc/passwd".to_owned()] {
        let mut flash = imgbuild();
        flash.args(["flash", "--yes", "--image", &file]).arg(&card);
        let said = must_fail(&mut flash, 6);
        assert_says(&said, &[&file, "is not a disk image", "truncated"]);
    }
    let mut flash = imgbuild();
    let said = must_fail(flash.args(["flash", "--yes", "--image", image, image]), 10);
    assert_says(&said, &["is the image itself"]);
    // `inspect` names an image in the directory (hints::).
    let mut flash = imgbuild();
    flash.args(["flash", "--yes", "--image"]).arg(dir.path());
    let said = must_fail(flash.arg(&card), 6);
    assert_says(&said, &["a directory", "NODE.img"]);
    assert!(!is_zero(&card, 0, MIB));
}

/// Nothing is fetched or compiled for a card that is not there.
#[test]
fn a_card_that_is_missing_is_told_before_anything_is_built() {
    let dir = scratch();
    let recipe = recipe_copy(dir.path(), "vm-1node");
    let card = dir.path().join("a dir/card.img");
    let flash = || {
        let mut command = imgbuild();
        command.arg("flash").arg(&recipe).arg("etcd-0").arg(&card);
        command.args(["--yes", "--offline", "--store"]);
        command.arg(dir.path().join("store"));
        command
    };
    let said = must_fail(&mut flash(), 10);
    let (_, line) = said.split_once("create it first: ").unwrap();
    must(Command::new("sh").args(["-c", line.lines().next().unwrap()]));
    // With a card there is something to build, for which nothing is available.
    must_fail(&mut flash(), 5);
}

/// A small file that unpacks without end costs no more than the card has space for.
#[test]
fn what_unpacks_to_more_than_the_card_is_refused_early() {
    let dir = scratch();
    let card = card(dir.path(), 20);
    let bomb = dir.path().join("bomb.zst");
    // Frames can stand behind each other: 512 of 1 GiB each.
    let make = "head -c 1G /dev/zero | zstd -q >one; for i in $(seq 512); do cat one; done >\"$0\"";
    let mut shell = Command::new("sh");
    must(shell.current_dir(dir.path()).args(["-c", make]).arg(&bomb));
    let began = Instant::now();
    let mut command = imgbuild();
    command.args(["flash", "--yes", "--image"]).arg(&bomb);
    let said = must_fail(command.arg(&card), 6);
    assert_says(&said, &["bomb.zst", "larger than 20 MiB"]);
    assert!(
        began.elapsed() < Duration::from_secs(20),
        "{:?}",
        began.elapsed()
    );
    assert!(!is_zero(&card, 0, MIB));
    // To be looked at it is unpacked to a file, though not forever.
    let said = must_fail(imgbuild().arg("inspect").arg(&bomb), 6);
    assert_says(&said, &["bomb.zst", "larger than 32 GiB"]);
}

/// Neither firmware nor Linux would find the partitions of an image on it.
#[test]
fn a_loop_device_with_large_sectors_is_refused() {
    let dir = scratch();
    let card = card(dir.path(), 400);
    let device = Loop::of(&card, 4096);
    let path = Path::new(&device.0);
    let said = must_fail(built().flash(path).arg("--allow-fixed"), 10);
    assert_says(&said, &["it has 4096-byte sectors", "512"]);
    assert!(!is_zero(&card, 0, MIB));
}
