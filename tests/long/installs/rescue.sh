#!/bin/sh
# Builds a Debian rescue system that runs from RAM, as DIR/vmlinuz and DIR/initrd. It has no keys yet.
# DIR/live.cpio adds the shutdown scripts of Debian's live system, and DIR/refind.efi is rEFInd.
#
#   rescue.sh DIR KERNEL_DEB
set -eu
cd "$1"
# shellcheck disable=SC2016 # mmdebstrap expands it.
mmdebstrap --quiet --variant=essential --include=systemd-sysv,udev,kmod,openssh-server,iproute2,mdadm,sudo,fdisk \
    --include=dropbear-bin,zfs-fuse --customize-hook='APT_CONFIG=$MMDEBSTRAP_APT_CONFIG apt-get -qq download live-tools refind' \
    --dpkgopt='path-exclude=/usr/share/doc/*' --dpkgopt='path-exclude=/usr/share/locale/*' trixie root
dpkg-deb -x live-tools_*.deb live
(cd live && find usr -type f -path '*live-[mt]*' | cpio --quiet -o -H newc) >live.cpio
dpkg-deb -x refind_*.deb refind
mv refind/usr/share/refind/refind/refind_x64.efi refind.efi
dpkg-deb -x "$2" kernel
mv kernel/boot/vmlinuz-* vmlinuz
(
    cd kernel
    cp -r --parents usr/lib/modules/*/modules.* ../root
    for part in lib crypto arch net/core fs/fat fs/fuse fs/nls drivers/ata drivers/block drivers/md drivers/nvme drivers/usb \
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
systemctl --root=root --quiet mask zfs-fuse.service
mkdir -p root/usr/lib/systemd/system-shutdown
(cd root && find . | cpio --quiet -o -H newc) >initrd.new
rm -r root kernel live refind ./*.deb
mv initrd.new initrd
