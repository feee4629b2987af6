package e2e

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/test/e2e/testlog"
)

// TestScheduledUpdates follows the manual's recipe. The third machine is the workstation, whose systemd runs the units.
func TestScheduledUpdates(t *testing.T) {
	_, o := newHosts(t, "updates", 3)
	file := o.fileOf(t, "m1", "m2") + withoutAddons
	o.writeFile(t, "cluster.yaml", file)
	o.must(t, "apply", "--yes")
	for _, m := range []string{"m1", "m2"} {
		o.on(t, m, pendingUpdate)
	}
	o.prepareWorkstation(t, "m3", file)

	manual, err := os.ReadFile("../../docs/operate/automation.md")
	noError(t, err)
	_, recipe, _ := strings.Cut(string(manual), "## Scheduled OS updates")
	blocks := regexp.MustCompile("(?s)```\\w+\n(.*?)```").FindAllStringSubmatch(recipe, 3)
	paths := []string{"/srv/prod/update.sh", "/etc/systemd/system/kubewright-update.service",
		"/etc/systemd/system/kubewright-update.timer"}
	for i, path := range paths {
		o.on(t, "m3", "cat >"+path+" <<'END'\n"+blocks[i][1]+"END")
	}
	o.failsWithoutMirror(t, "m3", blocks[0][1])
	o.on(t, "m3", "systemctl enable --now kubewright-update.timer")
	mentions(t, o.on(t, "m3", "systemctl list-timers kubewright-update.timer"), "Tue", "kubewright-update.service")

	started := o.try(t, "m3", "systemctl start kubewright-update.service")
	testlog.Print(t, o.on(t, "m3", "journalctl -o cat -u kubewright-update"))
	if started.ExitCode != 0 {
		t.Fatalf("the unit failed: %s", started.Stderr)
	}
	for _, m := range []string{"m1", "m2"} {
		if got := o.on(t, m, "echo $(dpkg-query -W shop; cat /etc/shop.conf)"); got != "shop 2 edited" {
			t.Errorf("after the update, the package and its file on %s are %q", m, got)
		}
	}
	o.checkRebootEnded(t)
}

// failsWithoutMirror checks that the recipe's command fails on a machine whose package source is down. By default,
// apt-get update would only warn.
func (o operator) failsWithoutMirror(t *testing.T, machine, script string) {
	o.on(t, machine, "rm -f /etc/apt/sources.list.d/*; echo 'deb http://127.0.0.1:9/ ./' >/etc/apt/sources.list")
	command := strings.Split(script, "'")[1]
	command = strings.Replace(command, "timeout 5m", "timeout 20s", 1)

	const timedOut = 124
	if r := o.try(t, machine, command); r.ExitCode != timedOut {
		t.Errorf("without a package source, the update exits with %d; want %d", r.ExitCode, timedOut)
	}
}

// prepareWorkstation gives a machine the program, a cluster file in /srv/prod, and an SSH key for the user admin.
func (o operator) prepareWorkstation(t *testing.T, machine, clusterFile string) {
	root := t.TempDir()
	for path, content := range map[string]string{
		"srv/prod/cluster.yaml":       clusterFile,
		"home/admin/.ssh/id_ed25519":  must(t, "cat", o.IdentityFile()),
		"home/admin/.ssh/known_hosts": must(t, "cat", filepath.Join(filepath.Dir(o.SSHConfig()), "known_hosts")),
	} {
		noError(t, os.MkdirAll(filepath.Dir(filepath.Join(root, path)), 0o755))
		o.write(t, filepath.Join(root, path), content)
	}
	must(t, "cp", o.program, filepath.Join(root, "kubewright"))

	o.copyTo(t, machine, root, "/root/new")
	o.on(t, machine, "cd /root/new && install kubewright /usr/local/bin/ && cp -r srv home / && "+
		"chown -R admin: /srv/prod /home/admin && chmod 600 /home/admin/.ssh/id_ed25519")
}
