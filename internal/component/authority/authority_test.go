package authority

import (
	"fmt"
	"slices"
	"testing"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/cluster/pki"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/engine/plan/plantest"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/credential"
)

const file = `apiVersion: kubewright.dev/v1alpha1
kind: Cluster
name: test
hosts:
- {name: cp1, address: 10.0.0.11, roles: [control-plane]}
- {name: cp2, address: 10.0.0.12, roles: [control-plane, worker]}
- {name: cp3, address: 10.0.0.13, roles: [control-plane]}
- {name: w1, address: 10.0.0.21, roles: [worker]}
- {name: w2, address: 10.0.0.22, roles: [worker]}
- {name: lb1, address: 10.0.0.5, roles: [loadbalancer]}
endpoint: {kind: keepalived, address: 10.0.0.10}
`

// input returns the context for a cluster in which cp3 and w2 are unreachable.
func input(t *testing.T) component.Context {
	t.Helper()
	spec, err := v1alpha1.Parse("cluster.yaml", []byte(file))
	if err != nil {
		t.Fatal(err)
	}
	c, err := cluster.Load(t.Context(), spec, ".")
	if err != nil {
		t.Fatal(err)
	}
	return component.Context{Cluster: c, Hosts: map[string]facts.Host{"cp1": {}, "cp2": {}, "w1": {}, "lb1": {}}}
}

func TestSteps(t *testing.T) {
	known := input(t)
	known.Certificates = map[string]string{pki.Kubernetes: "certificate of ca\n", pki.Etcd: "certificate of etcd\n",
		pki.FrontProxy: "certificate of the front proxy\n"}
	known.Shared = map[string]string{credential.ServiceAccountKey: "sha256:aa",
		credential.ServiceAccountPublic: "sha256:bb", credential.EncryptionConfig: "sha256:cc"}

	// Unknown CAs and files are left untouched, and the others are distributed.
	part := input(t)
	part.Certificates = map[string]string{pki.Etcd: "certificate of etcd\n"}
	part.Shared = map[string]string{credential.ServiceAccountKey: "sha256:aa"}
	for name, in := range map[string]component.Context{"known": known, "part": part} {
		t.Run(name, func(t *testing.T) {
			steps, _ := Steps(in)
			if err := plan.Check(steps, nil); err != nil {
				t.Error(err)
			}
			plantest.Golden(t, name, steps, nil)
		})
	}
}

// Only control plane nodes get private keys, regardless of their other roles.
func TestNoKeysElsewhere(t *testing.T) {
	in := input(t)
	in.Certificates = map[string]string{pki.Kubernetes: "a", pki.Etcd: "b", pki.FrontProxy: "c"}
	in.Shared = map[string]string{credential.ServiceAccountKey: "sha256:aa", credential.EncryptionConfig: "sha256:cc"}
	has := map[string]int{}
	steps, _ := Steps(in)
	for _, s := range steps {
		for _, r := range s.Resources {
			if u, ok := r.(resource.SecretUser); ok {
				has[s.Host] += len(u.Secrets())
			}
		}
	}

	if has["cp1"] != 5 || has["cp2"] != 5 || has["w1"] != 0 || has["lb1"] != 0 {
		t.Errorf("secrets per host = %v; want 5 on control plane nodes and none elsewhere", has)
	}
}

// A dedicated etcd host gets CA certificates but no keys. Control plane nodes are unaffected.
func TestMembersOnHostsOfTheirOwn(t *testing.T) {
	in := input(t)
	in.Cluster.Hosts = append(in.Cluster.Hosts, v1alpha1.Host{Name: "e1", Roles: []v1alpha1.Role{v1alpha1.Etcd}})
	in.Hosts["e1"] = facts.Host{}
	in.Certificates = map[string]string{pki.Kubernetes: "a", pki.Etcd: "b", pki.FrontProxy: "c"}
	in.Shared = map[string]string{credential.ServiceAccountKey: "sha256:aa", credential.EncryptionConfig: "sha256:cc"}
	has := map[string][]string{}
	steps, _ := Steps(in)
	for _, s := range steps {
		for _, r := range s.Resources {
			switch r := r.(type) {
			case credential.CA:
				has[s.Host] = append(has[s.Host], fmt.Sprintf("%s %t", r.Name, r.Key))
			case credential.SharedFile:
				has[s.Host] = append(has[s.Host], r.Path)
			}
		}
	}

	for host, want := range map[string][]string{"e1": {"ca false", "etcd/ca false"}, "w1": {"ca false"}} {
		if !slices.Equal(has[host], want) {
			t.Errorf("%s has %q; want %q", host, has[host], want)
		}
	}

	if len(has["cp1"]) != 5 {
		t.Errorf("cp1 has %q; want 5 files", has["cp1"])
	}
}
