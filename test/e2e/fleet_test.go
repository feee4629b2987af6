package e2e

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/resource/host/files"
)

// fleetBase is the shared part of the fleet's cluster file. The commands log the turns of hosts, and afterReady fails
// while the file "degraded" exists. The taint keeps the test's load in the pool general.
const fleetBase = `addons: {nodeLocalDNS: {enabled: true}}
rollout:
  maxUnavailable: 100%
  canaryPause: 1s
  oneZoneAtATime: true
  beforeDrain: [sh, -c, 'echo before $KUBEWRIGHT_HOST $KUBEWRIGHT_ZONE >>turns']
  afterReady: [sh, -c, 'test ! -e degraded && echo after $KUBEWRIGHT_HOST $KUBEWRIGHT_ZONE >>turns']
pools:
- name: general
  kubelet: {maxPods: 110}
- name: storage
  taints: [{key: storage, effect: NoSchedule}]
  kubelet: {maxPods: 110, ` + poolRootDir + `}
  runtime: {` + poolHandlers + `}
`

// TestFleet runs three control planes, and two pools that each have a worker in the zones a and b.
func TestFleet(t *testing.T) {
	f := newFixture(t, "fleet")
	f.machines(t, "up", "--count", "5")
	f.machines(t, "up", "--count", "7", "--debian", "13")
	o := newOperator(t, f, "")
	base := filepath.Join(o.dir, "base.yaml")
	header, _, _ := strings.Cut(o.file(t, ""), "hosts:\n")
	o.write(t, base, fleetBase)
	writeHostsWithTofu(t, o.dir, o.fleetHosts(t))
	o.write(t, filepath.Join(o.dir, "cluster.yaml"), header+"include: [base.yaml, hosts.json]\n")
	o.write(t, filepath.Join(o.dir, "turns"), "")
	o.must(t, "apply", "--yes")
	o.checkTurns(t)
	o.inSequence(t, part{"rollout", o.rollOutByZone},
		part{"pools", func(t *testing.T) { o.checkPools(t, base, "m4", "m6", "m7") }},
		part{"patches", o.checkPatches})
	o.must(t, "reset", "m7", "--yes")
	o.checkKubeletRootIsRemoved(t, "m7")
}

// fleetHosts returns the machines by name, as input for OpenTofu.
func (o operator) fleetHosts(t *testing.T) map[string]tofuMachine {
	t.Helper()
	hosts := map[string]tofuMachine{}
	for i, name := range o.names(t) {
		m := tofuMachine{Address: o.address(t, name), Roles: []string{"control-plane"}, Zone: []string{"b", "a"}[i%2]}
		if worker := i - 3; worker >= 0 {
			m.Roles = []string{"worker"}
			m.Pool = []string{"general", "storage"}[worker/2]
		}
		hosts[name] = m
	}
	return hosts
}

// rollOutByZone gives a setting to one host, whose afterReady fails at first, and then to the others.
func (o operator) rollOutByZone(t *testing.T) {
	const maxPods = kubectl + "get nodes -o jsonpath='{.items[*].status.capacity.pods}'"
	load := o.loaded(t)
	degraded := filepath.Join(o.dir, "degraded")
	o.write(t, filepath.Join(o.dir, "base.yaml"), strings.ReplaceAll(fleetBase, "maxPods: 110", "maxPods: 120"))
	o.write(t, degraded, "")
	mentions(t, o.must(t, "plan", "--limit", "m4", "--out", "m4.plan"), "m4: rollout.afterReady runs",
		"left for a later apply: kubelet on m5")
	for _, file := range []string{"m4.plan", "cluster.yaml"} {
		if r := o.run(t, "apply", file, "--yes"); r.code != 1 || !mentionsAll(r, "rollout.afterReady failed for m4") {
			t.Fatalf("apply %s exits with %d:\n%s%s", file, r.code, r.stdout, r.stderr)
		}
	}
	mentions(t, o.run(t, "plan", "--limit", "m5").stdout, "an earlier rollout has not finished on m4")
	if err := os.Remove(degraded); err != nil {
		t.Fatal(err)
	}
	o.must(t, "apply", "--limit", "m4", "--yes")
	o.checkTurns(t, "m4")
	o.eventually(t, "only m4 to change", maxPods, "110 110 110 120 110 110 110")
	o.on(t, "m1", "test -s "+files.HealthyFilePath+" && ! grep 'maxPods: 120' "+files.HealthyFilePath)

	o.staged(t)
	o.checkTurns(t, "m4", "m5", "m6", "m7")
	o.eventually(t, "all workers to change", maxPods, "110 110 110 120 120 120 120")
	load.unnoticed(t, "the rollout")
	load.end(t)
}

// checkTurns checks that exactly the given hosts have had a complete turn, and that no two zones overlapped.
func (o operator) checkTurns(t *testing.T, want ...string) {
	t.Helper()
	log, err := os.ReadFile(filepath.Join(o.dir, "turns"))
	if err != nil {
		t.Fatal(err)
	}

	var ended []string
	zones := map[string]string{} // by host whose turn is open
	for line := range strings.Lines(string(log)) {
		hook, rest, _ := strings.Cut(strings.TrimSpace(line), " ")
		host, zone, _ := strings.Cut(rest, " ")
		for other := range zones {
			if zones[other] != zone {
				t.Errorf("the turns of %s and %s overlap:\n%s", host, other, log)
			}
		}

		if hook == "before" {
			zones[host] = zone
		} else if zones[host] != "" {
			delete(zones, host)
			ended = append(ended, host)
		}
	}

	if slices.Sort(ended); len(zones) > 0 || !slices.Equal(ended, want) {
		t.Errorf("want one turn for each of %q, got:\n%s", want, log)
	}
}
