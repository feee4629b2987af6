package e2e

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/engine/event"
)

// TestStorageOperator reboots a worker beside an imitation of Rook, and restarts the API server beside one of kured.
func TestStorageOperator(t *testing.T) {
	_, o := newHosts(t, "storage", 3) // the only worker of a cluster would not be drained
	o.write(t, filepath.Join(o.dir, "cluster.yaml"), o.fileOf(t, "m1", "m2 m3"))
	o.must(t, "apply", "--yes")
	o.testserver(t, "m2")
	o.openShop(t, osdOnM2("osd-0")+osdOnM2("osd-1")+osdBudget+idleKured, "deployment/osd-0", "deployment/osd-1")

	t.Run("budget opens after the first eviction", o.rebootBesideRook)
	t.Run("kured holds its lock", o.restartBesideKured)
}

func osdOnM2(name string) string {
	return shopDeployment(name, testImage, 1, 0) + "      nodeSelector: {kubernetes.io/hostname: m2}\n"
}

const osdBudget = `---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: osd}
spec:
  maxUnavailable: 1
  selector: {matchExpressions: [{key: app, operator: In, values: [osd-0, osd-1]}]}
`

// idleKured is a DaemonSet that selects no node.
const idleKured = `---
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: kured}
spec:
  selector: {matchLabels: {app: kured}}
  template:
    metadata: {labels: {app: kured}}
    spec:
      nodeSelector: {example.com/kured: "true"}
      containers: [{name: kured, image: example.test/kured:1}]
`

// rookLoop deletes the budget once an OSD is down, as Rook does.
const rookLoop = "until " + kubectl + "-n shop get pods --field-selector status.phase=Pending -o name | grep -q osd; " +
	"do sleep 1; done; sleep 5; " + kubectl + "-n shop delete poddisruptionbudget osd"

func (o operator) rebootBesideRook(t *testing.T) {
	o.eventually(t, "the budget to allow one eviction",
		kubectl+"-n shop get poddisruptionbudget osd -o jsonpath={.status.disruptionsAllowed}", "1")
	o.on(t, "m1", "systemd-run -q --unit rook sh -c '"+rookLoop+"'")

	o.exits(t, 0, "node reboot m2 --yes --timeout 3m")
	if got := o.kube(t, "-n shop get poddisruptionbudgets -o name"); got != "" {
		t.Errorf("the operator saw no OSD go down, and has kept %s", got)
	}
	for _, name := range []string{"osd-0", "osd-1"} {
		if got := o.kube(t, "-n shop get deployment "+name+" -o jsonpath={.status.readyReplicas}"); got != "1" {
			t.Errorf("after the reboot, %s has %q ready Pods; want 1", name, got)
		}
	}
}

func (o operator) restartBesideKured(t *testing.T) {
	const (
		annotate  = "-n shop annotate daemonset kured weave.works/kured-node-lock"
		countFlag = "grep -c event-ttl=2h /etc/kubernetes/manifests/kube-apiserver.yaml || true"
	)
	o.kube(t, annotate+`='{"nodeID":"m3","metadata":{"unschedulable":false},"created":"2026-01-01T00:00:00Z","TTL":0}'`)
	o.write(t, filepath.Join(o.dir, "cluster.yaml"),
		o.fileOf(t, "m1", "m2 m3")+"apiServer: {extraArgs: {event-ttl: 2h}}\n")

	s := o.start(t, "apply", "--yes", "--output", "json")
	t.Cleanup(func() { _ = s.cmd.Process.Kill() }) // it has exited, unless the test has failed
	waiting, waits := s.until(func(v event.Event) bool {
		return v.Kind == event.StepWaiting && strings.Contains(v.Message, "kured")
	})
	if !waits {
		t.Fatalf("apply exited with %d, and did not wait for kured:\n%s", s.end(), s.stderr.String())
	}
	mentions(t, waiting.Message, "reboot m3", "kubectl "+annotate+"-")
	// The pause gives a step that does not wait the time to write the manifest.
	if got := o.on(t, "m1", "sleep 6; "+countFlag); got != "0" {
		t.Error("the API server was changed while kured held its lock")
	}

	o.kube(t, annotate+"-")
	if code := s.end(); code != 0 {
		t.Fatalf("after the lock was released, apply exited with %d:\n%s", code, s.stderr.String())
	}
	if got := o.on(t, "m1", countFlag); got == "0" {
		t.Error("the API server was not changed after the lock was released")
	}
}
