package server_test

import (
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/client/kube/kubetest"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/systemd"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
	"github.com/kubewright/kubewright/internal/resource/kube/objectset"
)

// The steps of one observation share their reads, and the next observation reads again.
func TestReadsAreSharedWithinOneObservation(t *testing.T) {
	h := newHost(t)
	a := kubetest.New()
	t.Cleanup(a.Close)
	h.write(t, "/etc/kubernetes/admin.conf", string(a.Kubeconfig))
	api, c := kubeapi.API{Servers: []string{a.Address}}, h.session(t)
	dns := objectset.Pruned{Pruner: objectset.Pruner{API: api}, Component: objectset.Component{Name: "dns"}}
	proxy := objectset.Pruned{Pruner: dns.Pruner, Component: objectset.Component{Name: "proxy"}}
	if o := observe(t, c, step(dns), step(proxy)); len(o.Resources) != 0 {
		t.Errorf("observed %v in an empty cluster", o.Resources)
	}
	if n := strings.Count(strings.Join(a.Requests(), "\n"), "/configmaps?"); n != 1 {
		t.Errorf("ConfigMaps were listed %d times, want 1", n)
	}

	a.Put("{apiVersion: v1, kind: ConfigMap, metadata: {namespace: kube-system, name: kubewright-component-dns, " +
		`labels: {kubewright.dev/component-record: dns}}, data: {record.json: '{"version": 1}'}}`)
	o := observe(t, c, step(dns), step(proxy))
	if len(o.Resources) != 1 || len(dns.Diff(o.Resources[dns.ID().String()])) != 1 {
		t.Errorf("observed %v, want the obsolete record of dns", o.Resources)
	}
}

// Without the state, the plan would predict a restart of every kubelet whose runtime restarts.
func TestUnaffectedDownstreamResourceIsReportedAsAbsent(t *testing.T) {
	h := newHost(t)
	cgroups := systemd.KubeletCgroups{Runtime: []string{"containerd.service"}}
	o := observe(t, h.session(t), step(cgroups))
	if got := o.Resources[cgroups.ID().String()].State; got != resource.Absent {
		t.Errorf("on a host that never used cgroupfs, the state of %s is %q; want %q", cgroups.ID(), got,
			resource.Absent)
	}
}
