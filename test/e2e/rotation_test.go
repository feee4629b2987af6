package e2e

import (
	"encoding/json"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/engine/event"
	"github.com/kubewright/kubewright/internal/inspect/status"
	"github.com/kubewright/kubewright/test/e2e/testlog"
)

// applyRotation runs apply and logs its timeline. It returns the messages about what the rotations are waiting for.
func (o operator) applyRotation(t *testing.T, code int) (waits string) {
	t.Helper()
	s := o.start(t, "apply", "--yes", "--output", "json")
	s.until(func(v event.Event) bool {
		if timeline(t, v); v.Kind == event.Note && strings.Contains(v.Message, "is waiting for") {
			testlog.Print(t, v.Message)
			waits += v.Message + "\n"
		}
		return false
	})
	if got := s.end(); got != code {
		t.Fatalf("apply exits with %d:\n%s", got, &s.stderr)
	}
	return waits
}

func (o operator) keyStatuses(t *testing.T) []status.KeyStatus {
	t.Helper()
	var found struct{ Keys []status.KeyStatus }
	if err := json.Unmarshal([]byte(o.run(t, "certificates", "-o", "json").stdout), &found); err != nil ||
		len(found.Keys) == 0 {
		t.Fatalf("no keys are listed: %v", err)
	}
	return found.Keys
}

// expectRotation returns a check that the named keys, or all, have completed their next generation, and that the
// others are unchanged.
func (o operator) expectRotation(t *testing.T, names ...string) (check func()) {
	t.Helper()
	var want []string
	for _, k := range o.keyStatuses(t) {
		if k.Generation == 0 {
			continue
		}
		if len(names) == 0 || slices.Contains(names, string(k.Name)) {
			k.Generation++
		}
		want = append(want, fmt.Sprintf("%s %d done", k.Name, k.Generation))
	}

	return func() {
		t.Helper()
		if got := o.unfinished(t, 0); !slices.Equal(got, want) {
			t.Fatalf("the keys are %q; want %q", got, want)
		}
	}
}

// unfinished returns the keys that have not completed the rotation to generation, with their stages.
func (o operator) unfinished(t *testing.T, generation int) (list []string) {
	t.Helper()
	for _, k := range o.keyStatuses(t) {
		if k.Generation > 0 && (k.Generation != generation || k.Stage != "done") {
			list = append(list, fmt.Sprintf("%s %d %s", k.Name, k.Generation, k.Stage))
		}
	}
	return list
}

func (o operator) checkRotated(t *testing.T, generation int, but ...string) {
	t.Helper()
	if got := o.unfinished(t, generation); !slices.Equal(got, but) {
		t.Fatalf("keys that have not completed generation %d: %q; want %q", generation, got, but)
	}
}

// TestRotation rotates all keys at once under load, while a worker is off. The rotation must wait for clients that
// would lose access, no client may see an error, and the old keys must grant no access afterwards.
func TestRotation(t *testing.T) {
	f, o := newHosts(t, "rotation", 5)
	o.must(t, "apply", "--yes")
	o.must(t, "node", "drain", "m5", "--yes")
	l := o.loaded(t)
	c := o.cast(t)
	o.on(t, "m1", kubectl+`create -f - <<<'{"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "legacy",
		"annotations": {"kubernetes.io/service-account.name": "default"}}, "type": "kubernetes.io/service-account-token"}'`)
	o.must(t, "kubeconfig", "--merge")
	stolen := o.stealKeys(t)
	unnoticed := func(what string) {
		t.Helper()
		l.unnoticed(t, what)
		for who, failed := range c.failures(t) {
			if who == "logs" { // a restarting kubelet cannot serve logs
				testlog.Printf(t, "%s: %d requests for logs failed", what, len(failed))
				failed = slices.DeleteFunc(failed,
					regexp.MustCompile(`connection re|closed network connection|EOF|404 Not Found`).MatchString)
			}
			if len(failed) > 0 {
				t.Errorf("%s: %d requests failed (%s):\n%s", what, len(failed), who,
					strings.Join(failed[:min(len(failed), 20)], "\n"))
			}
		}
	}
	f.machines(t, "stop", "m5")

	testlog.Print(t, o.run(t, "certificates", "rotate", "--all").stdout)
	mentions(t, o.applyRotation(t, 1), "unreachable hosts: m5", "old kubeconfigs: writer (", "default/old-client",
		"Secrets with old tokens: default/legacy")
	o.checkRotated(t, 2, "kubernetes 2 issued", "service-accounts 2 issued")
	unnoticed("until the rotation waits")
	stolen.checkAccess(t, "API by certificate", "API by token", "kubelet", "aggregated API servers")

	// The worker returns with its old credentials, and the writer gets a new kubeconfig.
	f.machines(t, "start", "m5")
	o.eventually(t, "m5 to be ready", kubectl+"get nodes --no-headers | grep -cw Ready", "5")
	l.api.stop()
	if lost := l.api.missing(t); len(lost) > 0 {
		t.Errorf("acknowledged writes are missing: %q", lost)
	}
	l.api = o.writes(t, "m4")
	l.api.more(t, 2)
	o.applyRotation(t, 0)
	o.checkRotated(t, 2, "service-accounts 2 issued")
	unnoticed("the old CA is retired")
	stolen.checkAccess(t, "API by token")

	o.must(t, "certificates", "forget", "--ca", "kubernetes")
	mentions(t, o.applyRotation(t, 0), "before the new CA was trusted: ",
		"a copy of the old CA: ValidatingWebhookConfiguration cast")
	c.restartOldClient(t)
	o.must(t, "certificates", "distrust", "--service-accounts")
	o.applyRotation(t, 0)
	o.checkRotated(t, 2)
	unnoticed("old tokens are rejected")
	stolen.checkAccess(t)
	stolen.checkKeysDeleted(t, "m1", "m2", "m3")
	l.end(t)

	o.on(t, "m1", "kubectl --kubeconfig=/dev/null --certificate-authority="+pkiDir+"ca.crt --server=https://m1:6443 "+
		"--token=$("+kubectl+"get secret legacy -o jsonpath={.data.token} | base64 -d) get --raw /api")
	o.must(t, "kubeconfig", "--merge")
	o.checkBackup(t)
	o.checkKubeadm(t)
	o.secrets(t, o.must(t, "certificates")+o.must(t, "plan", "--full", "--detailed-exitcode"))
}

// TestRotationKilled revokes stolen keys while apply is killed at each boundary: after one control plane node has
// recorded the next stage, and after one file of that stage is written. A control plane node loses power during the
// rotation, and a worker is off throughout.
func TestRotationKilled(t *testing.T) {
	f, o := newHosts(t, "rotationkilled", 5)
	o.must(t, "apply", "--yes")
	o.must(t, "node", "drain", "m5", "--yes")
	stolen := o.stealKeys(t)
	o.must(t, "certificates", "rotate", "--all", "--distrust-old")
	f.machines(t, "stop", "m5")

	kills := 0
	died := false
	for step := "key record"; ; kills++ {
		ended := o.killedAt(t, func(v event.Event) bool {
			timeline(t, v)
			is := v.Kind == event.ResourceDone && (v.Step == "key record" || v.Step == step)
			if is {
				step = map[string]string{"key record": "authorities", "authorities": "control plane"}[v.Step]
			}
			return is
		})
		if ended != nil {
			break
		}

		if !died && step == "" && slices.Contains(o.unfinished(t, 2), "etcd 2 issuing") {
			died = true
			f.machines(t, "kill", "m2")
			mentions(t, o.run(t, "plan").stdout, "is waiting for unreachable hosts: m2")
			o.applyRotation(t, 1)
			o.kube(t, "create secret generic meanwhile")
			f.machines(t, "start", "m2")
		}
	}

	if testlog.Printf(t, "killed %d times", kills); kills < 12 || !died {
		t.Errorf("too few kills, or the control plane node was never powered off")
	}
	o.checkRotated(t, 2)
	stolen.checkAccess(t)
	f.machines(t, "start", "m5")
	o.applyRotation(t, 0)
	o.ready(t)
	o.kube(t, "get secret meanwhile")
	stolen.checkKeysDeleted(t, "m1", "m2", "m3")
	o.must(t, "status")
}

// TestRotationRestored rotates single keys of a small cluster, and then restores backups of a whole rotation.
func TestRotationRestored(t *testing.T) {
	s := newSmall(t, "rotationrestored")
	s.applyWith(t, "")
	s.checkRotated(t, 1)
	s.inSequence(t, part{"service account key", s.rotateTokenKey}, part{"expired CAs", s.recoverExpiredCAs},
		part{"restores", s.restoreRotationStages})
}

// restoreRotationStages takes a backup in each rotation stage, and restores each one after the old keys have been
// retired.
func (o operator) restoreRotationStages(t *testing.T) {
	stolen := o.stealKeys(t)
	checkRotated := o.expectRotation(t)
	o.must(t, "certificates", "rotate", "--all", "--distrust-old")
	var saved []string
	for ended := (*output)(nil); ended == nil; {
		name := fmt.Sprint("stage-", len(saved))
		o.kube(t, "create secret generic "+name)
		o.must(t, "backup", "now")
		o.must(t, "backup", "get", "newest", "--out", name)
		saved = append(saved, name)
		ended = o.killedAt(t, func(v event.Event) bool {
			timeline(t, v)
			return v.Kind == event.ResourceDone && v.Step == "key record"
		})
	}

	checkRotated()
	restore := func(i int, more ...string) {
		t.Helper()
		o.must(t, append([]string{"restore", saved[i], "--yes", "--cluster", "e2e"}, more...)...)
		if got := o.kube(t, "get secrets -o name"); len(strings.Fields(got)) != i+1 {
			t.Errorf("after the restore of %s there are %s", saved[i], got)
		}
		checkRotated()
		stolen.checkAccess(t)
	}

	for i := range saved {
		restore(i)
	}

	// Hosts that have lost all their state resume the rotation from the stage in the backup.
	o.write(t, filepath.Join(o.dir, "key"), o.on(t, "m1", "cat /etc/kubernetes/backup.key"))
	o.must(t, "reset", "--all", "--yes")
	restore(len(saved)/2, "--identity", "key")
}
