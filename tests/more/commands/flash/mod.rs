//! Tests for inspecting images and flashing cards safely. They use regular files, which take the
//! same code path as devices, and also loop devices where available.

mod cards;
mod deployed;
mod interrupted;
mod keep_state;
mod refusals;
mod state_from;

use crate::support::fixtures::inputs::{assert_says, recipe_copy};
use crate::support::fixtures::old_lock::use_small_disks;
use crate::support::tools::loop_device::Loop;
use crate::support::{
    boot_offset, boot_range, imgbuild, must, must_fail, run, scratch, shared_scratch, tool,
};
use std::io::Write as _;
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::OnceLock;
use std::time::{Duration, Instant};

const NODES: [&str; 3] = ["etcd-0", "etcd-1", "etcd-2"];

const MIB: u64 = 1 << 20;

/// A recipe with its secret, and its images, built once.
struct Built {
    recipe: PathBuf,
    out: PathBuf,
}

/// Copies `vm-3node` with a default size of 384 MiB, because the tests fill whole cards.
fn small_recipe(dir: &Path) -> PathBuf {
    let recipe = recipe_copy(dir, "vm-3node");
    use_small_disks(&recipe.with_extension("lock"), "384M");
    recipe
}

fn built() -> &'static Built {
    static BUILT: OnceLock<Built> = OnceLock::new();
    BUILT.get_or_init(|| {
        let dir = shared_scratch();
        let recipe = small_recipe(&dir.join("recipe"));
        let out = dir.join("out");
        must(imgbuild().arg("build").arg(&recipe).arg("--out").arg(&out));
        Built { recipe, out }
    })
}

impl Built {
    fn image(&self) -> PathBuf {
        self.out.join("etcd-0.img")
    }

    fn flash(&self, device: &Path) -> Command {
        let mut command = imgbuild();
        command.arg("flash").arg(&self.recipe).arg("etcd-0");
        command.arg(device).arg("--yes");
        command
    }
}

/// Creates a file of `mib` MiB without any zero bytes, to stand in for a used card.
fn card(dir: &Path, mib: u64) -> PathBuf {
    let path = dir.join("card");
    let mut file = fs_err::File::create(&path).unwrap();
    let piece = vec![0xEE; 1 << 20];
    (0..mib).for_each(|_| file.write_all(&piece).unwrap());
    path
}

fn bytes(path: &Path, at: u64, length: u64) -> Vec<u8> {
    let mut bytes = vec![0; usize::try_from(length).unwrap()];
    let file = fs_err::File::open(path).unwrap();
    file.file().read_exact_at(&mut bytes, at).unwrap();
    bytes
}

fn is_zero(path: &Path, at: u64, length: u64) -> bool {
    bytes(path, at, length).iter().all(|&byte| byte == 0)
}

/// Asserts that the device starts with the full contents of the image.
#[track_caller]
fn assert_holds(device: &Path, image: &Path) {
    let size = fs_err::metadata(image).unwrap().len().to_string();
    let text = |path: &Path| path.to_str().unwrap().to_owned();
    tool("cmp", &["-n", &size, &text(device), &text(image)]);
}

/// Asserts that a used card has the image, apart from whole MiB that are empty in its boot partition.
#[track_caller]
fn assert_holds_except_free_space(device: &Path, image: &Path) {
    let (boot, size) = (boot_range(image), fs_err::metadata(image).unwrap().len());
    let pieces = (0..size / MIB).map(|number| number * MIB);
    let skipped: Vec<u64> = pieces
        .filter(|&at| bytes(device, at, MIB) != bytes(image, at, MIB))
        .collect();
    assert!(skipped.len() > 50, "{skipped:?}");
    for at in skipped {
        assert!(at > boot.start + 8 * MIB && at < boot.end, "{at}");
        assert!(is_zero(image, at, MIB), "{at}");
    }
}

fn json(command: &mut Command, kind: &str) -> serde_json::Value {
    let printed = must(command.arg("--json"));
    let line: serde_json::Value = printed
        .lines()
        .map(|line| serde_json::from_str(line).unwrap())
        .find(|line: &serde_json::Value| line["type"] == kind)
        .unwrap_or_else(|| panic!("no {kind} in {printed}"));
    line["data"].clone()
}

/// Creates a copy of the image with its node layer removed by mtools.
fn blank(dir: &Path) -> PathBuf {
    let path = dir.join("blank.img");
    fs_err::copy(built().image(), &path).unwrap();
    let drive = format!("{}@@{}", path.display(), boot_offset(&path));
    tool("mdel", &["-i", &drive, "::layers/20-*"]);
    path
}

#[test]
fn inspect_describes_an_image() {
    let dir = scratch();
    let image = built().image();
    let found = json(imgbuild().arg("inspect").arg(&image), "inspect");
    assert_eq!(found["board"], "vm");
    assert_eq!(found["arch"], "amd64");
    assert_eq!(found["table"], "GPT");
    assert_eq!(found["node"]["node"], "etcd-0");
    assert_eq!(found["node"]["cluster"], "vm-3node");
    assert!(found["debian"].as_str().unwrap().starts_with("13"));
    assert!(found["etcd"].as_str().unwrap().starts_with('3'), "{found}");
    let pki = json(imgbuild().arg("pki").arg(&built().recipe), "pki");
    let rows = pki.as_array().unwrap();
    for one in found["certificates"].as_array().unwrap() {
        let same = |row: &serde_json::Value| {
            (&row["subject"], &row["until"]) == (&one["subject"], &one["until"])
        };
        assert!(rows.iter().any(same), "{one} is not in {pki}");
    }
    assert!(!found["certificates"].as_array().unwrap().is_empty());
    let layers = found["layers"].as_array().unwrap();
    assert_eq!(layers.len(), 4);
    for layer in layers {
        let name = layer["name"].as_str().unwrap();
        let file = crate::support::extract_layer(&built().out, name, dir.path());
        assert_eq!(
            layer["sha256"],
            crate::support::fixtures::inputs::sha256(&file),
            "{name}"
        );
    }
    let text = must(imgbuild().arg("inspect").arg(&image));
    assert_says(&text, &["etcd-0", "amd64", "the first expires on"]);

    // Images compressed by external tools give the same result.
    let path = image.to_str().unwrap();
    let (zst, xz) = (dir.path().join("a"), dir.path().join("b"));
    tool("zstd", &["-q", "-1", path, "-o", zst.to_str().unwrap()]);
    fs_err::write(&xz, run(Command::new("xz").args(["-0c", path])).stdout).unwrap();
    for packed in [zst, xz] {
        let again = json(imgbuild().arg("inspect").arg(packed), "inspect");
        assert_eq!(again, found);
    }

    // Without a node layer, the image belongs to no node. With a corrupt layer, it is rejected.
    let blank = blank(dir.path());
    let found = json(imgbuild().arg("inspect").arg(&blank), "inspect");
    assert!(found["node"].is_null() && found["certificates"] == serde_json::json!([]));
    let whole = fs_err::read(&blank).unwrap();
    let base = whole.windows(4).position(|four| four == b"hsqs").unwrap();
    let file = fs_err::OpenOptions::new().write(true).open(&blank).unwrap();
    let middle = base as u64 + 5 * MIB;
    file.file().write_all_at(b"damage", middle).unwrap();
    let reported = must_fail(imgbuild().arg("inspect").arg(&blank), 6);
    assert_says(&reported, &["is damaged", "flash the image again"]);
    let noise = dir.path().join("noise");
    fs_err::write(&noise, vec![7; 4096]).unwrap();
    let reported = must_fail(imgbuild().arg("inspect").arg(&noise), 6);
    assert_says(&reported, &["does not contain an imgbuild image", "55 aa"]);
}

#[test]
fn flash_overwrites_a_used_card_with_the_image() {
    let dir = scratch();
    let image = built().image();
    let size = fs_err::metadata(&image).unwrap().len();
    // A blank card already has zeros where the image has holes.
    let fresh = dir.path().join("fresh");
    fs_err::File::create(&fresh).unwrap().set_len(size).unwrap();
    must(&mut built().flash(&fresh));
    assert_holds(&fresh, &image);

    let card = card(dir.path(), 520);
    let done = json(&mut built().flash(&card), "flash");
    assert!(done["written"].as_u64().unwrap() < size);
    let found = json(imgbuild().arg("inspect").arg(&card), "inspect");
    assert_eq!(found["node"]["node"], "etcd-0");
    let drive = format!("{}@@{}", card.display(), boot_offset(&card));
    let boot = dir.path().join("boot");
    fs_err::create_dir(&boot).unwrap();
    tool(
        "mcopy",
        &[
            "-s",
            "-n",
            "-Q",
            "-i",
            &drive,
            "::*",
            boot.to_str().unwrap(),
        ],
    );
    let reference = dir.path().join("reference");
    crate::support::extract_boot(&image, &reference);
    tool(
        "diff",
        &["-r", boot.to_str().unwrap(), reference.to_str().unwrap()],
    );
    // The old backup partition table is wiped, as are the primary and backup superblocks of the old
    // /var.
    let json = tool("sfdisk", &["--json", card.to_str().unwrap()]);
    let table: serde_json::Value = serde_json::from_str(&json).unwrap();
    let part = &table["partitiontable"]["partitions"][0];
    let end = (part["start"].as_u64().unwrap() + part["size"].as_u64().unwrap()) * 512;
    let state = end.next_multiple_of(MIB);
    assert!(is_zero(&card, 519 * MIB, MIB));
    assert!(is_zero(&card, state, MIB));
    assert!(is_zero(&card, state + 128 * MIB, MIB));

    // Flashing from a compressed file writes all but the boot partition's free space.
    let packed = dir.path().join("etcd-0.img.zst");
    let (from, to) = (image.to_str().unwrap(), packed.to_str().unwrap());
    tool("zstd", &["-q", "-1", from, "-o", to]);
    let used = self::card(dir.path(), 520);
    must(
        imgbuild()
            .args(["flash", "--image"])
            .arg(&packed)
            .arg(&used)
            .arg("--yes"),
    );
    assert_holds_except_free_space(&used, &image);
}

/// Runs a command on a pseudo-terminal and types `answers`. Returns whether it succeeded, and its
/// output.
fn run_in_terminal(command: &Command, answers: &str) -> (bool, String) {
    let words: Vec<String> = std::iter::once(command.get_program())
        .chain(command.get_args())
        .map(|word| format!("'{}'", word.to_str().unwrap()))
        .collect();
    let mut script = Command::new("script");
    script.args(["-qec", &words.join(" "), "/dev/null"]);
    for (name, value) in command.get_envs() {
        if let Some(value) = value {
            script.env(name, value);
        }
    }
    script.current_dir(crate::support::repository());
    let mut child = script
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    let mut input = child.stdin.take().unwrap();
    input.write_all(answers.as_bytes()).unwrap();
    // Keep the terminal open until the program exits.
    let output = child.wait_with_output().unwrap();
    drop(input);
    let text = String::from_utf8_lossy_owned(output.stdout);
    (output.status.success(), text)
}

#[test]
fn prompts_once_for_each_card() {
    let dir = scratch();
    let card = card(dir.path(), 400);
    let mut command = imgbuild();
    command
        .arg("flash")
        .arg(&built().recipe)
        .arg("etcd-1")
        .arg(&card);
    let (done, text) = run_in_terminal(&command, "n\n");
    assert!(!done && text.contains("was not changed"), "{text}");
    assert!(!is_zero(&card, 0, MIB));
    let (done, text) = run_in_terminal(&command, "y\n");
    assert!(done, "{text}");
    assert_eq!(text.matches("[y/N]").count(), 1, "{text}");
    let found = json(imgbuild().arg("inspect").arg(&card), "inspect");
    assert_eq!(found["node"]["node"], "etcd-1");

    let mut command = imgbuild();
    command
        .arg("flash")
        .arg(&built().recipe)
        .arg("--all")
        .arg(&card);
    let (done, text) = run_in_terminal(&command, "\ny\n\ny\noverwrite\ny\n\noverwrite\ny\n");
    assert!(done, "{text}");
    // The card is never swapped, and `y` does not overwrite it.
    let notices = ["etcd-0", "etcd-1"].map(|node| {
        let notice = format!("holds {node} of the cluster vm-3node, which was just written");
        text.matches(&notice).count()
    });
    assert_eq!(notices, [2, 1], "{text}");
    assert_says(&text, &[", which holds etcd-0 of the cluster vm-3node? "]);
    for node in NODES {
        let says = format!("Insert the card for {node}");
        assert!(text.contains(&says), "{text}");
    }
    let found = json(imgbuild().arg("inspect").arg(&card), "inspect");
    assert_eq!(found["node"]["node"], "etcd-2");
}

#[test]
fn flashes_a_loop_device() {
    let dir = scratch();
    let card = card(dir.path(), 400);
    let device = Loop::of(&card, 512);
    let path = Path::new(&device.0);
    let reported = must_fail(&mut built().flash(path), 10);
    assert_says(&reported, &["it is a fixed disk", "--allow-fixed"]);
    let reported = must_fail(&mut built().flash(&card), 10);
    assert_says(&reported, &["is part of"]);
    assert!(!is_zero(&card, 0, MIB));
    must(built().flash(path).arg("--allow-fixed"));
    let found = json(imgbuild().arg("inspect").arg(path), "inspect");
    assert_eq!(found["node"]["node"], "etcd-0");
    let image = built().image();
    must(
        imgbuild()
            .args(["flash", "--yes", "--allow-fixed", "--image"])
            .arg(&image)
            .arg(path),
    );
    assert_holds_except_free_space(path, &image);

    // A device with a mounted file system counts as in use.
    tool("mkfs.ext4", &["-q", "-F", &device.0]);
    let place = dir.path().join("place");
    fs_err::create_dir(&place).unwrap();
    let place = place.to_str().unwrap();
    tool("mount", &[&device.0, place]);
    let refused = run(built().flash(path).arg("--allow-fixed"));
    tool("umount", &[place]);
    assert_eq!(refused.status.code(), Some(10));
    let reported = String::from_utf8_lossy(&refused.stderr);
    assert_says(&reported, &["in use", "is mounted at"]);
    tool("e2fsck", &["-fn", &device.0]);
}

fn kill_tree(child: &mut Child) {
    // strace's child is the flash itself; killing strace alone would let it go on.
    let children = tool("pgrep", &["-P", &child.id().to_string()]);
    for process in children.split_whitespace() {
        tool("kill", &["-9", process]);
    }
    child.kill().unwrap();
    child.wait().unwrap();
}
