#!/bin/sh
# Makes the same packages for dpkg and for rpm, signs them, and serves them on port 8000 of this machine:
# /flat and /debian (suite "stable main") for apt, /rpm for dnf and zypper. /srv/right.asc is the key.
set -eu
mkdir -p /srv/flat /srv/rpm /srv/debian/dists/stable/main/binary-all /etc/rpm /root/build
cd /root/build
echo '%_dbpath /var/lib/rpm' >/etc/rpm/macros # Debian's rpm would use the home directory
for key in right wrong; do
	gpg --batch --passphrase '' --quick-generate-key $key rsa2048 sign never
	gpg --export --armor $key >/srv/$key.asc
done

# package NAME DEB-FIELD RPM-FIELD has the files in ./NAME, too.
package() {
	mkdir -p "$1/DEBIAN" "$1/usr/share"
	: >"$1/usr/share/$1"
	printf 'Package: %s\nVersion: 1\nArchitecture: all\nMaintainer: m\nDescription: d\n%b\n' "$1" "$2" >"$1/DEBIAN/control"
	dpkg-deb --build "$1" "/srv/flat/$1.deb"
	{
		printf 'Name: %s\nVersion: 1\nRelease: 1\nBuildArch: noarch\nLicense: MIT\nSummary: s\n%b\n' "$1" "$3"
		printf '%%description\n%%install\ncp -r %s/usr %%{buildroot}\n%%files\n' "$PWD/$1"
		find "$1/usr" -type f -printf '/usr/%P\n'
		cat "$1.scripts" 2>/dev/null || true
	} >"$1.spec"
	rpmbuild --quiet -bb --define '_rpmdir /srv/rpm' --define '__os_install_post %{nil}' "$1.spec"
}

# kw-client has a socket, as open-iscsi has. While there is a /run/stall, its installation stops halfway.
units=kw-client/usr/lib/systemd/system
mkdir -p $units kw-client/DEBIAN
printf '[Socket]\nListenStream=@kw-client\n[Install]\nWantedBy=sockets.target\n' >$units/kw-client.socket
printf '[Service]\nExecStart=sleep infinity\n' >$units/kw-client.service
stall='if [ -e /run/stall ]; then mv /run/stall /run/stalled; sleep infinity; fi'
enable='useradd --system kw-client; systemctl enable kw-client.socket'
disable='systemctl disable --now kw-client.socket || true'
printf '#!/bin/sh\n%s\n' "$stall" >kw-client/DEBIAN/preinst
printf '#!/bin/sh\n%s\n' "$enable; deb-systemd-invoke start kw-client.socket" >kw-client/DEBIAN/postinst
printf '#!/bin/sh\n%s\n' "$disable" >kw-client/DEBIAN/prerm
chmod 755 kw-client/DEBIAN/p*
printf '%%pre\n%s\n%%post\n%s\n%%preun\n%s\n' "$stall" "$enable" "$disable" >kw-client.scripts

package kw-client 'Depends: kw-lib\nRecommends: kw-tool' 'Requires: kw-lib\nRecommends: kw-tool'
package kw-lib 'Depends: kw-base\nProvides: kw-api' 'Requires: kw-base\nProvides: kw-api'
package kw-base '' ''
package kw-tool '' ''
package kw-theirs 'Depends: kw-api | kw-other' 'Requires: (kw-api or kw-other)'
package kw-old '' 'Provides: /bin/sh'
package kw-rival 'Conflicts: kw-old' 'Obsoletes: kw-old\nProvides: /bin/sh'

rpmsign --define '_gpg_name right' --define '__gpg /usr/bin/gpg' --addsign /srv/rpm/noarch/*.rpm
createrepo_c --quiet /srv/rpm
cp -r /srv/flat /srv/debian/pool
(cd /srv/flat && apt-ftparchive packages . >Packages)
(cd /srv/debian && apt-ftparchive packages pool >dists/stable/main/binary-all/Packages)
for dir in /srv/flat /srv/debian/dists/stable; do
	apt-ftparchive -o APT::FTPArchive::Release::Architectures=all release $dir >Release
	gpg --local-user right --clearsign --output $dir/InRelease Release
done
printf '[Service]\nExecStart=python3 -m http.server --directory /srv 8000\n' >/etc/systemd/system/repository.service

# The machine has kw-old from before, and an autoremove would take it.
dpkg --install /srv/flat/kw-old.deb
apt-mark auto kw-old
rpm --install /srv/rpm/noarch/kw-old-*.rpm
