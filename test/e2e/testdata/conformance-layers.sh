#!/bin/sh
# Writes the layers of the conformance suite's images as NAME.tar to the current directory. They follow the Dockerfiles
# in Kubernetes' test/images, with Debian's packages in place of Alpine's.
#
# Usage: conformance-layers.sh PROGRAMS IMAGES
#   PROGRAMS  a directory with agnhost, nonewprivs and sample-apiserver
#   IMAGES    Kubernetes' test/images
set -eu
programs=$1 images=$2
umask 022

sources=/etc/apt/sources.list.d/debian.sources
[ -s $sources ] || sources=/etc/apt/sources.list

# unpack NAME PACKAGES unpacks Debian packages, and adds BusyBox's version of each command that they lack. Package
# scripts do not run.
unpack() {
	mmdebstrap --mode=root --variant=extract --include="base-files,busybox,$2" '' "$1" $sources
	rm -rf "$1"/dev/* "$1"/usr/share/doc "$1"/usr/share/locale "$1"/usr/share/man "$1"/var/cache/* "$1"/var/lib/*
	busybox=$(chroot "$1" busybox which busybox)
	for applet in $(chroot "$1" busybox --list); do
		[ -e "$1/bin/$applet" ] || ln -s "$busybox" "$1/bin/$applet"
	done
	echo 'hosts: files dns' >"$1/etc/nsswitch.conf"
	printf '%s\n' root:x:0:0::/root:/bin/sh nobody:x:65534:65534::/:/bin/false >"$1/etc/passwd"
	printf '%s\n' root:x:0: nogroup:x:65534: >"$1/etc/group"
}

# Debian patches BusyBox's shell to drop variables with names such as data-1, which the ConfigMap cases set. Another
# shell cannot replace it, because one case compares BusyBox's error message. The shell is therefore compiled from the
# unpatched archive in Debian's source package.
unpack busybox netbase
mkdir -p shell/sources shell/lists/partial
sed 's/^Types:.*/Types: deb-src/; s/^deb /deb-src /' $sources >"shell/sources/${sources##*/}"
(
	cd shell
	set -- -o Dir::Etc::SourceList=/dev/null -o "Dir::Etc::SourceParts=$PWD/sources" \
		-o "Dir::State::Lists=$PWD/lists" -o "Dir::Cache=$PWD"
	apt-get "$@" update
	apt-get "$@" source --download-only busybox
	cat busybox_*.orig.tar.bz2 | chroot ../busybox busybox bzcat | tar -x --strip-components=1
	make defconfig >/dev/null
	./make_single_applets.sh ASH
)
mv shell/busybox_ASH busybox/bin/sh
rm -rf shell

unpack tools bash,bind9-dnsutils,curl,iproute2,libc-bin,netbase,netcat-openbsd,nginx,socat
ln -sf nc.openbsd tools/bin/nc
mkdir -p tools/var/lib/nginx tools/var/log/nginx
echo 'daemon off; events {} http { server { listen 80; root /usr/share/nginx/html; } }' >tools/etc/nginx/nginx.conf

mkdir -p agnhost/uploads agnhost/etc
cp "$programs/agnhost" "$images/agnhost/porter/localhost.crt" "$images/agnhost/porter/localhost.key" agnhost
ln -s agnhost agnhost/agnhost-2
{ cat tools/etc/passwd && echo user-defined-in-image:x:1000:1000::/:/bin/sh; } >agnhost/etc/passwd
{ cat tools/etc/group && printf '%s\n' user-defined-in-image:x:1000: \
	group-defined-in-image:x:50000:user-defined-in-image; } >agnhost/etc/group

for name in kitten nautilus; do
	mkdir $name
	cp "$images/$name/html/"* $name
done
# The ImageVolume case mounts kitten, and recognises it by these words.
mkdir kitten/etc
echo 'NAME="A Debian substitute for Alpine Linux"' >kitten/etc/os-release

install -D -m 6755 "$programs/nonewprivs" nonewprivs/usr/local/bin/nnp
install -D "$programs/sample-apiserver" sample-apiserver/sample-apiserver

for layer in */; do
	tar -C "$layer" -cf "${layer%/}.tar" .
	rm -rf "$layer"
done
