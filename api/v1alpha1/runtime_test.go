package v1alpha1

import (
	"fmt"
	"strings"
	"testing"
)

func TestRuntimeOfAHost(t *testing.T) {
	for _, c := range []struct{ cluster, host, want string }{
		{"", "", "containerd in /var/lib/containerd"},
		{"name: cri-o", "", "cri-o in /var/lib/crio"},
		{"name: docker, root: /data/d", "name: docker", "docker in /data/d"},
		{"name: docker, root: /data/d", "name: containerd", "containerd in /var/lib/containerd"},
		{"", "name: docker, root: /data/d", "docker in /data/d"},
		{"", "name: crio", "hosts[0].runtime.name: "},
		{"", "root: /var/lib", "hosts[0].runtime.root: "},
		{"", "root: /var/lib/etcd/images", "overlaps with the etcd data"},
	} {
		file, err := Parse("cluster.yaml", fmt.Appendf(nil, `{apiVersion: kubewright.dev/v1alpha1, kind: Cluster, name: a,
runtime: {%s}, hosts: [{name: a, address: 10.0.0.1, roles: [control-plane], runtime: {%s}}]}`, c.cluster, c.host))
		got := fmt.Sprint(err)
		if err == nil {
			r := file.RuntimeOf(file.Hosts[0])
			got = r.Name + " in " + r.Root
		}
		if !strings.Contains(got, c.want) {
			t.Errorf("cluster runtime {%s} with host runtime {%s} gives %q; want %q", c.cluster, c.host, got, c.want)
		}
	}
}
