#!/usr/bin/env bash
# A host on which libvirt has just been installed. The group nogroup stands for the group libvirt.
set -euo pipefail

mount -t sysfs sysfs /sys
mkdir etc work
mount -t overlay -o lowerdir=/etc,upperdir=etc,workdir=work overlay /etc
for dir in /run /etc/libvirt /var/lib /var/log /var/cache; do mount --mkdir -t tmpfs -o mode=755 tmpfs $dir; done
mkdir /var/log/libvirt /var/lib/libvirt
# KVM may exist and hang.
[ ! -e /dev/kvm ] || mount --bind /dev/null /dev/kvm
ip link set lo up
getent group libvirt-qemu || groupadd --system libvirt-qemu
getent passwd libvirt-qemu || useradd --system --gid libvirt-qemu libvirt-qemu
printf '%s\n' 'auth_unix_rw = "none"' 'unix_sock_group = "nogroup"' 'unix_sock_rw_perms = "0770"' \
  >/etc/libvirt/libvirtd.conf
printf '%s\n' 'cgroup_controllers = []' 'namespaces = []' 'security_driver = "none"' 'stdio_handler = "file"' \
  'remember_owner = 0' >/etc/libvirt/qemu.conf

await_health() {
  timeout 1000 sh -c 'until imgbuild status home --json >status.json 2>status.log; do sleep 5; done' ||
    { cat status.*; exit 1; }
}

libvirtd --daemon
cp -r images/home /run/owner
chown -R nobody /run/owner
setpriv --reuid nobody --regid nogroup --clear-groups env -i HOME=/run/owner PATH=/usr/bin \
  sh /run/owner/libvirt/virt-install.sh
await_health
virsh vol-info --pool default home-etcd-0.qcow2
(cd images/home/admin && curl -fsS --noproxy '*' --cacert ca.crt --cert client.crt --key client.key \
  https://10.41.0.10:2379/metrics) | grep ^etcd_server_quota
imgbuild etcdctl home put key precious

virsh destroy home-etcd-0
virsh net-destroy home
daemon=$(cat /run/libvirtd.pid)
kill "$daemon"
tail --pid "$daemon" -f /dev/null
rm -r /run/libvirt
libvirtd --daemon
await_health
echo "after the restart: $(imgbuild etcdctl home get --print-value-only key)"
