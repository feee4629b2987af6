#!/bin/bash
# vm-run.sh - run one command as root in a throw-away Debian VM.
#
#   vm-run.sh DIR COMMAND...
#
# The VM runs Debian's stock cloud kernel; cgroup v2 is its only cgroup
# hierarchy unless VM_CGROUP=v1 asks for the older ones. A private copy of DIR is at /work-in (writable, but nothing comes
# back). COMMAND is run by bash, with /work-in as its current directory; its
# stdout and stderr come out on stdout, its exit code becomes ours.
# 124: timeout, 125: the VM could not be built or died before COMMAND ended.
#
# Needs on the host: root, qemu-system-x86, mmdebstrap, e2fsprogs, util-linux;
# for arm64, qemu-system-arm and qemu-user-static instead of the first two.
# The first run builds a kernel and a root image into VM_CACHE; nothing is
# installed on the host. Every run starts from that same, unmodified image.
#
# Environment (defaults):
#   VM_ARCH     amd64 or arm64, which is always emulated
#   VM_SELINUX  if set, the VM is Debian 13 with SELinux in permissive mode instead of AppArmor (amd64 only)
#   VM_CACHE    /var/cache/kubewright/vm, vm-arm64 or vm-selinux
#   VM_TIMEOUT  1800 (seconds; includes the boot, but not building the cache)
#   VM_MEM      4096 (MiB);  VM_CPUS  2
#   VM_ACCEL    kvm or tcg; by default kvm if it can boot the VM's kernel
#   VM_BOOT     further kernel parameters
#   VM_CGROUP   the VM's cgroup version, v2 or v1
#   VM_TMP      scratch space for the VM's disks (/var/tmp)
#   VM_LOG      keep the kernel's and systemd's console output in this file
#   VM_TAP      a tap device that becomes its eth0; without one it has no network
#   VM_MAC      the MAC address of its eth0, which also gives it a machine ID of its own
#   VM_NETNS    the path of the network namespace that contains VM_TAP
#   VM_REBOOT   if set, a reboot keeps the disks and runs COMMAND again; otherwise it ends the VM
set -euo pipefail

suite=bookworm
packages=systemd,systemd-sysv,udev,dbus,systemd-container,nftables,iproute2,\
iputils-ping,fdisk,kmod,procps,openssh-client,mmdebstrap,util-linux,e2fsprogs,mount,\
ca-certificates,openssh-server,systemd-timesyncd,ufw,apparmor,wireguard-tools
sources=/etc/apt/sources.list.d/debian.sources
[ -e "$sources" ] || sources=/etc/apt/sources.list

die() { echo "vm-run: $*" >&2; exit 125; }

# console is the kernel's console, and terminal carries the command's output.
arch=${VM_ARCH:-amd64}
case $arch in
amd64)
	cache=${VM_CACHE:-/var/cache/kubewright/vm}
	qemu=qemu-system-x86_64 console=ttyS0 terminal=ttyS1 modules="virtio_pci virtio_blk"
	tools=mmdebstrap toolPackages="qemu-system-x86 mmdebstrap"
	;;
arm64)
	cache=${VM_CACHE:-/var/cache/kubewright/vm-arm64}
	qemu=qemu-system-aarch64 console=ttyAMA0 terminal=hvc0 modules="virtio_pci virtio_blk virtio_console virtio_net"
	tools="qemu-aarch64-static ssh-keygen" toolPackages="qemu-system-arm qemu-user-static openssh-client"
	packages="?essential usr-is-merged mawk systemd systemd-sysv udev dbus iproute2 kmod procps mount e2fsprogs
		openssh-server netbase ca-certificates"
	;;
*) die "VM_ARCH=$arch: want amd64 or arm64" ;;
esac

# Debian 12's policy has no container module. SELinux logs denials only if auditing is on.
security=audit=0
if [ -n "${VM_SELINUX:-}" ]; then
	[ "$arch" = amd64 ] || die "VM_SELINUX needs VM_ARCH=amd64"
	cache=${VM_CACHE:-/var/cache/kubewright/vm-selinux}
	suite=trixie security="security=selinux audit=1 quiet"
	packages=systemd,systemd-sysv,udev,dbus,iproute2,kmod,procps,mount,ca-certificates,openssh-server,\
libpam-systemd,tzdata,selinux-policy-default
fi

# guest ROOT PROGRAM ARGUMENT...: run one program of the VM's architecture in ROOT.
# The emulator is not registered with the kernel, so an arm64 program cannot start others.
guest() {
	local root=$1
	shift
	if [ "$arch" = amd64 ]; then chroot "$root" "$@"; return; fi
	cp "$(type -P qemu-aarch64-static)" "$root/emulator"
	chroot "$root" /emulator "$@"
	rm "$root/emulator"
}

# private_apt DIR: make apt use arm64 packages, and a state in DIR in which nothing is installed.
private_apt() {
	mkdir -p "$1"/lists/partial "$1"/archives/partial "$1/sources"
	cp "$sources" "$1/sources/"
	: >"$1/status"
	cat >"$1/apt.conf" <<-CONF
		Dir::State "$1"; Dir::State::status "$1/status"; Dir::Cache "$1";
		Dir::Etc::SourceList "/dev/null"; Dir::Etc::SourceParts "$1/sources";
		APT::Architecture "arm64"; APT::Architectures { "arm64"; };
		APT::Sandbox::User "root"; Acquire::Languages "none";
	CONF
	export APT_CONFIG=$1/apt.conf
	apt-get -qq update --error-on=any
}

# unpack_root ROOT APTDIR: unpack the packages without running their installation scripts, which would take
# minutes in the VM, and write what those scripts would have. systemd adds its own users at boot.
unpack_root() {
	local root=$1 f
	set -f
	apt-get -qq install --download-only --no-install-recommends $packages
	set +f
	mkdir -p "$root"/usr/{bin,sbin,lib}
	ln -s usr/bin usr/sbin usr/lib "$root/"
	for f in "$2"/archives/*.deb; do dpkg-deb --fsys-tarfile "$f" | tar -x --keep-directory-symlink -C "$root"; done

	rm -rf "$root"/var/{run,lock}
	ln -s /run /run/lock "$root/var/"
	mkdir -p "$root"/{opt,mnt,usr/local/{bin,sbin},var/lib/dpkg/updates,etc/modules-load.d} \
		"$root/etc/systemd/system/multi-user.target.wants"
	touch "$root"/{etc/fstab,var/lib/dpkg/status}
	ln -s mawk "$root/usr/bin/awk"
	# Without this file, Kubewright would install the package, which needs a complete dpkg database.
	cat "$root"/usr/share/ca-certificates/mozilla/* >"$root/etc/ssl/certs/ca-certificates.crt"
	cp "$root/usr/share/libc-bin/nsswitch.conf" "$root/etc/"
	cp "$root/usr/share/base-passwd/passwd.master" "$root/etc/passwd"
	cp "$root/usr/share/base-passwd/group.master" "$root/etc/group"
	echo 'sshd:*:100:65534::/run/sshd:/usr/sbin/nologin' >>"$root/etc/passwd"
	ssh-keygen -q -t ed25519 -N '' -C vm -f "$root/etc/ssh/ssh_host_ed25519_key"
	printf 'HostKey /etc/ssh/ssh_host_ed25519_key\nUsePAM no\nSubsystem sftp internal-sftp\n' >"$root/etc/ssh/sshd_config"
	ln -s /lib/systemd/system/ssh.service "$root/etc/systemd/system/multi-user.target.wants/"
	ln -s /dev/null "$root/etc/systemd/system/systemd-hwdb-update.service"
}

# build OUT: make OUT/{vmlinuz,initrd,root.ext4,accel}.
build() {
	local out=$1 root=$1/root ird=$1/initrd.d kver m

	# Kernel and busybox are only unpacked, never installed.
	mkdir -p "$out/deb" "$ird/bin"
	[ "$arch" = amd64 ] || private_apt "$out/apt"
	kver=$(apt-cache depends "linux-image-cloud-$arch" | sed -n 's/.*Depends: linux-image-//p')
	(cd "$out/deb" && apt-get -q -o APT::Sandbox::User=root download "linux-image-$kver" busybox-static)
	for m in "$out"/deb/*.deb; do dpkg-deb -x "$m" "$out/deb"; done
	cp "$out/deb/boot/vmlinuz-$kver" "$out/vmlinuz"

	# Root file system, with all of the kernel's modules.
	if [ "$arch" = amd64 ]; then
		sed "s/bookworm/$suite/g" "$sources" >"$out/deb/${sources##*/}"
		mmdebstrap --quiet --variant=minbase --include="$packages" "$suite" "$root" "$out/deb/${sources##*/}"
	else
		unpack_root "$root" "$out/apt"
	fi
	cp -a "$out/deb/lib/modules" "$root/usr/lib/"
	guest "$root" /sbin/depmod "$kver"

	# ext4 is built into this kernel, virtio is not: an initramfs loads the
	# virtio modules, in the order of their dependencies, and mounts the root.
	cp "$out/deb/bin/busybox" "$ird/bin/"
	guest "$root" /sbin/modprobe --set-version "$kver" --all --show-depends $modules >"$out/insmod"
	while read -r _ m; do cp "$root$m" "$ird/"; done <"$out/insmod"
	{
		echo '#!/bin/busybox sh'
		echo '/bin/busybox --install -s /bin; export PATH=/bin; mkdir -p /dev /new'
		echo 'mount -t devtmpfs dev /dev'
		awk '!done[$2]++' "$out/insmod" | sed 's,/.*/,/,'
		echo 'mount -t ext4 /dev/vda /new && mount --move /dev /new/dev && exec switch_root /new /sbin/init'
		echo 'echo "vm-run: no root file system"; poweroff -f'
	} >"$ird/init"
	chmod +x "$ird/init"
	m=$(cd "$ird" && find .)
	guest "$ird" /bin/busybox cpio --quiet -o -H newc <<<"$m" >"$out/initrd"

	# Settings.
	echo vm >"$root/etc/hostname"
	printf '127.0.0.1 localhost vm\n::1 localhost\n' >"$root/etc/hosts"
	tr -d - </proc/sys/kernel/random/uuid >"$root/etc/machine-id" # else each boot is a first boot
	echo br_netfilter >"$root/etc/modules-load.d/vm.conf"         # the others load on demand
	# No login prompts, no housekeeping.
	for m in getty.target apt-daily.timer apt-daily-upgrade.timer dpkg-db-backup.timer \
		e2scrub_all.timer e2scrub_reap.service fstrim.timer systemd-networkd-wait-online.service; do
		ln -sf /dev/null "$root/etc/systemd/system/$m"
	done
	mkdir "$root/work-in"
	cat >"$root/etc/systemd/system/vm-job.service" <<-UNIT
		[Unit]
		Description=The command of vm-run.sh
		[Service]
		Environment=HOME=/root TERM=dumb
		ExecStart=/usr/local/sbin/vm-job
		StandardOutput=tty
		StandardError=inherit
		TTYPath=/dev/$terminal
		Delegate=yes
		OOMPolicy=continue
		TasksMax=infinity
		LimitNOFILE=1048576
	UNIT
	ln -s ../vm-job.service "$root/etc/systemd/system/multi-user.target.wants/"
	# /dev/vdc is the job disk: the command on the way in, "exit=N" on the
	# way out. stty, by the way, waits until all output has been sent.
	sed "s/TERMINAL/$terminal/" >"$root/usr/local/sbin/vm-job" <<-'JOB'
		#!/bin/bash
		stty -F /dev/TERMINAL raw
		mount /dev/vdb /work-in && cd /work-in && tr -d '\0' </dev/vdc >/run/vm-command &&
			bash /run/vm-command </dev/null
		rc=$?
		printf 'exit=%d\n' $rc | dd of=/dev/vdc conv=fsync status=none
		stty -F /dev/TERMINAL raw
		exec systemctl poweroff --force --force &>/dev/null
	JOB
	chmod +x "$root/usr/local/sbin/vm-job"
	# Label the files here, which would take minutes in the VM. mke2fs copies the labels.
	[ -z "${VM_SELINUX:-}" ] ||
		chroot "$root" setfiles -m -F /etc/selinux/default/contexts/files/file_contexts /
	truncate -s 16G "$out/root.ext4" # sparse
	mke2fs -q -t ext4 -m 0 -d "$root" "$out/root.ext4"

	# /dev/kvm may exist and still not run a stock kernel (nested or PVM hosts).
	echo tcg >"$out/accel"
	if [ "$arch" = amd64 ] && [ -w /dev/kvm ] && timeout 10 "$qemu" -accel kvm -cpu host -m 512 -nodefaults \
		-display none -serial stdio -no-reboot -kernel "$out/vmlinuz" \
		-append "console=ttyS0 panic=-1" </dev/null 2>&1 | grep 'Kernel panic.*root fs' >/dev/null; then
		echo kvm >"$out/accel"
	fi
	rm -rf "$root" "$ird" "$out/deb" "$out/insmod" "$out/apt"
}

# Internal: run the build. The caller below puts it in its own namespaces.
if [ "${1-}" = --build ]; then build "$2"; exit; fi

[ $# -ge 2 ] && [ -d "$1" ] || die "usage: vm-run.sh DIR COMMAND..."
[ "$(id -u)" = 0 ] || die "must be root"
for c in $qemu $tools mke2fs setpriv; do
	type -P $c >/dev/null || die "$c is missing (apt-get install $toolPackages e2fsprogs util-linux)"
done
dir=$1
shift

# On exit, stop the child and remove temporary files. If this script is killed
# with SIGKILL, the kernel stops the child (pdeathsig).
tmp= pid= sig=
cleanup() {
	trap '' INT TERM HUP
	[ -z "$pid" ] || { kill -s "$sig" "$pid" && wait "$pid"; } 2>/dev/null || :
	[ -z "$tmp" ] || rm -rf "$tmp"
}
trap cleanup EXIT
trap 'exit 130' INT
trap 'exit 143' TERM HUP

# bg SIGNAL COMMAND... starts a child that SIGNAL stops; finish waits for it.
# The child runs in the background, because bash runs no traps while it waits
# for a foreground command.
bg() { sig=$1; shift; setpriv --pdeathsig "$sig" "$@" & pid=$!; }
finish() { local rc=0; wait "$pid" || rc=$?; pid=; return $rc; }

# Rebuild the cache when its inputs change.
stamp=$({ declare -f build guest private_apt unpack_root; echo "$suite $packages $modules $terminal"; } | sha256sum)
mkdir -p "$cache"
exec {lock}>"$cache/lock"
flock "$lock"
if [ "$(cat "$cache/stamp" 2>/dev/null)" != "$stamp" ]; then
	echo "vm-run: building the VM image in $cache" >&2
	rm -rf "$cache"/new.* "$cache/stamp"
	tmp=$(mktemp -d "$cache/new.XXXXXX")
	# Own mount and PID namespaces: an interrupted mmdebstrap leaves nothing
	# behind. (KILL, as unshare ignores TERM; timeout below passes TERM on.)
	bg KILL unshare --mount --pid --fork --kill-child --mount-proc bash "$0" --build "$tmp" >&2
	finish || die "building the VM image failed"
	mv -f "$tmp"/* "$cache/"
	rm -rf "$tmp"
	echo "$stamp" >"$cache/stamp"
	echo "vm-run: the VM image is ready after $SECONDS s" >&2
fi

# Remove the directories of runs that were killed, which are no longer locked.
for old in "${VM_TMP:=/var/tmp}"/vm-run.*/; do
	[ ! -d "$old" ] || flock -n "$old" rm -rf "$old" || :
done
tmp=$(mktemp -d "$VM_TMP/vm-run.XXXXXX")
exec {hold}<"$tmp"
flock "$hold"
exec {lock}>&-

# Disks: /work-in with some free space, and the job disk.
size=$(($(du -sm "$dir" | cut -f1) * 5 / 4 + 1024))
files=$(find "$dir" -printf . | wc -c)
truncate -s "${size}M" "$tmp/work"
mke2fs -q -t ext4 -m 0 -N $((files + 10000)) -d "$dir" "$tmp/work"
printf '#!/bin/bash\n%s\n' "$*" >"$tmp/job"
truncate -s 1M "$tmp/job"

output=(-serial stdio) boot=
case $arch/${VM_ACCEL:-$(cat "$cache/accel")} in
arm64/*)
	# The Cortex-A72 lacks pointer authentication and SVE, which are slow to emulate. The board has one serial port.
	accel=(-machine virt,gic-version=3 -accel tcg,thread=multi -cpu cortex-a72)
	output=(-chardev stdio,id=output -device virtio-serial-pci -device virtconsole,chardev=output)
	boot="cryptomgr.notests apparmor=0"
	;;
*/kvm) accel=(-accel kvm -cpu host) ;;
# These features are slow to emulate.
*) accel=(-accel tcg,thread=multi -cpu max,la57=off,svm=off,erms=off,fsrm=off,smap=off,pku=off,pks=off,mpx=off) ;;
esac
case ${VM_CGROUP:-v2} in
v2) groups=cgroup_no_v1=all ;;
v1) groups="systemd.unified_cgroup_hierarchy=0 SYSTEMD_CGROUP_ENABLE_LEGACY_FORCE=1" ;;
*) die "VM_CGROUP=$VM_CGROUP: want v1 or v2" ;;
esac
[ -z "${VM_MAC:-}" ] || boot+=" systemd.machine_id=$(md5sum <<<"$VM_MAC" | cut -c1-32)"
drive=if=virtio,format=raw,cache=unsafe
options=()
[ -n "${VM_REBOOT:-}" ] || options+=(-no-reboot)
[ -z "${VM_TAP:-}" ] || options+=(-netdev "tap,id=net,ifname=$VM_TAP,script=no,downscript=no"
	-device "virtio-net-pci,netdev=net,romfile=${VM_MAC:+,mac=$VM_MAC}")

# The console goes to a file, which can be read while the VM runs. The command's output goes
# through cat, because qemu makes its stdout non-blocking, which would affect
# other processes that share it.
log=${VM_LOG:-$tmp/console}
exec {out}> >(exec cat)
cat=$!
TMPDIR=$tmp bg TERM timeout -k 5 "${VM_TIMEOUT:-1800}" ${VM_NETNS:+nsenter "--net=$VM_NETNS"} \
	"$qemu" "${accel[@]}" \
	-smp "${VM_CPUS:-2}" -m "${VM_MEM:-4096}" -nodefaults -display none "${options[@]}" \
	-kernel "$cache/vmlinuz" -initrd "$cache/initrd" \
	-append "console=$console panic=-1 mitigations=off $security $groups net.ifnames=0 $boot ${VM_BOOT:-}" \
	-drive "$drive,snapshot=on,file=$cache/root.ext4" \
	-drive "$drive,file=$tmp/work" -drive "$drive,file=$tmp/job" \
	-serial "file:$log" "${output[@]}" </dev/null >&"$out"
exec {out}>&-
rc=0
finish || rc=$?
wait "$cat" || :

if result=$(head -n 1 "$tmp/job" | tr -d '\0') && [[ $result =~ ^exit=([0-9]+)$ ]]; then
	exit "${BASH_REMATCH[1]}"
fi
echo "vm-run: no exit code from the VM (qemu: $rc); the end of its console:" >&2
tail -n 20 "$log" >&2 || :
[ $rc = 124 ] || [ $rc = 137 ] || rc=125
[ $rc = 125 ] || rc=124
exit $rc
