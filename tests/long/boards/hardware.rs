//! Boots a Raspberry Pi card with hardware that `imgbuild run` does not provide: a disk that
//! appears late, and a Wi-Fi radio.

use crate::support::fixtures::inputs::assert_says;
use crate::support::fixtures::pi_card::recipe_without_etcd;
use crate::support::vm::boot_slots;
use crate::support::{any_image, build, extract_boot, imgbuild, must, scratch, tool};
use std::io::{BufRead as _, BufReader, Write as _};
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};
use std::process::{Child, ChildStdout, Command, Stdio};

/// QEMU's generic board with a card, and a blank drive `ssd` that is initially detached.
struct Board {
    qemu: Child,
    console: BufReader<ChildStdout>,
    monitor: PathBuf,
}

impl Board {
    fn start(recipe: &Path, options: &str) -> Self {
        let dir = recipe.parent().unwrap();
        let card = any_image(&build(recipe.to_str().unwrap(), &dir.join("out")));
        let boot = dir.join("boot");
        extract_boot(&card, &boot);
        let ssd = boot.join("ssd");
        tool(
            "truncate",
            &["-s", "2G", card.to_str().unwrap(), ssd.to_str().unwrap()],
        );
        let machine = format!(
            "900 qemu-system-arm -machine virt,highmem=off -m 512 -nodefaults -display none -serial stdio \
             -monitor unix:monitor,server=on,wait=off -kernel vmlinuz -initrd initrd.img \
             -drive file={},format=raw,if=none,id=card,discard=unmap -device virtio-blk-device,drive=card \
             -drive file=ssd,format=raw,if=none,id=ssd -device qemu-xhci -device virtio-rng-device",
            card.display()
        );
        let mut qemu = Command::new("timeout")
            .current_dir(&boot)
            .args(machine.split_whitespace())
            .args([
                "-append",
                &format!("console=ttyAMA0 quiet net.ifnames=0 {options}"),
            ])
            .stdin(Stdio::null())
            .stdout(Stdio::piped())
            .spawn()
            .unwrap();
        Self {
            console: BufReader::new(qemu.stdout.take().unwrap()),
            qemu,
            monitor: boot.join("monitor"),
        }
    }

    /// Reads the console up to the first line that contains `text`.
    #[track_caller]
    fn read_until(&mut self, text: &str) -> String {
        let mut printed = String::new();
        while !printed.contains(text) {
            let is_running = self.console.read_line(&mut printed).unwrap() > 0;
            assert!(is_running && !printed.contains("CANNOT START"), "{printed}");
        }
        printed
    }
}

impl Drop for Board {
    fn drop(&mut self) {
        // `timeout` forwards SIGTERM to QEMU.
        tool("kill", &[&self.qemu.id().to_string()]);
        let _ = self.qemu.wait();
    }
}

#[test]
fn initramfs_waits_for_the_state_disk() {
    let _slot = boot_slots::machine();
    let dir = scratch();
    let recipe = recipe_without_etcd(dir.path(), "pi-2node", &[""]);
    let mut board = Board::start(&recipe, "imgbuild.state=other-disk imgbuild.wait=300");
    board.read_until("waiting for the disk of /var");
    let mut monitor = UnixStream::connect(&board.monitor).unwrap();
    writeln!(monitor, "device_add usb-storage,drive=ssd").unwrap();
    board.read_until("creating the file system for /var on /dev/sda");
}

/// A simulated radio, and a unit that prints the values under test. The unit first enables power
/// saving, which is the default on real hardware.
const PROBE: &str = r#"
[network.wifi]
country = "DE"
ssid = "home"
passphrase_file = "passphrase"

[kernel]
modules = ["mac80211_hwsim"]

[[file]]
path = "/usr/local/bin/probe"
mode = "0755"
content = """
#!/bin/sh
iw wlan0 set power_save on
echo "before: $(iw wlan0 get power_save)"
systemctl restart wpa_supplicant@wlan0
echo "after: $(iw wlan0 get power_save)"
echo "timer: $(systemctl is-enabled fstrim.timer)"
systemctl start fstrim.service
journalctl --sync
journalctl --no-pager --output cat --unit fstrim.service
systemctl show --property RuntimeWatchdogUSec
echo "probe done"
"""

[[unit]]
name = "probe.service"
enable = true
content = """
[Unit]
After=wpa_supplicant@wlan0.service

[Service]
Environment=SYSTEMD_PAGER=
ExecStart=/usr/local/bin/probe
StandardOutput=tty

[Install]
WantedBy=multi-user.target
"""
"#;

#[test]
fn node_disables_power_saving_trims_var_and_relaxes_the_watchdog() {
    let _slot = boot_slots::machine();
    let dir = scratch();
    let recipe = recipe_without_etcd(dir.path(), "pi-2node", &[PROBE]);
    let text = fs_err::read_to_string(&recipe)
        .unwrap()
        .replace("interface = \"eth0\"\n", "")
        .replace(
            "[image]\n",
            "[image]\npackages = [\"iw\"]\nkernel_modules = \"needed\"\n",
        );
    fs_err::write(&recipe, text).unwrap();
    fs_err::write(dir.path().join("passphrase"), "correct horse").unwrap();
    must(imgbuild().arg("lock").arg(&recipe));
    let printed = Board::start(&recipe, "").read_until("probe done");
    assert_says(
        &printed,
        &[
            "before: Power save: on",
            "after: Power save: off",
            "timer: enabled",
            "trimmed on /dev/vda2",
            "RuntimeWatchdogUSec=1min",
        ],
    );
}
