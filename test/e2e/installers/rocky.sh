# Rocky Linux 9's minimal installation with settings of the CIS server profile, imitated with Debian 12, which has the
# same systemd and nearly the same firewalld and NetworkManager. It has no SELinux.
suite=bookworm
variant=minbase
packages="linux-image-cloud-amd64 auditd ca-certificates chrony dbus firewalld iproute2 kmod libpam-systemd netbase
	network-manager nftables procps sudo systemd-sysv tzdata udev xfsprogs"
kernel_options="apparmor=0 audit=1 audit_backlog_limit=8192"

boot_uuid=0b007000-0000-4000-8000-000000000003

configure() {
	cat >/etc/os-release.new <<-END
		PRETTY_NAME="Imitation of Rocky Linux 9.6"
		NAME="Rocky Linux"
		VERSION_ID="9.6"
		ID="rocky"
		ID_LIKE="rhel centos fedora"
	END
	mv /etc/os-release.new /etc/os-release
	echo localhost.localdomain >/etc/hostname
	cat >/etc/hosts <<-END
		127.0.0.1   localhost localhost.localdomain localhost4 localhost4.localdomain4
		::1         localhost localhost.localdomain localhost6 localhost6.localdomain6
	END
	cat >/etc/fstab <<-END
		/dev/mapper/rl-root     /           xfs    defaults                      0 0
		UUID=$boot_uuid /boot   xfs    defaults,nodev,nosuid         0 0
		/dev/mapper/rl-home     /home       xfs    defaults,nodev,noexec,nosuid  0 0
		/dev/mapper/rl-tmp      /tmp        xfs    defaults,nodev,noexec,nosuid  0 0
		/dev/mapper/rl-var      /var        xfs    defaults,nodev,nosuid         0 0
		/dev/mapper/rl-var_log  /var/log    xfs    defaults,nodev,noexec,nosuid  0 0
		/dev/mapper/rl-var_tmp  /var/tmp    xfs    defaults,nodev,noexec,nosuid  0 0
		/dev/mapper/rl-swap     none        swap   defaults                      0 0
		tmpfs                   /dev/shm    tmpfs  defaults,nodev,noexec,nosuid  0 0
	END
	echo RESUME=none >/etc/initramfs-tools/conf.d/resume
	install -m 600 /dev/stdin /etc/NetworkManager/system-connections/ens3.nmconnection <<-END
		[connection]
		id=ens3
		type=ethernet
		interface-name=ens3
		[ipv4]
		method=auto
		[ipv6]
		method=auto
	END

	# Rocky calls chrony's unit chronyd.service.
	systemctl --quiet disable chrony.service
	sed '/^Alias=/d' /lib/systemd/system/chrony.service >/lib/systemd/system/chronyd.service
	rm /lib/systemd/system/chrony.service /etc/init.d/chrony
	systemctl --quiet enable chronyd.service

	useradd --create-home --shell /bin/bash --groups sudo ops
	echo ops:ops | chpasswd
	# Rocky's sudo leaves /usr/local out of the PATH.
	sed -i 's|secure_path=.*|secure_path=/sbin:/bin:/usr/sbin:/usr/bin|' /etc/sudoers
	harden
}

harden() {
	sed -i 's/^UMASK.*/UMASK 077/; s/^USERGROUPS_ENAB.*/USERGROUPS_ENAB no/' /etc/login.defs
	echo 'session optional pam_umask.so' >>/etc/pam.d/common-session
	echo 'session optional pam_umask.so' >>/etc/pam.d/common-session-noninteractive
	echo 'umask 077' >/etc/profile.d/umask.sh
	echo 'Defaults use_pty, logfile=/var/log/sudo.log, timestamp_timeout=0' |
		install -m 440 /dev/stdin /etc/sudoers.d/cis
	cat >/etc/ssh/sshd_config.d/cis.conf <<-END
		PermitRootLogin no
		DisableForwarding yes
		MaxAuthTries 4
		MaxSessions 10
		MaxStartups 10:30:60
		LoginGraceTime 60
		ClientAliveInterval 300
		ClientAliveCountMax 1
		Banner /etc/issue.net
	END
	echo 'Authorized users only. All activity may be monitored and reported.' >/etc/issue.net
	cat >/etc/sysctl.d/60-cis.conf <<-END
		net.ipv4.ip_forward = 0
		net.ipv6.conf.all.forwarding = 0
		net.ipv4.conf.all.rp_filter = 1
		net.ipv4.conf.default.rp_filter = 1
		net.ipv4.conf.all.send_redirects = 0
		net.ipv4.conf.all.accept_redirects = 0
		kernel.yama.ptrace_scope = 1
	END
	cat >/etc/audit/rules.d/cis.rules <<-END
		-w /etc/sudoers -p wa -k scope
		-w /etc/hosts -p wa -k system-locale
		-a always,exit -F arch=b64 -S sethostname,setdomainname -k system-locale
		-a always,exit -F arch=b64 -S mount -F auid>=1000 -F auid!=unset -k mounts
		-a always,exit -F arch=b64 -S init_module,finit_module,delete_module -F auid>=1000 -F auid!=unset -k modules
		-e 2
	END
}

partition() {
	printf '%s\n' 'label: dos' ',1G,L,*' ',,lvm' | sfdisk --quiet /dev/vda
	mkfs.xfs -q -m "uuid=$boot_uuid" /dev/vda1
	vgcreate rl /dev/vda2
	for volume in root=15G home=5G tmp=2G var=25G var_log=5G var_tmp=2G swap=2G; do
		lvcreate --name "${volume%=*}" --size "${volume#*=}" rl
	done
	for volume in root home tmp var var_log var_tmp; do mkfs.xfs -q "/dev/rl/$volume"; done
	mkswap --quiet /dev/rl/swap
}
