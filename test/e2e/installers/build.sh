#!/bin/bash
# build.sh LAYOUT prints the path of a bootable disk that imitates what an installer leaves. It builds the disk from
# Debian's packages unless it is cached. The user ops has the password "ops" for SSH and sudo.
#
# LAYOUT.sh defines:
#   suite, variant, packages   the arguments of mmdebstrap
#   kernel_options             additions to the kernel command line
#   configure                  runs in a chroot of the new system, and writes its configuration, including /etc/fstab
#   partition                  runs in the installer's virtual machine, and creates the file systems on /dev/vda
#
# Needs root, mmdebstrap, e2fsprogs and qemu-system-x86.
set -euo pipefail

here=$(dirname "$(realpath "$0")")
layout=${1:?usage: build.sh debian|ubuntu|rocky}
# shellcheck source=debian.sh
. "$here/$layout.sh"
cache=${VM_CACHE:-/var/cache/kubewright/installed}/$layout

# make_tree ROOT installs the packages and configures the system.
make_tree() {
	local root=$1 sources=/etc/apt/sources.list.d/debian.sources
	[ -e "$sources" ] || sources=/etc/apt/sources.list
	sed "s/bookworm/$suite/g" "$sources" >"$work/${sources##*/}"

	# The initramfs is made once, when the configuration is complete. Manuals would only slow the emulated copy.
	INITRD=No mmdebstrap --quiet --variant="$variant" \
		--include="$packages initramfs-tools zstd lvm2 fdisk e2fsprogs grub-pc-bin grub2-common openssh-server" \
		--dpkgopt=force-unsafe-io --dpkgopt='path-exclude=/usr/share/locale/*' \
		--dpkgopt='path-exclude=/usr/share/doc/*' --dpkgopt='path-exclude=/usr/share/man/*/*.gz' \
		"$suite" "$root" "$work/${sources##*/}"

	mkdir "$root/installer"
	cp "$here/$layout.sh" "$root/installer/layout.sh"
	cp "$here/configure.sh" "$here/install.sh" "$root/installer/"
	mount -t proc proc "$root/proc"
	chroot "$root" bash /installer/configure.sh
	umount "$root/proc"
}

# install_tree ROOT DISK boots the system's own kernel, and lets it copy itself to the disk. A virtual machine does
# this, because volume groups and boot loaders must not appear on this computer.
install_tree() {
	local root=$1 disk=$2
	truncate -s 4G "$work/tree.ext4"
	mke2fs -q -t ext4 -d "$root" "$work/tree.ext4"
	truncate -s 64G "$disk"

	timeout 30m qemu-system-x86_64 -accel tcg,thread=multi -cpu Westmere -m 2048 -nodefaults -display none -no-reboot \
		-kernel "$root"/boot/vmlinuz-* -initrd "$root"/boot/initrd.img-* \
		-append "console=ttyS0 quiet panic=-1 mitigations=off noresume root=/dev/vdb rw init=/installer/install.sh" \
		-drive "if=virtio,format=raw,cache=unsafe,discard=unmap,detect-zeroes=unmap,file=$disk" \
		-drive "if=virtio,format=raw,cache=unsafe,file=$work/tree.ext4" \
		-serial "file:$work/console" </dev/null
	grep -q '^installation complete' "$work/console" || {
		tail -n 40 "$work/console"
		return 1
	}
}

work=$cache/work
if [ "${2-}" = --in-namespaces ]; then
	make_tree "$work/root"
	install_tree "$work/root" "$work/disk"
	exit
fi

mkdir -p "$cache"
exec {lock}>"$cache/lock"
flock "$lock"
stamp=$(cat "$here"/{build,configure,install,"$layout"}.sh | sha256sum)
if [ "$(cat "$cache/stamp" 2>/dev/null)" != "$stamp" ]; then
	echo "installing the disk that imitates $layout in $cache" >&2
	rm -rf "$cache/stamp" "$work"
	mkdir "$work"
	# With its own mount and PID namespaces, an interrupted build leaves no mount or process behind.
	setpriv --pdeathsig KILL unshare --mount --pid --fork --kill-child --mount-proc \
		bash "$0" "$layout" --in-namespaces >&2
	mv "$work/disk" "$cache/disk"
	rm -rf "$work"
	echo "$stamp" >"$cache/stamp"
	echo "installed after $SECONDS s" >&2
fi
echo "$cache/disk"
