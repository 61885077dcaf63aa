//! The disk script, with the programs of a rescue system and with those of the ISO.

use crate::support::fixtures::inputs::assert_says;
use crate::support::nodes::file_disks::{FileDisks, Tools, disk_command, small_image};
use crate::support::{run, scratch};
use imgbuild_base::Events;
use imgbuild_media::flash::host::SysRoot;
use imgbuild_media::flash::{self, OldData};
use imgbuild_media::install::DiskSelection;

const TOOLS: [Tools; 2] = [Tools::Debian, Tools::Busybox];
const WRITE: &str = "write disk=sdx identity=S-sdx::4194304";

/// Returns the exit status and all output. The input passes through the command `filter`.
fn call(machine: &FileDisks, (command, input): (String, Vec<u8>), filter: &str) -> (i32, String) {
    fs_err::write(machine.node.path("/tmp/input"), input).unwrap();
    let output = run(&mut machine
        .node
        .script(&format!("{filter} </tmp/input | {command} 2>&1")));
    (
        output.status.code().unwrap(),
        String::from_utf8(output.stdout).unwrap(),
    )
}

fn flashed(before: &[u8], old_data: OldData) -> Vec<u8> {
    let dir = scratch();
    let card = dir.path().join("card");
    fs_err::write(&card, before).unwrap();
    flash::flash(&card, &small_image(), old_data, &Events::none()).unwrap();
    fs_err::read(card).unwrap()
}

/// Asserts that the script refuses without changing a byte, and returns its message and the hint.
#[track_caller]
fn refusal(machine: &FileDisks, tools: Tools, change: &str, arguments: &str) -> String {
    machine.attach(&format!("disk sdx 4; {change}"));
    let before = machine.node.files("/srv");
    let (status, output) = call(
        machine,
        disk_command(tools, OldData::Leave, arguments),
        "cat",
    );
    assert_eq!(status, 3, "{tools:?}, {change}: {output}");
    assert!(
        machine.node.files("/srv") == before,
        "{change}: a disk has changed"
    );
    let error = DiskSelection::parse(&output).chosen.unwrap_err();
    format!("{error}\n{}", error.class().hint.unwrap())
}

#[test]
fn refuses_a_data_disk_even_with_erase() {
    let machine = FileDisks::new();
    let formatted = "/usr/sbin/mkfs.ext4 -q -L imgbuild /srv/sdx";
    for tools in TOOLS {
        for (change, option) in [(":", "data=S-sdx"), (formatted, "data=S-sdy")] {
            let arguments = format!("{WRITE} erase=yes {option}");
            let message = refusal(&machine, tools, change, &arguments);
            assert_says(&message, &["data disk"]);
        }
    }
}

#[test]
fn refuses_the_same_disks_as_flash_even_with_erase() {
    let machine = FileDisks::new();
    machine.change(
        "mount -t tmpfs proc /proc; mkdir /proc/self; ln -s /opt/busybox/busybox /proc/self/exe",
    );
    let cases = [
        (
            "echo '1 1 999:1 / / rw - ext4 /dev/root rw' >/proc/self/mountinfo",
            "runs from memory",
        ),
        (
            "echo '1 1 0:9 / /mnt rw - btrfs /dev/sdx1 rw' >/proc/self/mountinfo",
            "umount",
        ),
        ("echo '/dev/sdx1  partition 9 0 -2' >/proc/swaps", "swapoff"),
        ("touch sdx1/holders/md0", "`mdadm --stop /dev/md0`"),
        ("touch holders/dm-0", "vgchange"),
        ("echo 1 >ro", "attach a different disk"),
        (
            "echo 4096 >queue/logical_block_size",
            "attach a different disk",
        ),
        ("echo 0 >size", "attach a different disk"),
        ("echo 2048 >size", "image.size"),
    ];
    for tools in TOOLS {
        for (change, hint) in cases {
            let change =
                format!(": >/proc/swaps; : >/proc/self/mountinfo; partition sdx; {change}");
            let message = refusal(&machine, tools, &change, &format!("{WRITE} erase=yes"));
            let disks = SysRoot::at(machine.node.path("/")).disks();
            let of_flash = disks[0].refusal(small_image().size(), true).unwrap();
            assert_says(&message, &[&of_flash.to_string().replace(".0 ", " "), hint]);
        }
    }
}

#[test]
fn never_guesses_and_never_overwrites_data_unasked() {
    let machine = FileDisks::new();
    let erase = &*format!("{WRITE} erase=yes");
    let marker = "poke sdx 0 'imgbuild: unfinished installation of home/'";
    let (other_node, reused) = (
        format!("{marker}b"),
        format!("{marker}a; poke sdx 4096 raid"),
    );
    let has_node =
        "disk sdy 4; partition sdy; poke sdy 1048579 IMGBUILD; poke sdy 1048647 'BOOT       FAT32'";
    let cases = [
        ("poke sdx 1048575 x", WRITE, "is not blank"),
        ("poke sdx 4194303 x", WRITE, "is not blank"),
        (other_node.as_str(), WRITE, "is not blank"),
        (reused.as_str(), WRITE, "is not blank"),
        ("poke sdx 32769 CD001", erase, "an installer's medium"),
        (
            "echo S-sdy >serial",
            erase,
            "no longer the disk that was chosen",
        ),
        (
            "echo 'echo busy; exit 1' >/sys/blockdev",
            erase,
            "seems to be in use: busy",
        ),
        (has_node, erase, "pass --disk S-sdy --erase"),
        ("disk sdy 4", "choose", "pass --disk S-sdx or --disk S-sdy"),
        ("disk sdy 4; rm /srv/sdy", "choose", "more than one disk"),
        (
            "disk sdy 4; echo S-sdx >serial; echo eui.2 >wwid",
            "choose disk=S-sdx",
            "--disk sdx or --disk eui.2",
        ),
        (
            "echo 1 >removable",
            "choose",
            "is removable\npass --disk S-sdx",
        ),
        (
            r"rm serial; printf '\0\200\0A  WD 1 ' >device/vpd_pg80",
            "choose disk=WD",
            "pass --disk WD_1",
        ),
        ("rm -r /sys/block/sdx", "choose", "no usable disk"),
    ];
    for tools in TOOLS {
        for (change, arguments, expected) in cases {
            assert_says(&refusal(&machine, tools, change, arguments), &[expected]);
        }
    }
}

#[test]
fn used_disk_ends_up_as_after_flash() {
    let machine = FileDisks::new();
    let used = vec![0xEE; 4 << 20];
    for tools in TOOLS {
        for old_data in [OldData::Leave, OldData::Erase] {
            machine.attach("disk sdx 4");
            fs_err::write(machine.node.path("/srv/sdx"), &used).unwrap();
            let command = disk_command(tools, old_data, &format!("{WRITE} erase=yes"));
            let (status, output) = call(&machine, command, "cat");
            assert_eq!(status, 0, "{output}");
            assert!(
                machine.bytes("sdx") == flashed(&used, old_data),
                "{tools:?}, {old_data:?}"
            );
        }
    }
}

#[test]
fn same_command_finishes_after_truncated_or_damaged_input() {
    let machine = FileDisks::new();
    let expected = flashed(&vec![0; 4 << 20], OldData::Leave);
    for tools in TOOLS {
        let command = || disk_command(tools, OldData::Leave, WRITE);
        // Before, within and between the ranges; then with flipped bits.
        for filter in [
            "head -c 0",
            "head -c 999",
            "head -c 73728",
            "head -c 91000",
            r"tr '\1' '\3'",
        ] {
            machine.attach("disk sdx 4");
            let (status, output) = call(&machine, command(), filter);
            assert_eq!(status, 1, "{filter}: {output}");
            assert_says(&output, &["does not contain the image's data"]);
            assert_eq!(machine.bytes("sdx")[510..512], [0, 0], "{filter}");
            let (status, output) = call(&machine, command(), "cat");
            assert!(
                status == 0 && machine.bytes("sdx") == expected,
                "{filter}: {output}"
            );
        }
    }
}
