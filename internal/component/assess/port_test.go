package assess_test

import (
	"strings"
	"testing"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/component/all"
	"github.com/kubewright/kubewright/internal/component/assess"
	"github.com/kubewright/kubewright/internal/engine/clustertest"
)

// declared returns the context of a cluster with the standard components.
func declared(c *cluster.Cluster) component.Context {
	return component.Context{Cluster: c, All: all.Declared()}
}

func TestPortsOfHolders(t *testing.T) {
	for endpoint, want := range map[string]string{
		"{}":                                     "6443/tcp kube-apiserver",
		"{kind: keepalived, address: 10.0.0.10}": "6443/tcp kube-apiserver, 16443/tcp haproxy, 16444/tcp haproxy",
	} {
		c := clustertest.Addressed(t, "endpoint: "+endpoint)
		var got []string
		for _, p := range assess.ListenPorts(declared(c), *c.Host("cp1")) {
			if p.Process == "haproxy" || p.Process == "kube-apiserver" {
				got = append(got, p.String()+" "+p.Process)
			}
		}
		if strings.Join(got, ", ") != want {
			t.Errorf("%s: %q, want %s", endpoint, got, want)
		}
	}
}

func TestPortsOfHostsWithoutNodeObjects(t *testing.T) {
	for _, c := range []struct{ file, host, want string }{
		{clustertest.DedicatedEtcdFile, "e1", "2379/tcp 2380/tcp 2381/tcp 10248/tcp 10250/tcp"},
		{clustertest.StandaloneFile, "cp1",
			"2379/tcp 2380/tcp 2381/tcp 6443/tcp 10248/tcp 10250/tcp 10257/tcp 10259/tcp 10270/tcp"},
		{clustertest.StandaloneFile, "w1",
			"4443/tcp 6443/tcp 8472/udp 10248/tcp 10249/tcp 10250/tcp 10256/tcp 10262/tcp"},
	} {
		spec, err := v1alpha1.Parse("cluster.yaml",
			[]byte("apiVersion: kubewright.dev/v1alpha1\nkind: Cluster\nname: test\nhosts:\n"+c.file))
		if err != nil {
			t.Fatal(err)
		}
		model := &cluster.Cluster{Cluster: spec}
		var got []string
		for _, p := range assess.ListenPorts(declared(model), *model.Host(c.host)) {
			got = append(got, p.String())
		}

		if strings.Join(got, " ") != c.want {
			t.Errorf("%s has %q; want %q", c.host, got, c.want)
		}
	}
}
