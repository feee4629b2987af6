# This POSIX shell script starts the agent if its binary is cached on the host, and otherwise reports what is
# needed to upload it. It prints one fact per line, prefixed with a token, so that other output is not mistaken
# for a fact. The caller sets t (the token), home, agents (DIGEST:BYTES of the binary for each platform), need (free
# bytes required to unpack one) and self (this process's status file, see proc(5)). The argument is the name prefix
# of upload directories.
#
# If the binary is cached, stat is the only other program that runs. Starting programs is the main cost here.
scratch=$1
LC_ALL=C
export LC_ALL
say() { echo; echo "$t $*"; }

# The cached binary is trusted because of its ownership: only root can have put it into directories that only root
# can write to. Agents write it atomically, synced and under its digest, so a power failure leaves all of it or
# nothing. The size is compared in case a file system does not guarantee that. The digest is not checked: that
# would cost every host 0.05 s per run (26 MB on a fast CPU; starting the agent takes 0.005 s) to detect damage
# that shows anyway. A binary that does not start is uploaded again.
trusted() {
	# The directories may be symbolic links to another disk, but the binary may not. No mode may have 020 or 002 set.
	# The sizes of the directories do not matter. "*" cannot match an extra line, because stat prints three.
	[ ! -h "$home/$digest" ] || return 1
	case "$(stat -L -c "%u %f %s" "${home%/*}" "$home" "$home/$digest" 2>/dev/null)" in
	"0 4"?[02468ace][014589cd]" "*"
0 4"?[02468ace][014589cd]" "*"
0 8"?[02468ace][014589cd]" $size") return 0 ;;
	esac
	return 1
}

# Determine the effective user ID (Uid: real, effective, …), which is what id -u prints.
user() {
	uid=
	{
		while read -r what real effective rest; do
			[ "$what" = Uid: ] && uid=$effective && break
		done <"$self"
	} 2>/dev/null
	[ "$uid" ] || uid=$(id -u)
}

# The shell reads this whole block before running it. Nothing may follow it, because the agent continues reading
# standard input where the shell stops.
main() {
	user
	say uid "$uid"
	sudo=
	command -v sudo >/dev/null 2>&1 && sudo=yes && say sudo

	# Candidate directories for the upload, in case the binary is not cached. Prefer disks, and local ones, because
	# root may be unable to read a home directory on a network file system.
	dirs="/var/tmp /tmp $HOME /run/user/$uid /dev/shm"
	[ "$uid" = 0 ] && dirs="$dirs /var/lib /run"

	# Remove directories left by sessions that could not clean up. Each name contains the ID of the process that would
	# remove it, and that process has the name prefix in its command line, as this one does.
	for dir in $dirs; do
		for old in "$dir/$scratch"*; do
			[ -d "$old" ] && [ -O "$old" ] && [ ! -h "$old" ] || continue
			process=${old#"$dir/$scratch"}
			grep -q "$scratch" "/proc/${process%%-*}/cmdline" 2>/dev/null || rm -rf "$old"
		done
	done

	# An agent caches only itself, so a cached binary is for this host's platform.
	for agent in $agents; do
		digest=${agent%:*} size=${agent#*:}
		if [ -x "$home/$digest" ] && { [ "$uid" = 0 ] || [ "$sudo" ]; } && trusted; then
			say runs
			[ "$uid" = 0 ] && exec "$home/$digest" agent "$t"
			exec sudo -S -p "kubewright-$t-password:" -- "$home/$digest" agent "$t"
		fi
	done

	umask 077
	command -v gzip >/dev/null 2>&1 && say gzip
	say system "$(uname -sm)"
	for dir in $dirs; do
		[ -d "$dir" ] || continue
		try=$dir/$scratch$$-$t
		if ! mkdir "$try" 2>/dev/null; then
			say dir readonly "$dir"
			continue
		fi
		trap 'rm -rf "$try"' 0
		free=$(stat -f -c '%a * %S / 1024' "$dir" 2>/dev/null)
		free=$((${free:-$need}))
		result=ok
		if [ "$free" -lt $((need / 1024)) ]; then
			result="full $dir $free"
		elif { echo '#!/bin/sh' && echo 'echo yes'; } >"$try/try" 2>/dev/null && chmod 700 "$try/try" &&
			[ "$("$try/try" </dev/null 2>/dev/null)" = yes ]; then
			result="ok $dir"
		else
			result="noexec $dir"
		fi
		rm -rf "$try"
		say dir $result
		[ "$result" = "ok $dir" ] && break
	done
	say end
	exit 0
}
main
