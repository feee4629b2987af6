package e2e

import (
	"context"
	_ "embed"
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/engine/event"
	"github.com/kubewright/kubewright/internal/machines"
	"github.com/kubewright/kubewright/test/e2e/testlog"
)

//go:embed testdata/repository.sh
var repositoryScript string

// packageManager holds the scripts with which a test drives one package manager. They find the repository's URL in
// $url.
type packageManager struct {
	name, path string // path is the repository's URL path
	// only makes this the package manager that Kubewright detects. sources adds the repository to the machine's own
	// sources.
	only, sources string
	// list prints the test's packages and keys, theirs installs a package as an administrator would, and erase removes
	// packages.
	list, theirs, erase string
	lock                string // the lock file
}

func packageManagers() []packageManager {
	rpm := func(name, hide, repos, lock string) packageManager {
		return packageManager{name: name, path: "/rpm", only: "rm -f " + hide, lock: lock,
			sources: "mkdir -p " + repos + `; printf "[own]\nname=own\nbaseurl=$url/rpm\ngpgcheck=0\n" >` + repos +
				"/own.repo",
			list: `rpm -qa --qf '%{NAME}\n'`, theirs: "rpm -i /srv/rpm/noarch/kw-theirs-*", erase: "rpm -e"}
	}

	return []packageManager{
		{name: "apt", path: "/flat", only: "true", lock: "/var/lib/dpkg/lock-frontend",
			// The second source is deliberately broken.
			sources: `printf "deb [signed-by=/srv/right.asc] $url/%s ./\n" flat gone >/etc/apt/sources.list`,
			list:    `dpkg-query -W -f '${Package} ${Version}\n' 'kw-*' | sed -n 's/ 1$//p'`,
			theirs:  "dpkg -i /srv/flat/kw-theirs.deb", erase: "dpkg --purge"},
		rpm("dnf", "/usr/bin/apt-get", "/etc/yum.repos.d", "/var/lib/rpm/.rpm.lock"),
		rpm("zypper", "/usr/bin/apt-get /usr/bin/dnf", "/etc/zypp/repos.d", "/var/lib/rpm/.rpm.lock"),
	}
}

// packageHost is the machine m1 with one package manager.
type packageHost struct {
	operator
	packageManager
	url string
}

// requestPackages writes a cluster file that requests the named packages.
func (h packageHost) requestPackages(t *testing.T, names, more string) {
	t.Helper()
	h.write(t, filepath.Join(h.dir, "cluster.yaml"), h.file(t,
		fmt.Sprintf("hostPreparation: {packageManagers: {%s: {packages: [%s], %s}}}\n", h.name, names, more)))
}

func (h packageHost) checkInstalled(t *testing.T, want string) {
	t.Helper()
	if got := h.on(t, "m1", h.list+" | sort | xargs"); got != want {
		t.Errorf("installed packages are %q, want %q", got, want)
	}
}

func (h packageHost) applyAndCheck(t *testing.T, want string) {
	t.Helper()
	h.must(t, "apply", "--yes")
	h.checkInstalled(t, want)
	h.nothing(t, "after apply")
}

func (h packageHost) until(t *testing.T, script string) {
	t.Helper()
	wait(t, script, func(context.Context) error {
		if r := h.try(t, "m1", script); r.ExitCode != 0 {
			return fmt.Errorf("exit code %d: %s", r.ExitCode, r.Stderr)
		}
		return nil
	})
}

func (h packageHost) serve(t *testing.T) {
	t.Helper()
	h.until(t, "systemctl start repository && ss -Hltn sport 8000 | grep -q .")
}

// waitsForLock runs a command while another process holds the package manager's lock, and releases the lock once the
// command reports it.
func (h packageHost) waitsForLock(t *testing.T, args ...string) {
	t.Helper()
	h.on(t, "m1", `systemd-run --unit holder -p Type=notify -p NotifyAccess=all python3 -c "import fcntl, os, signal
f = open('`+h.lock+`', 'w'); fcntl.lockf(f, fcntl.LOCK_EX); os.system('systemd-notify --ready'); signal.pause()"`)
	s := h.start(t, append(args, "--yes", "--output", "json")...)
	_, said := s.until(func(e event.Event) bool {
		return strings.Contains(fmt.Sprint(e), "holds the package manager lock")
	})
	h.on(t, "m1", "systemctl stop holder")
	if code := s.end(); !said || code != 0 {
		t.Fatalf("%s reported the lock: %t; exit code %d\n%s", args, said, code, &s.stderr)
	}
}

// TestPackageManagers installs and removes packages from each kind of source. It uses Debian's builds of dnf and
// zypper, and removes one package manager after another from the machine.
func TestPackageManagers(t *testing.T) {
	f := newFixture(t, "managers", "apt-utils", "createrepo-c", "dnf", "gnupg", "rpm", "zypper")
	if err := f.Up(t.Context(), machines.UpOptions{Count: 1, NamePrefix: "m",
		Hardware: machines.Hardware{CPUs: 2, Memory: 4 << 30, Disk: 20 << 30}}); err != nil {
		t.Fatal(err)
	}
	f.on(t, "m1", repositoryScript)
	o := newOperator(t, f, "").hostsOnly(t)
	for _, key := range []string{"right.asc", "wrong.asc"} {
		o.write(t, filepath.Join(o.dir, key), f.on(t, "m1", "cat /srv/"+key)+"\n")
	}

	list, err := f.List()
	if err != nil {
		t.Fatal(err)
	}
	url := fmt.Sprintf("http://%s:8000", list[0].Address)
	t.Run("bundle", packageHost{o, packageManagers()[0], url}.fromBundle)
	for _, m := range packageManagers() {
		if !t.Run(m.name, packageHost{o, m, url}.fromRepository) {
			break // the next subtest would see this one's leftovers
		}
	}
}

func (h packageHost) fromBundle(t *testing.T) {
	const look = "dpkg-query -W; cat /etc/passwd /etc/group; find /etc/systemd -xtype l"
	before := h.on(t, "m1", look)
	names := "xfsprogs, logrotate"
	works := "mkfs.xfs -V && systemctl is-active logrotate.timer"
	if strings.Contains(h.must(t, "bundle", "show", versions(t)[0], "--packages"), "open-iscsi") {
		names += ", open-iscsi, nfs-common"
		works += " && systemctl is-active iscsid.socket && systemctl is-enabled iscsid.socket && rpcinfo -p"
	}

	h.requestPackages(t, names, "")
	h.applyAndCheck(t, "kw-old")
	h.on(t, "m1", works)
	h.must(t, "reset", "--all", "--yes")
	if left := difference(snapshotOf(before), snapshotOf(h.on(t, "m1", look))); len(left) > 0 {
		t.Errorf("after a reset: %q", left)
	}
}

func (h packageHost) fromRepository(t *testing.T) {
	h.on(t, "m1", h.only)
	h.serve(t)
	source := "source: '" + h.url + h.path + "', key: "
	for _, c := range []struct{ name, key, says string }{
		{"kw-client", "wrong.asc", "check the package names, source and key"},
		{"kw-typo", "right.asc", "installing kw-typo from " + h.url},
		{"kw-api", "right.asc", "there is no package named kw-api"},
		{"kw-rival", "right.asc", "would remove kw-old"},
	} {
		h.requestPackages(t, c.name, source+c.key)
		r := h.run(t, "apply", "--yes")
		testlog.Print(t, r.lastError())
		if r.code != 1 || !strings.Contains(strings.Join(strings.Fields(r.stdout+r.stderr), " "), c.says) {
			t.Errorf("%v: exit code %d\n%s%s", c, r.code, r.stdout, r.stderr)
		}
		h.checkInstalled(t, "kw-old")
	}

	// The power fails in the middle of the installation.
	h.requestPackages(t, "kw-client, kw-old", source+"right.asc")
	h.on(t, "m1", "touch /run/stall")
	s := h.start(t, "apply", "--yes", "--output", "json")
	h.until(t, "test -e /run/stalled")
	h.machines(t, "kill", "m1")
	_ = s.cmd.Process.Kill() // it may have exited already
	s.end()
	h.machines(t, "start", "m1")
	h.serve(t)
	h.applyAndCheck(t, "kw-base kw-client kw-lib kw-old")
	h.on(t, "m1", "systemctl is-active kw-client.socket")

	if h.name == "apt" {
		source = "source: '" + h.url + "/debian', suite: stable main, key: "
	}
	h.requestPackages(t, "kw-tool", source+"right.asc")
	h.applyAndCheck(t, "kw-old kw-tool")
	h.waitsForLock(t, "reset", "--all")
	h.checkInstalled(t, "kw-old")
	h.on(t, "m1", "! id kw-client && ! systemctl is-active kw-client.socket")

	h.on(t, "m1", "url="+h.url+"; "+h.sources)
	h.requestPackages(t, "kw-client", "source: host")
	h.waitsForLock(t, "apply")
	h.checkInstalled(t, "kw-base kw-client kw-lib kw-old")

	// Packages that others now depend on stay. Plans and removals need no package source.
	h.on(t, "m1", h.theirs+" && systemctl stop repository")
	h.nothing(t, "without a source")
	h.requestPackages(t, "", "")
	h.applyAndCheck(t, "kw-base kw-lib kw-old kw-theirs")
	h.must(t, "reset", "--all", "--yes")
	h.checkInstalled(t, "kw-base kw-lib kw-old kw-theirs")
	h.on(t, "m1", h.erase+" kw-base kw-lib kw-theirs && userdel kw-client")
}
