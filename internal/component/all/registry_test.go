package all_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component/all"
	"github.com/kubewright/kubewright/internal/component/keyring"
	"github.com/kubewright/kubewright/internal/component/loadbalancer"
	"github.com/kubewright/kubewright/internal/engine/clustertest"
	"github.com/kubewright/kubewright/internal/host/renewal"
	"github.com/kubewright/kubewright/internal/resource/host/files"
)

// TestRegistryHosts covers registries on dedicated hosts and combined with other roles. One of the hosts is
// unreachable.
func TestRegistryHosts(t *testing.T) {
	t.Setenv("PUSH", "push-password")
	spec, err := v1alpha1.Parse("cluster.yaml", []byte(`apiVersion: kubewright.dev/v1alpha1
kind: Cluster
name: ring
hosts:
- {name: cp, address: 10.0.0.1, roles: [control-plane]}
- {name: w, address: 10.0.0.2, roles: [worker, registry]}
- {name: e, address: 10.0.0.3, roles: [etcd, registry]}
- {name: "r[1-2]", address: "10.0.0.[4-5]", roles: [registry]}
endpoint: {kind: external, address: 10.0.0.100}
registries: [{host: docker.io, mirrors: ["https://mirror.example"]}]
registry: {users: [{username: admin, passwordEnv: PUSH}]}
`))
	if err != nil {
		t.Fatal(err)
	}

	c, err := cluster.Load(t.Context(), spec, "")
	if err != nil {
		t.Fatal(err)
	}
	w := all.Input{Cluster: c, Hosts: map[string]facts.Host{}}
	for _, h := range c.Hosts[:4] {
		w.Hosts[h.Name] = clustertest.Debian(h)
	}

	w.Keys = keyring.New(clustertest.Machines{}.Fetch).Current(c, w.Hosts)
	b := clustertest.Everything()
	_, lacking := all.Standard(b)(w)
	b.Parts = append(b.Parts, bundle.Part{Kind: bundle.Programs,
		Blobs: []bundle.Blob{{MediaType: bundle.ProgramLayer, Title: "registry"}}})
	steps, _ := all.Standard(b)(w)
	got := map[string]string{"lacking": fmt.Sprintf("%#v", lacking), "groups": fmt.Sprint(all.Groups(c)),
		"haproxy": loadbalancer.ExternalHAProxy(c), "nginx": loadbalancer.ExternalNginx(c)}
	for _, s := range steps {
		got[s.Host] += s.Name + ", "
		for _, r := range s.Resources {
			if f, is := r.(files.File); is {
				got[s.Host+f.Path] = strings.Join(strings.Fields(string(f.Content)), " ")
			}
		}
	}

	for what, want := range map[string]string{
		"lacking": "bundle build --kubernetes v1.37.1 --with registry",
		"groups":  "{registries [w e r1 r2] 1 3 false 1 false} {workers [w] ",
		"haproxy": "server r2 10.0.0.5:5000", "nginx": "server 10.0.0.5:5000",
		"r1": "authorities, registry login, registry, certificate renewal",
		"r1/etc/kubewright-registry/settings.json": `"r2": "10.0.0.5:5000"`,
		"cp" + renewal.SettingsPath:                `"r2": { "certificate /etc/kubernetes/pki/registry"`,
		"w" + renewal.SettingsPath:                 `[ "/etc/kubernetes/pki/registry" ], "asRegistry": true`,
		"e" + renewal.SettingsPath:                 `"identities": [ "/etc/kubernetes/pki/etcd/`,
		"w/etc/containerd/certs.d/docker.io/hosts.toml": `[host."https://10.0.0.100:5000"] ` +
			`capabilities = ["pull", "resolve"] ca = ["/etc/kubernetes/pki/ca.crt"] [host."https://mirror.example"]`,
	} {
		if !strings.Contains(got[what], want) {
			t.Errorf("%s: %s; want %s", what, got[what], want)
		}
	}

	if strings.Contains(got["r1"], "runtime") || strings.Contains(fmt.Sprint(got), "push-password") {
		t.Errorf("a host has the password, or r1 a runtime: %s", got["r1"])
	}
}
