#!/bin/bash
# This is the init process of the installer's virtual machine. It copies the running system to /dev/vda.
set -euo pipefail
export PATH=/usr/sbin:/usr/bin
. /installer/layout.sh

/lib/systemd/systemd-udevd --daemon
partition
udevadm settle

# Mount the new file systems as /etc/fstab lists them, parents first.
while read -r device directory type _; do
	case $type in ext? | xfs) mount --mkdir -t "$type" "$device" "/target$directory" ;; esac
done </etc/fstab
mount --bind / /mnt # shows the root without the file systems that are mounted on it
tar --create --directory=/mnt --xattrs --exclude=./installer --exclude=./target . |
	tar --extract --directory=/target --preserve-permissions --numeric-owner --xattrs --xattrs-include='*'

if grep -q '^/swap.img' /etc/fstab; then
	fallocate --length 2G /target/swap.img
	chmod 600 /target/swap.img
	mkswap --quiet /target/swap.img
fi

for directory in dev proc sys run; do mount --bind "/$directory" "/target/$directory"; done
chroot /target grub-install /dev/vda
chroot /target update-grub
umount --recursive /target
sync
echo
echo "installation complete"
# The kernel stops when init exits.
