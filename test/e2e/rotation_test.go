package e2e

import (
	"encoding/json"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/converge"
	"github.com/kubewright/kubewright/internal/event"
)

// rotates applies, prints the timeline, and gives for whom rotations wait in the end.
func (o operator) rotates(t *testing.T, code int) (waits string) {
	t.Helper()
	s := o.start(t, "apply", "--yes", "--output", "json")
	s.until(func(v event.Event) bool {
		if timeline(t, v); v.Kind == event.Note && strings.Contains(v.Message, "waits for") {
			t.Log(v.Message)
			waits += v.Message + "\n"
		}
		return false
	})
	if got := s.end(); got != code {
		t.Fatalf("apply exits with %d:\n%s", got, &s.stderr)
	}
	return waits
}

// unfinished are the keys that are not at the end of a generation, with their stages.
func (o operator) unfinished(t *testing.T, generation int) (list []string) {
	t.Helper()
	var found struct{ Keys []converge.KeyStatus }
	if err := json.Unmarshal([]byte(o.run(t, "certificates", "-o", "json").stdout), &found); err != nil ||
		len(found.Keys) == 0 {
		t.Fatalf("no keys are listed: %v", err)
	}
	for _, k := range found.Keys {
		if k.Generation > 0 && (k.Generation != generation || k.Stage != "done") {
			list = append(list, fmt.Sprintf("%s %d %s", k.Name, k.Generation, k.Stage))
		}
	}
	return list
}

func (o operator) finished(t *testing.T, generation int, but ...string) {
	t.Helper()
	if got := o.unfinished(t, generation); !slices.Equal(got, but) {
		t.Fatalf("not at the end of generation %d are %q; want %q", generation, got, but)
	}
}

// TestRotation rotates all keys at once under load, while a worker is off. It waits for those who would be shut out,
// nobody sees an error, and the old keys open nothing.
func TestRotation(t *testing.T) {
	f := newFixture(t, "rotation")
	f.machines(t, "up", "--count", "5")
	o := newOperator(t, f, "")
	o.must(t, "apply", "--yes")
	o.must(t, "node", "drain", "m5", "--yes")
	l, c := o.loaded(t), o.cast(t)
	o.on(t, "m1", kubectl+`create -f - <<<'{"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "legacy",
		"annotations": {"kubernetes.io/service-account.name": "default"}}, "type": "kubernetes.io/service-account-token"}'`)
	o.must(t, "kubeconfig", "--merge")
	stolen := o.robbed(t)
	unnoticed := func(what string) {
		t.Helper()
		l.unnoticed(t, what)
		for who, failed := range c.failures(t) {
			if who == "logs" { // a kubelet that restarts serves none
				t.Logf("%s: %d requests for logs failed", what, len(failed))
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

	t.Log(o.run(t, "certificates", "rotate", "--all").stdout)
	mentions(t, o.rotates(t, 1), "hosts that do not answer: m5", "old kubeconfigs: writer (", "default/old-client",
		"Secrets with old tokens: default/legacy")
	o.finished(t, 2, "kubernetes 2 issued", "service-accounts 2 issued")
	unnoticed("until it waits")
	stolen.opens(t, "API by certificate", "API by token", "kubelet", "aggregated API servers")

	// The worker comes back with what it had, and the writer takes a new kubeconfig.
	f.machines(t, "start", "m5")
	o.eventually(t, "m5 to be ready", kubectl+"get nodes --no-headers | grep -cw Ready", "5")
	l.api.stop()
	if lost := l.api.missing(t); len(lost) > 0 {
		t.Errorf("acknowledged writes are missing: %q", lost)
	}
	l.api = o.writes(t, "m4")
	l.api.more(t, 2)
	o.rotates(t, 0)
	o.finished(t, 2, "service-accounts 2 issued")
	unnoticed("the old CA is shut out")
	stolen.opens(t, "API by token")

	o.must(t, "certificates", "forget", "--ca", "kubernetes")
	mentions(t, o.rotates(t, 0), "older than the new CA: ", "copies of the old CA: ValidatingWebhookConfiguration cast")
	c.restartOldClient(t)
	o.must(t, "certificates", "distrust", "--service-accounts")
	o.rotates(t, 0)
	o.finished(t, 2)
	unnoticed("old tokens are shut out")
	stolen.opens(t)
	stolen.destroyed(t, "m1", "m2", "m3")
	l.end(t)

	o.on(t, "m1", "kubectl --kubeconfig=/dev/null --certificate-authority="+pkiDir+"ca.crt --server=https://m1:6443 "+
		"--token=$("+kubectl+"get secret legacy -o jsonpath={.data.token} | base64 -d) get --raw /api")
	o.must(t, "kubeconfig", "--merge")
	o.backedUp(t)
	o.judged(t)
	o.secrets(t, o.must(t, "certificates")+o.must(t, "plan", "--full", "--detailed-exitcode"))
}

// TestRotationKilled shuts out stolen keys while apply is killed at each boundary: when one control plane has the next
// stage, and when one file of it is written. A control plane loses its power on the way, and a worker misses it all.
func TestRotationKilled(t *testing.T) {
	f := newFixture(t, "rotationkilled")
	f.machines(t, "up", "--count", "5")
	o := newOperator(t, f, "")
	o.must(t, "apply", "--yes")
	o.must(t, "node", "drain", "m5", "--yes")
	stolen := o.robbed(t)
	o.must(t, "certificates", "rotate", "--all", "--distrust-old")
	f.machines(t, "stop", "m5")
	kills, died := 0, false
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
			mentions(t, o.run(t, "plan").stdout, "waits for hosts that do not answer: m2")
			o.rotates(t, 1)
			o.kube(t, "create secret generic meanwhile")
			f.machines(t, "start", "m2")
		}
	}
	if t.Logf("killed %d times", kills); kills < 12 || !died {
		t.Errorf("too little happened to it")
	}
	o.finished(t, 2)
	stolen.opens(t)
	f.machines(t, "start", "m5")
	o.rotates(t, 0)
	o.ready(t)
	o.kube(t, "get secret meanwhile")
	stolen.destroyed(t, "m1", "m2", "m3")
	o.must(t, "status")
}

// TestRotationRestored takes a backup at each stage, and restores each after the old keys are gone.
func TestRotationRestored(t *testing.T) {
	f := newFixture(t, "rotationrestored")
	f.machines(t, "up", "--count", "2")
	o := newOperator(t, f, "")
	o.write(t, filepath.Join(o.dir, "cluster.yaml"), o.fileOf(t, "m1", "m2"))
	o.must(t, "apply", "--yes")
	stolen := o.robbed(t)
	o.must(t, "certificates", "rotate", "--all", "--distrust-old")
	var saved []string
	for ended := (*output)(nil); ended == nil; {
		name := fmt.Sprint("stage-", len(saved))
		o.kube(t, "create secret generic "+name)
		o.must(t, "backup", "now")
		o.must(t, "backup", "get", "newest", "--to", name)
		saved = append(saved, name)
		ended = o.killedAt(t, func(v event.Event) bool {
			timeline(t, v)
			return v.Kind == event.ResourceDone && v.Step == "key record"
		})
	}
	o.finished(t, 2)
	restore := func(i int, more ...string) {
		t.Helper()
		o.must(t, append([]string{"restore", saved[i], "--yes", "--cluster", "e2e"}, more...)...)
		if got := o.kube(t, "get secrets -o name"); len(strings.Fields(got)) != i+1 {
			t.Errorf("after the restore of %s there are %s", saved[i], got)
		}
		o.finished(t, 2)
		stolen.opens(t)
	}
	for i := range saved {
		restore(i)
	}
	// Hosts that have lost all go on with the rotation where the backup was.
	o.write(t, filepath.Join(o.dir, "key"), o.on(t, "m1", "cat /etc/kubernetes/backup.key"))
	o.must(t, "reset", "--all", "--yes")
	restore(len(saved)/2, "--identity", "key")
}
