#!/bin/bash
# build.sh runs this in a chroot of the new system.
set -euo pipefail
. /installer/layout.sh

# The settings of the computer that built the disk stay behind. The package source answers nowhere (RFC 2606).
rm -rf /etc/apt/sources.list.d/* /etc/apt/apt.conf.d/99* /etc/dpkg/dpkg.cfg.d/99* /var/lib/apt/lists/* /var/log/apt
echo "deb http://packages.invalid/debian $suite main" >/etc/apt/sources.list
[ -L /etc/resolv.conf ] || : >/etc/resolv.conf
rm -f /etc/machine-id
systemd-machine-id-setup

cat >/etc/default/grub <<END
GRUB_TIMEOUT=0
GRUB_TERMINAL=console
GRUB_CMDLINE_LINUX="console=ttyS0 mitigations=off $kernel_options"
END
configure
update-initramfs -c -k "$(ls /lib/modules)"
