package e2e

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/test/e2e/testlog"
)

// TestLostControlPlane loses all control plane hosts of a cluster without backup settings, twice. It restores the
// cluster from the workers' copies: first on the workstation that created it, then on one that has only the SSH key.
func TestLostControlPlane(t *testing.T) {
	_, o := newHosts(t, "lost", 5)
	d := disaster{operator: o}
	o.inSequence(t, part{"keys and copies", d.create}, part{"full disk and closed port", d.troubleWorker},
		part{"own workstation", d.restoreAsCreator}, part{"empty home", d.restoreWithSSHKey},
		part{"bucket", d.addBucket})
}

// disaster is a cluster with the control plane nodes m1 to m3, and the workers m4 and m5.
type disaster struct{ operator }

// backupKeyFile returns the path of the only backup key on the operator's workstation.
func (o operator) backupKeyFile(t *testing.T) string {
	t.Helper()
	keys, err := filepath.Glob(filepath.Join(o.home, ".config", "kubewright", "backup-keys", "*"))
	if err != nil || len(keys) != 1 {
		t.Fatalf("the workstation has the backup keys %q, %v; want one", keys, err)
	}
	return keys[0]
}

// colleague returns an operator with an empty home directory, and the same cluster file and SSH key.
func (o operator) colleague(t *testing.T) operator {
	t.Helper()
	o.workstation = newWorkstation(t, filepath.Join(t.TempDir(), "other home"), o.dir, o.IdentityFile())
	o.trustKeys(t)
	return o
}

func (d disaster) create(t *testing.T) {
	d.must(t, "plan")
	if _, err := os.Stat(filepath.Join(d.home, ".config")); err == nil {
		t.Error("a plan left a key on the workstation")
	}
	applied := d.must(t, "apply", "--yes")
	key := d.backupKeyFile(t)
	mentions(t, applied, "m4, m5.", "Its key is "+key, "Your SSH key SHA256:")
	stat, err := os.Stat(key)
	noError(t, err)
	content, err := os.ReadFile(key)
	noError(t, err)
	if stat.Mode().Perm() != 0o600 || !strings.Contains(string(content), "signer: ed25519:") {
		t.Errorf("the key file has mode %v; want 0600 and a signer", stat.Mode())
	}

	d.exits(t, 0, "backup list", "1 of 1 the key file "+key, "the SSH key SHA256:")
	d.exits(t, 0, "status", "the newest copy on m4, m5 is")
	d.colleague(t).planEmpty(t)

	// Root on a worker finds neither a key nor plain text.
	const search = "grep -rlaE 'AGE-SECRET-KEY-1[0-9A-Z]{58}' /etc/kubernetes /var/lib/kubewright; " +
		"grep -rla 'PRIVATE KEY' " + facts.BackupCopiesDir + "; true"
	if found := d.on(t, "m4", search); found != "" {
		t.Errorf("a worker has secrets in:\n%s", found)
	}
	mentions(t, d.on(t, "m4", "head -n 1 "+facts.BackupCopiesDir+"/*.backup"), "age-encryption.org/v1")

	d.kube(t, "apply -f - <<'EOF'\n"+strings.ReplaceAll(served, "IMAGE", d.testserver(t, "m4", "m5"))+"EOF")
	d.kube(t, "rollout status deployment/served --timeout=5m")
}

// troubleWorker leaves m5 just above the kubelet's eviction threshold, and then closes its path to the backups.
func (d disaster) troubleWorker(t *testing.T) {
	const pods = "get pods -A --field-selector spec.nodeName=m5 -o jsonpath={..metadata.uid}{..phase}"
	before := d.kube(t, pods)
	d.on(t, "m5", "set -- $(df --output=size,avail -k / | tail -n 1); fallocate -l $(($2 - $1 * 155 / 1000))K /fill")
	d.exits(t, 0, "backup now", "m5", "the disk is too full", "Copied it to m4.")
	if left := d.on(t, "m5", "ls "+facts.BackupCopiesDir); strings.Count(left, ".backup") != 1 {
		t.Errorf("m5 has these files; want only its earlier copy:\n%s", left)
	}
	d.exits(t, 0, "status", "m5", "the disk is too full")
	const pressure = `get node m5 -o jsonpath='{.status.conditions[?(@.type=="DiskPressure")].status}'`
	if got, after := d.kube(t, pressure), d.kube(t, pods); got != "False" || after != before {
		t.Errorf("DiskPressure is %s, and the Pods are %s; want False and %s", got, after, before)
	}
	d.on(t, "m5", "rm /fill")

	for _, worker := range []string{"m4", "m5"} {
		d.on(t, worker, "ip rule add pref 10 ipproto 6 dport 10270 prohibit")
	}
	d.exits(t, 0, "backup now", "10270", "Copied it to this workstation.")
	d.exits(t, 0, "status", "TCP port 10270")
	d.must(t, "apply", "--yes")
	for _, worker := range []string{"m4", "m5"} {
		d.on(t, worker, "ip rule del pref 10 && systemctl restart kubewright-backup-copy.service")
	}
	d.must(t, "status", "--fail-on", "warning")
}

// lose writes a ConfigMap, lets the timers take and copy a backup, and reinstalls the control plane hosts. It returns
// the name of that backup. m5 then also offers a forgery, which claims to be newer.
func (d disaster) lose(t *testing.T, configMap string) string {
	t.Helper()
	d.kube(t, "create configmap "+configMap)
	d.on(t, "m2", "systemctl start kubewright-backup.service")
	start := time.Now()
	name := d.listBackups(t)[0].Name
	for _, worker := range []string{"m4", "m5"} {
		d.eventuallyOn(t, worker, "the timer to copy "+name, "ls "+facts.BackupCopiesDir, name+".json")
	}
	testlog.Printf(t, "the workers had the backup after %.0f s", time.Since(start).Seconds())

	key, err := os.ReadFile(d.backupKeyFile(t))
	noError(t, err)
	original := filepath.Join(t.TempDir(), "original.backup")
	d.must(t, "backup", "get", name, "--out", original)
	d.machines(t, "kill", "m1", "m2", "m3")
	d.machines(t, "reset", "m1", "m2", "m3")
	d.trustKeys(t)

	dir := t.TempDir()
	imitate(t, original, key, forgedByWorker, dir)
	d.copyTo(t, "m5", dir, "/root/forged")
	d.on(t, "m5", "mv /root/forged/* "+facts.BackupCopiesDir)
	return name
}

// checkRestored checks that the ConfigMap is back, and that the application has answered all requests.
func (d disaster) checkRestored(t *testing.T, configMap string, traffic *client) {
	t.Helper()
	d.kube(t, "get configmap "+configMap)
	// Pods that have survived, such as CoreDNS, reconnect to the API only after their back-off.
	wait(t, "new workloads to work", func(context.Context) error {
		if r := d.run(t, "status", "--probe"); r.code != 0 {
			return errors.New(r.stdout + r.stderr)
		}
		return nil
	})
	testlog.Printf(t, "the application: %s", traffic.end())
	if done, failed := traffic.counts(); failed > 0 || done == 0 {
		t.Errorf("%d requests to the application failed, and %d succeeded", failed, done)
	}
	d.on(t, "m5", "rm -f "+facts.BackupCopiesDir+"/*-"+string(forgedByWorker)+".*")
}

func (d disaster) restoreAsCreator(t *testing.T) {
	traffic := d.queriesService(t, "m4")
	name := d.lose(t, "first")
	checkNamesRestore(t, d.operator, name)

	forged := strings.TrimSuffix(name, "m2") + string(forgedByWorker)
	d.exits(t, 1, "restore "+forged+" --yes --cluster e2e", "no valid signature")
	d.exits(t, 0, "restore newest --yes --cluster e2e", "skipping backup "+forged, "("+name+")")
	d.checkRestored(t, "first", traffic)
}

func (d disaster) restoreWithSSHKey(t *testing.T) {
	traffic := d.queriesService(t, "m4")
	name := d.lose(t, "second")
	runner := d.colleague(t)
	runner.exits(t, 1, "restore newest --yes --cluster e2e", "--identity with the SSH private key")

	forged := strings.TrimSuffix(name, "m2") + string(forgedByWorker)
	flags := " --yes --cluster e2e --identity " + d.IdentityFile()
	runner.exits(t, 1, "restore "+forged+flags, "its CA key does not match ca.crt on 2 of 2 surviving nodes")
	runner.exits(t, 0, "restore newest"+flags, "skipping the copy on m5", "("+name+")", "matches ca.crt")
	d.checkRestored(t, "second", traffic)

	// The recipients come back with the backup, so the first workstation can still decrypt new ones.
	runner.must(t, "backup", "now")
	d.must(t, "backup", "test", "newest", "--identity", d.backupKeyFile(t))
}

// addBucket replaces the workers' copies with a store, which must have a backup when the apply ends.
func (d disaster) addBucket(t *testing.T) {
	d.writeFile(t, "cluster.yaml", d.file(t, "backup:\n"+d.s3(t, "m5")))
	mentions(t, d.must(t, "apply", "--yes"), ", offsite.")
	if newest := d.listBackups(t)[0]; len(newest.Stores) != 1 || len(newest.CopyPlaces()) > 0 {
		t.Errorf("the newest backup is on %s; want it in the store, and no copy", newest.Where())
	}
	d.on(t, "m4", "test ! -e "+facts.BackupCopiesDir)
	if listening := d.on(t, "m1", "ss -Hltn 'sport = 10270'"); listening != "" {
		t.Errorf("the port for copies is still open: %s", listening)
	}
}

// TestLostCluster loses all three hosts of the README's cluster, and restores it from the workstation's copy.
func TestLostCluster(t *testing.T) {
	f, o := newHosts(t, "lostall", 3)
	noError(t, os.Remove(filepath.Join(o.dir, "cluster.yaml")))
	o.must(t, "init", "--user", "admin", "--name", "e2e", o.address(t, "m1"), o.address(t, "m2"), o.address(t, "m3"))
	applied := o.must(t, "apply", "--yes")
	mentions(t, applied, ", this workstation.", "Its key is "+o.backupKeyFile(t))
	o.exits(t, 0, "status", "the newest copy on this workstation is")

	// An apply that changes something leaves a new copy, and one that does not leaves none.
	o.kube(t, "create configmap kept")
	o.on(t, "m2", "systemctl disable --now kubewright-backup.timer")
	mentions(t, o.must(t, "apply", "--yes"), ", this workstation.")
	if again := o.must(t, "apply", "--yes"); strings.Contains(again, "Backup ") {
		t.Errorf("an apply without changes took a backup:\n%s", again)
	}

	// The backup that ends an apply does not hide what was deleted before it.
	o.kube(t, "create configmap deleted")
	o.must(t, "backup", "now")
	o.kube(t, "delete configmap deleted")
	o.on(t, "m2", "systemctl disable --now kubewright-backup.timer")
	o.must(t, "apply", "--yes")
	o.must(t, "backup", "recover", "configmap/deleted", "--yes")
	o.kube(t, "get configmap deleted")

	f.machines(t, "kill", "m1", "m2", "m3")
	f.machines(t, "reset", "m1", "m2", "m3")
	o.trustKeys(t)

	// A cluster of the same name in another directory does not get these backups.
	other := o
	other.dir = t.TempDir()
	other.writeFile(t, "cluster.yaml", o.fileOf(t, "m1", ""))
	other.exits(t, 1, "restore newest --yes --cluster e2e", "no backup was found", "only with other cluster files")

	o.exits(t, 0, "backup list", "verified this workstation")
	o.exits(t, 0, "restore newest --yes --cluster e2e")
	o.kube(t, "get configmap kept")
	o.must(t, "status", "--probe")
	o.planEmpty(t)
}
