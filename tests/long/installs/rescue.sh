#!/bin/sh
# Builds a Debian rescue system that runs from RAM, as DIR/vmlinuz and DIR/initrd. It has no keys yet.
#
#   rescue.sh DIR KERNEL_DEB
set -eu
cd "$1"
mmdebstrap --quiet --variant=essential --include=systemd-sysv,udev,kmod,openssh-server,iproute2,mdadm,sudo,fdisk \
    --dpkgopt='path-exclude=/usr/share/doc/*' --dpkgopt='path-exclude=/usr/share/locale/*' trixie root
dpkg-deb -x "$2" kernel
mv kernel/boot/vmlinuz-* vmlinuz
(
    cd kernel
    cp -r --parents usr/lib/modules/*/modules.* ../root
    for part in lib crypto arch net/core fs/fat fs/nls drivers/ata drivers/block drivers/md drivers/nvme drivers/usb \
        drivers/virtio 'drivers/scsi/*.ko*' 'drivers/net/*.ko*' drivers/net/ethernet/intel/e1000; do
        # shellcheck disable=SC2086 # Some are patterns.
        cp -r --parents usr/lib/modules/*/kernel/$part ../root
    done
)
depmod -b root "$(ls root/usr/lib/modules)"
ln -s usr/lib/systemd/systemd root/init
rm root/etc/ssh/ssh_host_*
echo 5ca1ab1e5ca1ab1e5ca1ab1e5ca1ab1e >root/etc/machine-id
touch root/etc/.updated root/var/.updated
chroot root useradd --create-home --password '*' user
echo 'user ALL=(ALL) NOPASSWD: ALL' >root/etc/sudoers.d/user
echo localhost >root/etc/hostname
echo '127.0.0.1 localhost' >root/etc/hosts
printf '%s\n' 'AuthorizedKeysFile /etc/ssh/authorized_keys' 'PerSourcePenalties no' >root/etc/ssh/sshd_config.d/rescue.conf
printf '%s\n' '[Match]' Type=ether '[Network]' DHCP=ipv4 >root/etc/systemd/network/wired.network
systemctl --root=root --quiet enable systemd-networkd.service
(cd root && find . | cpio --quiet -o -H newc) >initrd.new
rm -r root kernel
mv initrd.new initrd
