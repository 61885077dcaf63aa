//! The initramfs. It either starts systemd, or reports why not and reboots.

mod config_disk;
mod growth;
mod machine;
mod state;

use super::harness::Fault;
use crate::support::fixtures::inputs::assert_says;
use machine::{Machine, only};

/// Returns a machine that also has a generation 1, which a Raspberry Pi would try with a new kernel.
fn deployed() -> Machine {
    let machine = Machine::new();
    machine.node.edit_boot(
        r#"mkdir -p generations loader/entries store; echo imgbuild.state=memory >imgbuild.txt
        printf '# start\n%-248s' kernel=0 >loader/factory.cfg
        printf '# start\n%-248s' kernel=1 | tee config.txt >store/start
        printf 'layer 0 store/a.squashfs\nstart 0 store/start\n' >generations/1
        echo "end $(sha256sum <generations/1 | cut -c -64)" >>generations/1
        printf '%-31s\n' '0 1 1 900' >generations/chosen"#,
    );
    machine
}

#[test]
fn whole_boot() {
    let machine = deployed();
    machine.options("imgbuild.generation=1");
    machine.node.edit_boot("touch loader/entries/1+0-1.conf");
    let retried = "the search for the boot partition is repeated";
    let printed = machine
        .scenario(". /init")
        .without(Fault::PowerCut)
        .without(Fault::FullDisk)
        .may_fail("insmod", "the hardware may be absent")
        .may_fail("cat /sys/bus", "devices come and go")
        .may_fail("dd if=/dev/vda1", retried)
        .may_fail("tr [:lower:]", retried)
        .may_fail("mount -t vfat", retried)
        .may_fail("hexdump -s 39", "the label matches without the volume ID")
        .may_fail("sed s/\\(....", "the label matches without the volume ID")
        .sweep();
    assert_eq!(printed, "generation 1 on trial for 600 s\n");
}

#[test]
fn option_file_is_read_as_editors_save_it() {
    let machine = Machine::new();
    let show = only("read_option_file; echo \"<$WANT_STATE $WAIT $WANT_SHELL>\"");
    let read = |printf: &str| {
        machine.node.edit_boot(&format!("{printf} >imgbuild.txt"));
        machine.run(&show).unwrap()
    };
    let letters = "imgbuild.state=memory\rimgbuild.wait=9\rimgbuild.shell".bytes();
    let utf16 = String::from_iter(letters.map(|letter| format!(r"\{letter:03o}\000")));
    for printf in [
        r"printf 'imgbuild.state=memory\r\nimgbuild.wait=9 imgbuild.shell'",
        r"printf '\357\273\277imgbuild.state = memory\n\timgbuild.wait\t=9\nimgbuild.shell # why\n'",
        &format!(r"printf '\377\376{utf16}'"),
    ] {
        assert_eq!(read(printf), "<memory 9 yes>\n", "{printf}");
    }
    let commented = read(r"printf '# imgbuild.state=memory\n#imgbuild.shell\nimgbuild.wait=9'");
    assert_eq!(commented, "<same-disk 9 >\n");
    let mistyped = read(r"printf 'imgbuild.stat=memory\n*\nimgbuild.wait=9'");
    let ignored = [
        "ignoring 'imgbuild.stat=memory'",
        "ignoring '*'",
        "<same-disk 9 >",
    ];
    assert_says(&mistyped, &ignored);
}

#[test]
fn unexpected_error_is_reported_until_the_next_good_boot() {
    let machine = deployed();
    machine.options("imgbuild.generation=1 imgbuild.tried");
    for fault in ["false", "echo $UNSET"] {
        let console = machine.run(&format!("mkfifo() {{ {fault}; }}; . /init"));
        let reason = "unexpected error while reading the boot partition";
        assert_says(&console.unwrap_err(), &[reason, "rebooting in 30 seconds"]);
        assert_says(&machine.node.boot_file("boot-error.txt"), &[reason]);
        // The dirty flag.
        let node = &machine.node;
        node.sh("printf '\\1' | dd of=/srv/dev/vda1 bs=1 seek=37 conv=notrunc");
        assert_says(&machine.boot().unwrap(), &["repaired", "1 on trial"]);
        assert_says(&node.read("/run/imgbuild/last-boot-error"), &[reason]);
        node.sh("fsck.fat -n /srv/dev/vda1 && [ ! -e /run/initramfs/boot/boot-error.txt ]");
    }
}

#[test]
fn trial_rolls_back_without_a_working_console() {
    let machine = deployed();
    machine.options("imgbuild.generation=1 imgbuild.tried imgbuild.trial=1");
    machine.node.sh("ln -sf full /srv/dev/tty1");
    let script = "exec >/dev/full 2>&1; switch_root() { wait; leave 0; }; . /init";
    machine.run(script).unwrap();
    assert_eq!(machine.node.read("/run/proc/sysrq-trigger"), "s\nb\n");
}

/// Returns a machine whose confirmed generation 1 has never booted, and has this long for it.
fn never_booted(seconds: u32) -> Machine {
    let machine = deployed();
    machine.options("imgbuild.generation=1");
    machine.node.edit_boot(&format!(
        "printf '%-511s\\n' '0 booted\n1 confirmed 0 2 {seconds}\n' >generations/states"
    ));
    machine
}

#[test]
fn first_boot_is_counted_and_timed_unless_the_card_is_worn() {
    let machine = never_booted(1);
    let boots = |generation: &str| {
        let console = machine.boot().unwrap();
        assert_eq!(console.lines().last(), Some(generation), "{console}");
    };
    machine.node.write("/run/read-only", "");
    boots("generation 1");
    machine.node.sh("rm /run/read-only");
    boots("generation 1 on trial for 1 s");
    // The time before systemd starts does not count.
    let slow = "remove_note() { command sleep 5; [ ! -s /proc/sysrq-trigger ]; }";
    let script = format!("sed -i 's,^remove_note$,{slow}; &,' /init");
    machine.node.sh(&script);
    machine
        .run("switch_root() { wait; leave 0; }; . /init")
        .unwrap();
    assert_eq!(machine.node.read("/run/proc/sysrq-trigger"), "s\nb\n");
    machine
        .node
        .sh("cp /overlays/initramfs/init /; sed -i 's/^exec switch_root/switch_root/' /init");
    boots("generation 0");
}

#[test]
fn counting_a_first_boot() {
    let machine = never_booted(900);
    let reason = "the confirmed generation then boots without a trial";
    let states = "/run/initramfs/boot/generations/states";
    machine
        .scenario(&only("GENERATION=1; choose_generation; echo $GENERATION"))
        .always(
            "the fallback stays",
            &format!("grep -qx '1 confirmed 0 [12] 900' {states}"),
        )
        .result("")
        .may_fail("sed", reason)
        .may_fail("mount -o remount,rw", reason)
        .may_fail("dd", reason)
        .sweep();
    assert_says(&machine.node.read(states), &["1 confirmed 0 1 900"]);
}

#[test]
fn pi_tries_a_generation_once_and_boots_from_a_worn_card() {
    let machine = deployed();
    let boots = |generation: &str| {
        let console = machine.boot().unwrap();
        assert_eq!(console.lines().last(), Some(generation), "{console}");
    };
    machine.node.edit_boot("touch boot-error.txt");
    machine.node.write("/run/read-only", "");
    boots("generation 0");
    machine.node.sh("rm /run/read-only");
    boots("generation 1 on trial for 900 s");
    boots("generation 0");
    machine.node.edit_boot("cp store/start config.txt");
    assert_says(&machine.boot().unwrap_err(), &["kernel of generation 0"]);
    for damage in [": >generations/chosen", "rm generations/chosen"] {
        machine.node.edit_boot(damage);
        boots("generation 0");
    }
}

/// The signature and the TPM are stand-ins: `tests/long/secured` has the real ones.
#[test]
fn signed_node_boots_with_every_kind_of_state() {
    let machine = Machine::with_cryptsetup();
    let node = &machine.node;
    for program in ["dmsetup", "openssl", "systemd-cryptenroll"] {
        node.stub(program, "");
    }
    node.sh(
        "set -e; cp /overlays/initramfs/verified /; ln -s null /srv/dev/tpmrm0
        mkdir -p /sys/class/tpm/tpm0/pcr-sha256 /sys/firmware/efi/efivars
        cd /sys/class/tpm/tpm0/pcr-sha256; echo 1 | tee 7 15; cd /sys/firmware/efi/efivars
        printf '\\1' >SecureBoot-8be4df61-93ca-11d2-aa0d-00e098032b8c",
    );
    node.edit_boot("echo hsqs abc 1 >layers/20-a.squashfs");
    let signer = imgbuild_base::Digest::of(b"");
    let boot = |encrypt: &str, script: &str| {
        machine.options(&format!(
            "imgbuild.state=/dev/vdb imgbuild.encrypt={encrypt} imgbuild.kernel=0 \
             imgbuild.signer={signer} imgbuild.layer=abc,1"
        ));
        machine.run(&format!("{script}\n. /init")).unwrap()
    };
    machine.disk("vdb", 32, "");
    assert_says(&boot("", ""), &["creating the file system"]);
    machine.disk("vdb", 32, "");
    assert_says(&boot("tpm2", ""), &["encrypting", "sealing"]);
    let typed = "stty() { false; }; mkfifo() { echo abcde-fghij >$1; }";
    assert_says(&boot("tpm2", typed), &["is locked", "opened", "sealing"]);
    // With this file, the stand-in for the TPM opens the state.
    node.write("/run/state-key", "abcde-fghij");
    assert!(!boot("tpm2", "").contains("sealing"));
}
