# Makes a Debian with firewalld into a stranger: no package manager, no Python by its name, no nft and no iptables, and
# what else differs on Rocky Linux 9 as far as files can show it.
set -eu
mv "$(readlink -f /usr/bin/python3)" /usr/libexec/platform-python
sed -i '1s,^#!.*,#!/usr/libexec/platform-python,' /usr/sbin/firewalld /usr/bin/firewall-cmd
rm -rf /usr/bin/python* /usr/bin/apt* /usr/bin/dpkg* /usr/sbin/dpkg* /var/lib/dpkg /var/lib/apt /etc/apt \
	/etc/debian_version /etc/timezone /usr/sbin/nft /usr/sbin/ip*tables* /usr/sbin/xtables* /usr/lib/*/xtables
cat >/usr/lib/os-release <<'END'
NAME="Rocky Linux"
ID="rocky"
ID_LIKE="rhel centos fedora"
VERSION_ID="9.4"
PRETTY_NAME="Rocky Linux 9.4 (Blue Onyx)"
END
sed -i 's,secure_path=.*,secure_path=/sbin:/bin:/usr/sbin:/usr/bin,' /etc/sudoers
echo PATH=/usr/local/bin:/usr/bin:/usr/local/sbin:/usr/sbin >/etc/environment
echo 'f /run/NetworkManager/resolv.conf' >/etc/tmpfiles.d/resolver.conf
ln -sf /run/NetworkManager/resolv.conf /etc/resolv.conf
sync
