//! Runs the generated script as an ordinary user, against a new libvirtd in private namespaces.

use crate::support::fixtures::inputs::assert_says;
use crate::support::scratch;
use crate::support::vm::boot_slots;
use crate::support::vm::secured_node::shell_in;

#[test]
fn script_gives_a_reachable_cluster_that_starts_with_its_host() {
    let _slot = boot_slots::machine();
    let dir = scratch();
    fs_err::write(dir.path().join("host.sh"), include_str!("libvirt.sh")).unwrap();
    let printed = shell_in(
        dir.path(),
        "imgbuild init --name home --format libvirt --source debian --nodes 1 --subnet 10.41.0.0/24 --yes
        imgbuild lock home; imgbuild build home
        unshare --mount --net --pid --fork --kill-child --mount-proc bash host.sh",
    );
    assert_says(&printed, &["8.00 GiB", "after the restart: precious"]);
    // Twice the machine's memory. The default disk would allow 210 MiB.
    let quota = printed
        .lines()
        .find_map(|line| line.strip_prefix("etcd_server_quota_backend_bytes "));
    assert!(quota.unwrap().parse::<f64>().unwrap() > 8e8, "{printed}");
}
