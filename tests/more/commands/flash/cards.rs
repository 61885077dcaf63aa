//! Raspberry Pi cards with the small boot partition of an older lock, and their way to the large one.

use super::{MIB, json};
use crate::support::fixtures::inputs::assert_says;
use crate::support::fixtures::manual::find_block;
use crate::support::fixtures::old_lock::pin_default;
use crate::support::fixtures::pi_card::recipe_without_etcd;
use crate::support::vm::secured_node::shell_in;
use crate::support::{boot_range, imgbuild, must_fail, scratch};
use std::path::Path;
use std::process::Command;

const ON_SSD: &str = "imgbuild.state=other-disk";

/// A directory with `recipes/pi-2node.toml`, and a `card` that was written with a minimal boot partition.
struct OldCard(tempfile::TempDir);

impl OldCard {
    fn new(size: &str, options: &str) -> Self {
        let this = Self(scratch());
        let recipe = recipe_without_etcd(&this.dir().join("recipes"), "pi-2node", &[""]);
        let lock = recipe.with_extension("lock");
        let current = fs_err::read(&lock).unwrap();
        pin_default(&lock, "image.boot_reserve", "minimal");
        this.run(&format!(
            "truncate -s {size} card; imgbuild flash pi-2node n0 card --yes 2>&1
             echo {options} | mcopy -i card@@4M - ::IMGBUILD.TXT"
        ));
        assert!(this.boot_mib("card") < 128);
        fs_err::write(lock, current).unwrap();
        this
    }

    fn dir(&self) -> &Path {
        self.0.path()
    }

    #[track_caller]
    fn run(&self, script: &str) -> String {
        shell_in(self.dir(), script)
    }

    fn flash(&self, words: &str) -> Command {
        let mut flash = imgbuild();
        flash.current_dir(self.dir()).args(["flash", "--yes"]);
        flash.args(words.split(' '));
        flash
    }

    fn boot_mib(&self, disk: &str) -> u64 {
        let boot = boot_range(&self.dir().join(disk));
        (boot.end - boot.start) / MIB
    }

    /// Fills the rest of the card with a /var that has one file.
    fn create_var(&self) {
        let start = 4 + self.boot_mib("card");
        self.run(&format!(
            "echo start={start}MiB | sfdisk -q --append --no-tell-kernel card
             offset=$(({start} << 20)); blocks=$((($(stat -c %s card) - offset) / 4096))
             mkdir -p var/lib; head -c 1M /dev/urandom >var/lib/data
             mkfs.ext4 -q -F -b 4096 -i 65536 -d var -E offset=$offset card $blocks"
        ));
    }

    /// Asserts that /var is intact, and that the boot partition has the recipe's files and `options`.
    #[track_caller]
    fn assert_kept(&self, disk: &str, options: &str, has_var: bool) {
        let mib = self.boot_mib(disk);
        let found = self.run(&format!(
            "dd if={disk} of=volume bs=1M skip=4 count={mib} conv=sparse; fsck.fat -n volume >&2
             imgbuild inspect {disk} >&2; mtype -i volume ::imgbuild.txt"
        ));
        assert_eq!(found.trim(), options);
        if has_var {
            let var = format!("'{disk}?offset={}'", (4 + mib) * MIB);
            self.run(&format!(
                "e2fsck -fn {var}; debugfs -R 'cat lib/data' {var} | cmp - var/lib/data"
            ));
        }
    }
}

#[test]
fn keeping_state_works_on_a_card_that_is_smaller_than_the_new_image() {
    let old = OldCard::new("1G", "imgbuild.wait=120");
    old.create_var();
    let before = old.boot_mib("card");
    let printed = old.run("imgbuild flash pi-2node n0 card --yes --keep-state 2>&1");
    assert_says(&printed, &["keeps its size", "keeping imgbuild.txt"]);
    assert_eq!(old.boot_mib("card"), before);
    old.assert_kept("card", "imgbuild.wait=120", true);
}

#[test]
fn node_with_var_on_an_ssd_keeps_its_options_and_gets_the_large_partition() {
    let old = OldCard::new("2G", ON_SSD);
    old.run(
        "truncate -s 2G new; imgbuild flash pi-2node n0 new --yes --state-from card
         imgbuild flash pi-2node n0 card --yes --keep-state",
    );
    for disk in ["card", "new"] {
        assert!(old.boot_mib(disk) > 1024, "{disk}");
        old.assert_kept(disk, ON_SSD, false);
    }

    // The option can also come from the recipe.
    old.run("mdel -i card@@4M ::imgbuild.txt");
    let error = must_fail(&mut old.flash("pi-2node n0 card --keep-state"), 10);
    assert_says(&error, &["no state partition"]);
    old.run(&format!(
        "printf '[kernel]\\nargs = [\"{ON_SSD}\"]\\n' >>recipes/pi-2node.toml
         imgbuild flash pi-2node n0 card --yes --keep-state"
    ));
}

#[test]
fn manual_enlarges_the_boot_partition_of_the_same_card() {
    let old = OldCard::new("2G", "imgbuild.wait=120");
    old.create_var();
    old.run("cp --sparse=always card unshrunk");
    let error = must_fail(&mut old.flash("pi-2node n0 card --state-from unshrunk"), 10);
    assert_says(&error, &["Enlarge the boot partition"]);

    let steps = find_block("cards.md", "resize2fs")
        .replace("sudo ", "")
        .replace("controller-0 /dev/sdX", "n0 card --yes")
        .replace("/dev/sdX", "card");
    old.run(&steps);
    assert!(old.boot_mib("card") > 1024);
    old.assert_kept("card", "imgbuild.wait=120", true);

    // After an interrupted flash, the card is useless, and must not replace its copy.
    let commands: Vec<&str> = steps.lines().collect();
    let copy = commands.iter().find(|it| it.starts_with("dd ")).unwrap();
    old.run(&format!(
        "truncate -s 0 card; truncate -s 2G card
         if {copy}; then exit 1; fi
         {}",
        commands.last().unwrap()
    ));
    old.assert_kept("card", "imgbuild.wait=120", true);
}

#[test]
fn free_space_of_the_large_partition_is_not_written() {
    let old = OldCard::new("2G", "");
    old.run("imgbuild build pi-2node --format img,img.zst");
    let image = "--image images/pi-2node/n0.img";
    for source in ["pi-2node n0", image, &format!("{image}.zst")] {
        let done = json(&mut old.flash(&format!("{source} card")), "flash");
        assert!(done["written"].as_u64().unwrap() < 64 * MIB, "{done}");
        assert!(old.boot_mib("card") > 1024);
        old.run("imgbuild inspect card");
    }
}
