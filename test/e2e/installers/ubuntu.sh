# Ubuntu Server 26.04's installer with its default storage layout, imitated with Debian 13. The network is a bond under
# a bridge, which is named as MAAS and Juju name it. cloud-init stays enabled, as in Ubuntu's cloud images.
suite=trixie
variant=important
packages="linux-image-cloud-amd64 apparmor ca-certificates chrony cloud-init dbus libpam-systemd multipath-tools
	needrestart netplan.io rust-coreutils sudo sudo-rs systemd-resolved ufw unattended-upgrades"
kernel_options=

boot_uuid=0b007000-0000-4000-8000-000000000002

configure() {
	cat >/etc/os-release.new <<-END
		PRETTY_NAME="Imitation of Ubuntu 26.04 LTS"
		NAME="Ubuntu"
		VERSION_ID="26.04"
		VERSION_CODENAME=resolute
		ID=ubuntu
		ID_LIKE=debian
	END
	mv /etc/os-release.new /etc/os-release
	echo ubuntu >/etc/hostname
	printf '127.0.0.1 localhost\n127.0.1.1 ubuntu\n::1 ip6-localhost ip6-loopback\n' >/etc/hosts
	ln -sf ../run/systemd/resolve/stub-resolv.conf /etc/resolv.conf
	cat >/etc/fstab <<-END
		/dev/mapper/ubuntu--vg-ubuntu--lv / ext4 defaults 0 1
		/dev/disk/by-uuid/$boot_uuid /boot ext4 defaults 0 1
		/swap.img	none	swap	sw	0	0
	END
	echo RESUME=none >/etc/initramfs-tools/conf.d/resume
	printf 'defaults {\n    user_friendly_names yes\n}\n' >/etc/multipath.conf

	configure_cloud_init
	systemctl --quiet disable networking.service ssh.service
	systemctl --quiet enable systemd-networkd.service ssh.socket

	# Ubuntu's needrestart restarts services without asking.
	echo '$nrconf{restart} = "a";' >/etc/needrestart/conf.d/automatic.conf
	printf 'APT::Periodic::%s "1";\n' Update-Package-Lists Unattended-Upgrade >/etc/apt/apt.conf.d/20auto-upgrades

	# Ubuntu keeps GNU's cp, mv and rm.
	ln -sf "$(realpath /usr/bin/sudo-rs)" /usr/bin/sudo
	for program in /usr/lib/cargo/bin/coreutils/*; do
		case ${program##*/} in cp | mv | rm) continue ;; esac
		[ ! -e "/usr/bin/${program##*/}" ] || ln -sf "$program" "/usr/bin/${program##*/}"
	done
}

configure_cloud_init() {
	local seed=/var/lib/cloud/seed/nocloud
	echo 'datasource_list: [NoCloud, None]' >/etc/cloud/cloud.cfg.d/90_dpkg.cfg
	echo 'system_info: {network: {renderers: [netplan], activators: [netplan]}}' >/etc/cloud/cloud.cfg.d/91_netplan.cfg
	mkdir -p $seed
	printf 'instance-id: imitation\nlocal-hostname: ubuntu\n' >$seed/meta-data
	cat >$seed/user-data <<-END
		#cloud-config
		manage_etc_hosts: true
		ssh_pwauth: true
		ssh_genkeytypes: [ed25519]
		apt: {preserve_sources_list: true}
		users: [{name: ops, groups: [sudo], shell: /bin/bash, lock_passwd: false, plain_text_passwd: ops}]
	END
	cat >$seed/network-config <<-END
		version: 2
		ethernets: {ens3: {}, ens4: {}}
		bonds: {bond0: {interfaces: [ens3, ens4], parameters: {mode: active-backup, mii-monitor-interval: 100}}}
		bridges: {br-bond0: {interfaces: [bond0], dhcp4: true, parameters: {stp: false, forward-delay: 0}}}
	END
}

partition() {
	printf '%s\n' 'label: gpt' ',1M,21686148-6449-6E6F-744E-656564454649' ',2G,L' ',,L' | sfdisk --quiet /dev/vda
	# The option keeps the kernel from filling the inode tables in the background of every test.
	mkfs.ext4 -q -E assume_storage_prezeroed=1 -U "$boot_uuid" /dev/vda2
	vgcreate ubuntu-vg /dev/vda3
	lvcreate --name ubuntu-lv --extents 50%VG ubuntu-vg
	mkfs.ext4 -q -E assume_storage_prezeroed=1 /dev/ubuntu-vg/ubuntu-lv
}
