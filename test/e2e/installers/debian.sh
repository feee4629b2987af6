# Debian 12's installer with "Guided - use entire disk and set up LVM", "Separate /home, /var, and /tmp partitions", an
# empty root password, and the tasks "SSH server" and "standard system utilities". The sizes follow its recipe "multi"
# for a disk of 64 GB.
suite=bookworm
variant=standard
packages="linux-image-amd64 apparmor sudo"
kernel_options=quiet

boot_uuid=0b007000-0000-4000-8000-000000000001

configure() {
	echo debian >/etc/hostname
	cat >/etc/hosts <<-END
		127.0.0.1	localhost
		127.0.1.1	debian.example.test	debian

		# The following lines are desirable for IPv6 capable hosts
		::1     localhost ip6-localhost ip6-loopback
		ff02::1 ip6-allnodes
		ff02::2 ip6-allrouters
	END
	cat >/etc/network/interfaces <<-END
		source /etc/network/interfaces.d/*

		auto lo
		iface lo inet loopback

		allow-hotplug ens3
		iface ens3 inet dhcp
	END
	cat >/etc/fstab <<-END
		/dev/mapper/debian--vg-root /               ext4    errors=remount-ro 0       1
		UUID=$boot_uuid /boot           ext2    defaults        0       2
		/dev/mapper/debian--vg-home /home           ext4    defaults        0       2
		/dev/mapper/debian--vg-tmp /tmp            ext4    defaults        0       2
		/dev/mapper/debian--vg-var /var            ext4    defaults        0       2
		/dev/mapper/debian--vg-swap_1 none            swap    sw              0       0
	END
	echo RESUME=/dev/mapper/debian--vg-swap_1 >/etc/initramfs-tools/conf.d/resume

	useradd --create-home --shell /bin/bash --groups sudo ops
	echo ops:ops | chpasswd
}

partition() {
	printf '%s\n' 'label: dos' ',487M,L,*' ',,lvm' | sfdisk --quiet /dev/vda
	mkfs.ext2 -q -U "$boot_uuid" /dev/vda1
	vgcreate debian-vg /dev/vda2
	for volume in root=12G var=4300M swap_1=976M tmp=800M home=40G; do
		lvcreate --name "${volume%=*}" --size "${volume#*=}" debian-vg
	done
	for volume in root var tmp home; do
		# Otherwise the kernel fills the inode tables in the background of every test.
		mkfs.ext4 -q -E assume_storage_prezeroed=1 "/dev/debian-vg/$volume"
	done
	mkswap --quiet /dev/debian-vg/swap_1
}
