//! Tests `flash` and `inspect` on the disks of signed and encrypted nodes.

use crate::secure_boot::{project, refused};
use crate::support::fixtures::inputs::assert_says;
use crate::support::program::json_output::message;
use crate::support::tools::loop_device::Loop;
use crate::support::vm::secured_node::{edit_boot_file, shell_in};
use crate::support::{boot_range, extract_boot};
use imgbuild_base::{Epoch, Meta, Tree, TreePath};
use imgbuild_pki::{BootKeys, ClusterSecret};
use imgbuild_system::boot::signed;

#[test]
fn flash_erases_old_data_for_an_encrypted_node() {
    let dir = project("");
    let dir = dir.path();
    shell_in(
        dir,
        "imgbuild build secure-3node --out out
         cp --sparse=always out/etcd-0.img expected; truncate -s +40M expected
         zstd -q -1 out/etcd-0.img -o image.zst",
    );
    let fill = "yes old data | head -c $(stat -c %s expected) >disk";
    let printed = shell_in(
        dir,
        &format!("{fill}; imgbuild flash secure-3node etcd-0 disk --yes --json; cmp disk expected"),
    );
    assert!(
        printed.contains("\"erased\":") && !printed.contains("\"erased\":0"),
        "{printed}"
    );

    shell_in(dir, fill);
    let device = Loop::of(&dir.join("disk"), 512);
    let path = &device.0;
    shell_in(
        dir,
        &format!(
            "imgbuild flash --image image.zst {path} --yes --allow-fixed; cmp {path} expected"
        ),
    );
    drop(device);

    // Leave a deleted layer in the boot partition's free clusters. It must be erased, while the
    // state is kept.
    let state = boot_range(&dir.join("disk")).end.div_ceil(1 << 20);
    shell_in(
        dir,
        &format!(
            "echo start={state}MiB | sfdisk -q --append disk
             echo the state | dd of=disk bs=1M seek={state} conv=notrunc
             yes old data | head -c 4M | mcopy -i disk@@1M - ::stray; mdel -i disk@@1M ::stray
             grep -q 'old data' disk
             imgbuild flash secure-3node etcd-0 disk --keep-state --yes
             if grep -q 'old data' disk; then exit 1; fi
             grep -q 'the state$' disk"
        ),
    );

    // A virtual machine's disk stays sparse.
    shell_in(
        dir,
        "truncate -s 4G sparse; imgbuild flash secure-3node etcd-0 sparse --yes
         test $(du -m sparse | cut -f 1) -lt 500",
    );
}

#[test]
fn inspect_verifies_a_disk_only_against_the_clusters_keys() {
    let dir = project("");
    let dir = dir.path();
    shell_in(
        dir,
        "imgbuild build secure-3node --out out
         cp -r recipes other
         imgbuild build other/secure-3node.toml --secret other/new.secret --out other/out
         imgbuild build vm-1node --out plain",
    );
    extract_boot(&dir.join("other/out/etcd-0.img"), &dir.join("foreign"));

    let unchecked = shell_in(dir, "imgbuild inspect other/out/etcd-0.img");
    assert_says(&unchecked, &["signer not checked"]);
    assert!(!unchecked.contains("verified"), "{unchecked}");
    for keys in ["--recipe secure-3node", "--certificates out/secure-boot"] {
        let found = message(&shell_in(
            dir,
            &format!("imgbuild inspect --json out/etcd-0.img {keys}"),
        ));
        assert_eq!(found["data"]["signatures"]["signer_checked"], true);
        assert_says(
            &refused(dir, &format!("inspect other/out/etcd-0.img {keys}"), 6),
            &["signed by a different key", "--keep-state"],
        );
        assert_says(
            &refused(dir, &format!("inspect plain/etcd-0.img {keys}"), 6),
            &["not signed by the cluster's key"],
        );
    }

    // Replace other boot files, leaving the cluster's loader, kernel and layers intact.
    let copy = || shell_in(dir, "cp --sparse=always out/etcd-0.img disk");
    let assert_reported = |file: &str| {
        let error = refused(dir, "inspect disk --certificates out/secure-boot", 6);
        assert_says(&error, &[&format!("{file} does not match")]);
    };
    for (from, to) in [
        ("loader/keys/auto/db.auth", "loader/keys/auto/db.auth"),
        ("loader/keys/auto/KEK.auth", "loader/keys/auto/KEK.auth"),
        ("loader/keys/auto/db.auth", "loader/keys/auto/dbx.auth"),
        ("loader/cmdline.txt", "loader/cmdline.txt"),
        ("loader/entries/0.conf", "loader/entries/other.CONF"),
        ("EFI/imgbuild/linux.efi", "EFI/other.EFI"),
    ] {
        copy();
        shell_in(dir, &format!("mcopy -o -i disk@@1M foreign/{from} ::{to}"));
        assert_reported(to);
    }
    for (old, new) in [
        ("efi /EFI/imgbuild/", "efi /elsewhere/"),
        ("\nefi /", "\ninitrd /loader/loader.conf\nefi /"),
        ("\noptions ", "\noptions rdinit=/bin/sh "),
    ] {
        copy();
        edit_boot_file(&dir.join("disk"), "loader/entries/0.conf", |entry| {
            *entry = String::from_utf8_lossy(entry).replace(old, new).into();
        });
        assert_reported("loader/entries/0.conf");
    }
}

#[test]
fn refuses_to_sign_a_stub_newer_than_the_tested_version() {
    let dir = project("");
    let dir = dir.path();
    shell_in(
        dir,
        "imgbuild build secure-3node --out out
         mcopy -i out/etcd-0.img@@1M ::EFI/imgbuild/linux.efi .
         LC_ALL=C sed 's/systemd-stub 257/systemd-stub 261/g' linux.efi >newer",
    );
    let secret = ClusterSecret::from_bytes([1; 32]);
    let keys = BootKeys::derive(&secret, &"home".parse().unwrap(), 0).unwrap();
    let mut unsigned = Tree::new();
    unsigned.put_file(
        TreePath::new("linux.efi.stub").unwrap(),
        Meta::root(0o644, Epoch::ZERO),
        fs_err::read(dir.join("newer")).unwrap(),
    );
    let error = signed::sign_files(&unsigned, &[], &keys).unwrap_err();
    assert_says(&error.to_string(), &["cannot sign systemd-stub 261"]);
}
