package e2e

import (
	"path/filepath"
	"testing"
)

// part is one of several tests that share a cluster.
type part struct {
	name string
	run  func(*testing.T)
}

// inSequence runs tests on one cluster, which saves building a cluster for each. Each test must leave an empty plan.
// The first failure ends the sequence, because the state of the cluster is then unknown.
func (o operator) inSequence(t *testing.T, parts ...part) {
	t.Helper()
	for _, p := range parts {
		if !t.Run(p.name, p.run) {
			return
		}
		o.planEmpty(t)
	}
}

// TestNodeTrouble breaks the nodes of a small cluster in ways that users commonly do.
func TestNodeTrouble(t *testing.T) {
	_, o := newHosts(t, "trouble", 3)
	o.write(t, filepath.Join(o.dir, "cluster.yaml"), o.fileOf(t, "m1", "m2 m3"))
	o.must(t, "apply", "--yes")
	o.nothing(t, "after apply")
	o.inSequence(t, part{"Pod network", o.breakPodNetwork}, part{"changes by hand", o.changeNodesByHand},
		part{"renamed hosts", o.renameHosts})
}

// TestTroubleshooting breaks a cluster of two hosts in many ways. Each time, Kubewright must name the cause, and its
// advice must restore a healthy cluster.
func TestTroubleshooting(t *testing.T) {
	_, o := newHosts(t, "troubleshooting", 2)
	o.write(t, filepath.Join(o.dir, "cluster.yaml"), o.fileOf(t, "m1", "m2"))
	o.must(t, "apply", "--yes")
	o.nothing(t, "after apply")
	if s, printed := o.statusNow(t); !passesAllChecks(s) {
		t.Fatalf("status of a new cluster:\n%s", printed)
	}
	o.inSequence(t, part{"host settings", o.misconfigureWorker}, part{"control loops", o.breakControlLoops},
		part{"node state", o.damageNodeState})
}
