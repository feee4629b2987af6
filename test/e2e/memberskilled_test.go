package e2e

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kubewright/kubewright/test/e2e/testlog"
)

// TestMembersKilled repeatedly kills kubewright during membership changes, and lets each run resume where the previous
// one was killed until one completes. Two control plane nodes are added; the first two are removed; then the etcd
// leader's host loses power and is replaced. A client writes throughout. After each change the plan must be empty and
// all nodes Ready, and no acknowledged write may be missing.
func TestMembersKilled(t *testing.T) {
	f, o := newHosts(t, "memberskilled", 6)
	cluster := func(planes string) {
		o.write(t, filepath.Join(o.dir, "cluster.yaml"), o.fileOf(t, planes, "m6"))
	}
	cluster("m1 m2 m3")
	o.must(t, "apply", "--yes")
	writer := o.writes(t, "m6")
	random := seeded(t)
	change := func(what, planes string, points int) {
		t.Helper()
		cluster(planes)
		writer.begin()
		start := time.Now()
		o.applyWithKills(t, random, points)
		took := time.Since(start)
		o.planEmpty(t)
		names := append(strings.Fields(planes), "m6")
		slices.Sort(names)
		o.eventuallyOn(t, names[0], "all nodes to be ready",
			kubectl+`get nodes --no-headers | awk 'BEGIN {printf "nodes: "} {printf "%s is %s; ", $1, $2}'`,
			"nodes: "+strings.Join(names, " is Ready; ")+" is Ready; ")
		testlog.Printf(t, "%s: %.0f s; API: %s", what, took.Seconds(), writer.end())
	}

	change("two control plane nodes are added", "m1 m2 m3 m4 m5", 220)
	change("the first two control plane nodes are removed", "m3 m4 m5", 90)
	stay := []string{"m3", "m4", "m5"}
	dead := o.leader(t, stay...)
	f.machines(t, "kill", dead)
	stay = slices.DeleteFunc(stay, func(m string) bool { return m == dead })
	change("the etcd leader, "+dead+", loses power and is replaced by m1", "m1 "+strings.Join(stay, " "), 130)

	writer.stop()
	if lost := writer.missing(t); len(lost) > 0 {
		t.Errorf("%d of %d acknowledged writes are missing: %s", len(lost), writer.acknowledged,
			strings.Join(lost, " "))
	}
	testlog.Printf(t, "%d writes were acknowledged", writer.acknowledged)
}
