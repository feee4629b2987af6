package e2e

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/bundle/debian/debiantest"
)

// sudoPath is the PATH that sudo sets on Debian and Ubuntu. It lacks Go.
const sudoPath = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"

// pathWith returns a directory with one shell script, for the start of a PATH.
func pathWith(t *testing.T, program, script string) string {
	t.Helper()
	dir := t.TempDir()
	noError(t, os.WriteFile(filepath.Join(dir, program), []byte("#!/bin/sh\n"+script+"\n"), 0o755))
	return dir
}

// nftWithout is a script that runs nft, but refuses rulesets with a word, as a kernel without that feature would.
func nftWithout(t *testing.T, word string) string {
	t.Helper()
	nft, err := exec.LookPath("nft")
	noError(t, err)
	return `rules=$(cat)
case $rules in *"` + word + `"*) echo "Error: Could not process rule: Operation not supported" >&2; exit 1 ;; esac
echo "$rules" | ` + nft + ` "$@"`
}

// TestDemoRefusesEarly expects the demo to name what a computer lacks before it compiles Kubewright.
func TestDemoRefusesEarly(t *testing.T) {
	for name, c := range map[string]struct{ program, script, want string }{
		"macOS":           {"uname", "echo Darwin", "Run it in a virtual machine"},
		"no root":         {"id", "echo 1000", `run "sudo make demo"`},
		"a full disk":     {"df", "echo 1", "only 1 GB are free"},
		"an older kernel": {"nft", nftWithout(t, "numgen"), "nft_numgen"},
	} {
		t.Run(name, func(t *testing.T) {
			bin := filepath.Join(t.TempDir(), "bin")
			r := run(t, "env", "PATH="+pathWith(t, c.program, c.script)+":"+os.Getenv("PATH"), "DEMO_SET=refused",
				"make", "-C", "../..", "demo", "BIN="+bin)
			mentions(t, r.stderr, c.want)
			if _, err := os.Stat(bin); r.code == 0 || err == nil {
				t.Errorf("make demo exited with %d, and built Kubewright: %t; want it to fail first", r.code, err == nil)
			}
		})
	}
}

// likeUbuntu runs in a mount namespace. It imitates the files by which programs tell Ubuntu 24.04 from Debian, replaces
// this computer's cache of root file systems with $DIR/cache, and runs its arguments.
const likeUbuntu = `set -e
cd "$DIR"
mkdir -p cache /var/cache/kubewright
printf 'ID=ubuntu\nID_LIKE=debian\nVERSION_CODENAME=noble\n' >os-release
cp -a /etc/apt apt
rm -rf apt/sources.list.d/*
echo '# Ubuntu sources have moved to /etc/apt/sources.list.d/ubuntu.sources' >apt/sources.list
mount --bind os-release /etc/os-release
mount --bind apt /etc/apt
mount --bind cache /var/cache/kubewright
exec "$@"`

// TestMachinesOnUbuntuInWSL2 prepares the demo on a computer without Debian's package sources, whose kernel has no
// bridge rules, and starts machines there.
func TestMachinesOnUbuntuInWSL2(t *testing.T) {
	dir := t.TempDir()
	f := newFixture(t, "ubuntu")
	path := "PATH=" + pathWith(t, "nft", nftWithout(t, "table bridge")) + ":" + os.Getenv("PATH")
	mirror := strings.TrimPrefix(debiantest.Mirror(t), "debian=")
	must(t, "env", path, "DIR="+dir, "unshare", "--mount", "sh", "-c", likeUbuntu, "sh",
		buildProgram(t, "../../tools/preparedemo"), "-debian-mirror", mirror)

	machines := []string{path, kubewright, "machines", "--set", f.Name(), "--cache-dir", dir + "/cache"}
	if r := run(t, "env", append(machines, "up", "--count", "2")...); r.code != 0 ||
		strings.Contains(r.stderr, "building") {
		t.Fatalf("machines up exited with %d; want it to use the prepared root file system:\n%s", r.code, r.stderr)
	}
	mentions(t, f.on(t, "m1", "cat /etc/os-release"), "VERSION_CODENAME=bookworm")

	mentions(t, run(t, "env", append(machines, "cut", "m1", "m2")...).stderr, "CONFIG_NF_TABLES_BRIDGE")
	must(t, "env", append(machines, "restart", "m2")...) // the refused partition was not stored
	f.on(t, "m1", "ping -c 1 -w 10 "+f.address(t, "m2"))
}
