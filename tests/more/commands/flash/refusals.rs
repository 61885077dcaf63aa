//! Images and targets that `flash` rejects.

use super::*;

#[test]
fn rejects_unsuitable_targets() {
    let dir = scratch();
    let small = dir.path().join("small");
    fs_err::File::create(&small)
        .unwrap()
        .set_len(20 * MIB)
        .unwrap();
    let output = must_fail(&mut built().flash(&small), 10);
    assert_says(&output, &["20 MiB", "the image needs"]);
    assert!(is_zero(&small, 0, 20 * MIB));

    let output = must_fail(&mut built().flash(&dir.path().join("none")), 10);
    assert_says(&output, &["does not exist", "none", "truncate --size="]);
    let output = must_fail(&mut built().flash(Path::new("/dev/none")), 10);
    assert_says(&output, &["/dev/none does not exist"]);
    assert!(!output.contains("truncate"), "{output}");
    let output = must_fail(&mut built().flash(dir.path()), 10);
    assert_says(&output, &["neither a block device nor a file"]);

    // The card is locked by another flash.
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
    let output = must_fail(&mut built().flash(&card), 10);
    assert_says(&output, &["another flash is writing to it"]);
    kill_tree(&mut other);

    // There is no terminal to prompt on.
    let mut command = imgbuild();
    command.arg("flash").arg(&built().recipe).arg("etcd-0");
    let output = must_fail(command.arg(&card).stdin(Stdio::null()), 10);
    assert_says(&output, &["cannot ask for permission", "--yes"]);
    let mut command = imgbuild();
    command.arg("flash").arg(&built().recipe).arg("etcd-0");
    let output = must_fail(command.stdin(Stdio::null()), 10);
    assert_says(&output, &["no device was given"]);
    let mut command = imgbuild();
    command.arg("flash").arg(&built().recipe).arg("--all");
    let output = must_fail(command.arg("/dev/sdx").stdin(Stdio::null()), 10);
    assert_says(
        &output,
        &["--all", "needs a terminal", " NODE DEVICE --yes"],
    );
    must_fail(imgbuild().args(["flash", "vm-3node"]), 2);
    assert!(!is_zero(&card, 0, MIB));
}

/// Other build outputs and converted images are identified before the card is touched.
#[test]
fn identifies_files_that_are_not_raw_images() {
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
        (at("a.squashfs"), ["a layer", "pass a whole image"]),
        (at("pipe"), ["a pipe", "write it to a file first"]),
        (
            "/dev/zero".to_owned(),
            ["character device", "pass an image file"],
        ),
    ] {
        let mut flash = imgbuild();
        flash.args(["flash", "--yes", "--image", &file]).arg(&card);
        assert_says(&must_fail(&mut flash, 6), &[&file, says[0], says[1]]);
        // `inspect` reads qcow2, and finds this one empty.
        let says = if says[0] == "qcow2" {
            ["does not contain", "no MBR"]
        } else {
            says
        };
        let output = must_fail(imgbuild().args(["inspect", &file]), 6);
        assert_says(&output, &[&file, says[0], says[1]]);
    }
    // Files without partitions and truncated images are rejected too.
    tool(
        "sh",
        &["-c", "head -c 30M \"$0\" >\"$1\"", image, &at("cut.img")],
    );
    for file in [at("cut.img"), "/etc/passwd".to_owned()] {
        let mut flash = imgbuild();
        flash.args(["flash", "--yes", "--image", &file]).arg(&card);
        let output = must_fail(&mut flash, 6);
        assert_says(&output, &[&file, "is not a disk image", "truncated"]);
    }
    let mut flash = imgbuild();
    let output = must_fail(flash.args(["flash", "--yes", "--image", image, image]), 10);
    assert_says(&output, &["is the image itself"]);
    // For a directory, `inspect` suggests an image inside it (see `hints`).
    let mut flash = imgbuild();
    flash.args(["flash", "--yes", "--image"]).arg(dir.path());
    let output = must_fail(flash.arg(&card), 6);
    assert_says(&output, &["a directory", "NODE.img"]);
    assert!(!is_zero(&card, 0, MIB));
}

/// Nothing is fetched or compiled if the card is missing.
#[test]
fn reports_a_missing_card_before_building() {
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
    let output = must_fail(&mut flash(), 10);
    let (_, line) = output.split_once("create it first: ").unwrap();
    must(Command::new("sh").args(["-c", line.lines().next().unwrap()]));
    // Once the card exists, the build starts and fails because its inputs are unavailable.
    must_fail(&mut flash(), 5);
}

/// A decompression bomb is only unpacked up to the size of the card.
#[test]
fn rejects_a_decompression_bomb_early() {
    let dir = scratch();
    let card = card(dir.path(), 20);
    let bomb = dir.path().join("bomb.zst");
    // zstd frames can be concatenated, so repeat a 1 GiB frame 512 times.
    let make = "head -c 1G /dev/zero | zstd -q >one; for i in $(seq 512); do cat one; done >\"$0\"";
    let mut shell = Command::new("sh");
    must(shell.current_dir(dir.path()).args(["-c", make]).arg(&bomb));
    let began = Instant::now();
    let mut command = imgbuild();
    command.args(["flash", "--yes", "--image"]).arg(&bomb);
    let output = must_fail(command.arg(&card), 6);
    assert_says(&output, &["bomb.zst", "larger than 20 MiB"]);
    assert!(
        began.elapsed() < Duration::from_secs(20),
        "{:?}",
        began.elapsed()
    );
    assert!(!is_zero(&card, 0, MIB));
    // `inspect` decompresses to a file, but only up to a limit.
    let output = must_fail(imgbuild().arg("inspect").arg(&bomb), 6);
    assert_says(&output, &["bomb.zst", "larger than 32 GiB"]);
}

/// Neither firmware nor Linux would find the image's partitions on such a device.
#[test]
fn rejects_a_loop_device_with_large_sectors() {
    let dir = scratch();
    let card = card(dir.path(), 400);
    let device = Loop::of(&card, 4096);
    let path = Path::new(&device.0);
    let output = must_fail(built().flash(path).arg("--allow-fixed"), 10);
    assert_says(&output, &["it has 4096-byte sectors", "512"]);
    assert!(!is_zero(&card, 0, MIB));
}
