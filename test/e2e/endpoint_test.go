package e2e

import (
	"encoding/json"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/kubewright/kubewright/internal/inspect/status"
	"github.com/kubewright/kubewright/test/e2e/testlog"
)

// TestEndpoint builds a cluster whose API has a virtual IP on two load balancer hosts, and tests failover
// while a client writes through the endpoint as workers do. The VIP's holder loses power, its load balancer stops, the
// etcd leader loses power, and a control plane node is partitioned and comes back. The cluster then switches to local
// load balancers on the workers, and to a virtual IP on the control plane nodes. The test logs what the client
// observed, and checks that no acknowledged write is lost.
func TestEndpoint(t *testing.T) {
	f, o := newHosts(t, "endpoint", 6)
	address := o.virtualIP(t)
	cluster := func(balancers, endpoint string) {
		o.write(t, filepath.Join(o.dir, "cluster.yaml"), o.fileWith(t, map[string]string{"control-plane": "m1 m2 m3",
			"loadbalancer": balancers, "worker": "m6"})+endpoint)
	}
	vipEndpoint := fmt.Sprintf("endpoint: {kind: keepalived, address: %s}\n", address)
	cluster("m4 m5", vipEndpoint)
	o.must(t, "apply", "--yes")
	o.readyWith(t, 4)
	o.planEmpty(t)
	if got := o.must(t, "kubeconfig"); !strings.Contains(got, "https://"+address+":6443") {
		t.Errorf("the kubeconfig does not use %s:\n%s", address, got)
	}
	writer := o.writesTo(t, "m6", "api.e2e.internal:6443")
	change := func(what string, do func()) {
		t.Helper()
		writer.begin()
		start := time.Now()
		do()
		testlog.Printf(t, "%s: %.0f s; API: %s", what, time.Since(start).Seconds(), writer.end())
	}

	first := o.holder(t, "m4", "m5")
	second := map[string]string{"m4": "m5", "m5": "m4"}[first]
	change(first+", the VIP's holder, loses power", func() {
		f.machines(t, "kill", first)
		o.waitForVIP(t, second)
		writer.more(t, 4)
	})
	change("the former holder comes back", func() {
		f.machines(t, "start", first)
		o.planEmpty(t)
	})
	o.waitForVIP(t, second) // the VIP does not move back
	change("the load balancer of "+second+" is stopped", func() {
		o.on(t, second, "systemctl stop kubewright-endpoint")
		o.waitForVIP(t, first)
		writer.more(t, 4)
	})
	change("apply restarts the load balancer", func() {
		o.must(t, "apply", "--yes")
		o.planEmpty(t)
	})
	lead := o.leader(t, "m1", "m2", "m3")
	change(lead+", the etcd leader, loses power", func() {
		f.machines(t, "kill", lead)
		writer.more(t, 20)
	})
	f.machines(t, "start", lead)
	o.readyWith(t, 4)
	cut := map[string]string{"m1": "m2", "m2": "m3", "m3": "m1"}[lead]
	change(cut+" is partitioned", func() {
		f.machines(t, "cut", cut)
		writer.more(t, 20)
	})
	change("the partition heals", func() {
		f.machines(t, "heal", cut)
		o.readyWith(t, 4)
		o.planEmpty(t)
	})
	change("switch to local load balancers on the workers", func() {
		cluster("", "")
		o.must(t, "apply", "--yes")
		o.planEmpty(t)
		o.newService(t, "m1", "m6")
	})
	change("switch to a virtual IP on the control plane nodes", func() {
		cluster("", vipEndpoint)
		o.must(t, "apply", "--yes")
		o.planEmpty(t)
		o.newService(t, "m1", "m6")
	})
	third := o.holder(t, "m1", "m2", "m3")
	change(third+", the VIP's holder, loses power", func() {
		f.machines(t, "kill", third)
		writer.more(t, 20)
	})
	change("the former holder comes back, and the cluster recovers", func() {
		f.machines(t, "start", third)
		o.readyWith(t, 4)
		o.must(t, "apply", "--yes")
		o.planEmpty(t)
	})
	writer.stop()
	if lost := writer.missing(t); len(lost) > 0 {
		t.Errorf("%d of %d acknowledged writes are missing: %s", len(lost), writer.acknowledged,
			strings.Join(lost, " "))
	}
	o.must(t, "reset", "--all", "--yes")
	for _, m := range o.names(t) {
		if got := o.on(t, m, "ip -brief address; nft list ruleset; ls /etc/kubewright 2>&1; true"); strings.Contains(
			got, address) || strings.Contains(got, "endpoint") {
			t.Errorf("reset left on %s:\n%s", m, got)
		}
	}
}

// holder returns the machine that holds the virtual IP according to status. It must be one of may.
func (o operator) holder(t *testing.T, may ...string) string {
	t.Helper()
	var s status.Status
	if err := json.Unmarshal([]byte(o.run(t, "status", "--output", "json").stdout), &s); err != nil {
		t.Fatal(err)
	}
	if len(s.Endpoint.Holders) != 1 || !strings.Contains(" "+strings.Join(may, " ")+" ", " "+s.Endpoint.Holders[0]+
		" ") {
		t.Fatalf("VIP holders = %q; want one of %q", s.Endpoint.Holders, may)
	}
	return s.Endpoint.Holders[0]
}

// waitForVIP waits until a machine holds the virtual IP.
func (o operator) waitForVIP(t *testing.T, machine string) {
	t.Helper()
	o.eventuallyOn(t, machine, machine+" to hold the virtual IP", "ip -brief address", ".100/32")
}
