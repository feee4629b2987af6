package all_test

import (
	"encoding/json"
	"reflect"
	"slices"
	"testing"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component/all"
	"github.com/kubewright/kubewright/internal/component/keyring"
	"github.com/kubewright/kubewright/internal/engine/clustertest"
	"github.com/kubewright/kubewright/internal/host/renewal"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/credential"
	"github.com/kubewright/kubewright/internal/resource/host/files"
)

// renewing summarizes the certificate renewal setup in the steps of a host.
type renewing struct {
	renewal.Settings
	certificates, programs int
	signer                 bool
}

func renewingHosts(t *testing.T, more string, unreachable ...string) map[string]renewing {
	t.Helper()
	return renewalsIn(t, renewalInput(t, more, unreachable...))
}

func renewalInput(t *testing.T, more string, unreachable ...string) all.Input {
	t.Helper()
	spec, err := v1alpha1.Parse("cluster.yaml", []byte(`apiVersion: kubewright.dev/v1alpha1
kind: Cluster
name: ring
hosts:
- {name: cp1, address: 10.0.0.11, roles: [control-plane]}
- {name: w1, address: 10.0.0.21, roles: [worker]}
`+more))
	if err != nil {
		t.Fatal(err)
	}

	c := &cluster.Cluster{Cluster: spec}
	w := all.Input{Cluster: c, Hosts: map[string]facts.Host{}}
	for i, h := range c.Hosts {
		c.Hosts[i].InternalAddresses = []string{h.Address}
		if !slices.Contains(unreachable, h.Name) {
			w.Hosts[h.Name] = clustertest.Debian(h)
		}
	}

	w.Keys = keyring.New(clustertest.Machines{}.Fetch).Current(c, w.Hosts)
	return w
}

func renewalsIn(t *testing.T, w all.Input) map[string]renewing {
	t.Helper()
	steps, _ := all.Standard(clustertest.Everything())(w)
	hosts := map[string]renewing{}
	for _, s := range steps {
		h := hosts[s.Host]
		for _, r := range s.Resources {
			h.signer = h.signer || r.ID().Name == "kubewright-signer.socket"
			switch r := r.(type) {
			case credential.KubeletCertificate: // the kubelet renews it
			case resource.Certified:
				h.certificates++
			case files.OwnProgram:
				h.programs++
			case files.File:
				if r.Path == renewal.SettingsPath && json.Unmarshal(r.Content, &h.Settings) != nil {
					t.Fatalf("the settings are %s", r.Content)
				}
			}
		}

		hosts[s.Host] = h
	}
	return hosts
}

const threeEtcdHosts = "- {name: \"e[1-3]\", address: \"10.0.0.[31-33]\", roles: [etcd]}\n"

func TestEveryCertificateIsRenewed(t *testing.T) {
	const disabled = "backup: {disabled: true}\n"
	for more, askers := range map[string]int{"": 0, disabled: 0, threeEtcdHosts: 3,
		threeEtcdHosts + "etcd: {events: {hosts: [e1, e2, e3]}}\n": 3} {
		hosts := renewingHosts(t, more)
		plane := hosts["cp1"]
		holdsCopies := more != disabled // w1 does, and gets them through the signer's socket
		if len(plane.Readers) != 3 || plane.Lock == nil || len(plane.Grants) != askers || plane.signer != holdsCopies {
			t.Errorf("%q: %d readers, lock %v, grants %v, signer %v", more, len(plane.Readers), plane.Lock,
				plane.Grants, plane.signer)
		}

		for name, h := range hosts {
			needsProgram := h.certificates > 0 || (holdsCopies && name == "w1")
			if len(h.Certificates) != h.certificates || h.programs > 1 || (h.programs == 1) != needsProgram ||
				(name != "cp1" && len(plane.Grants[name]) != h.certificates) {
				t.Errorf("%q: %s renews %d of %d certificates, by %d programs and %d grants", more, name,
					len(h.Certificates), h.certificates, h.programs, len(plane.Grants[name]))
			}
		}
	}
}

func TestOutageLeavesRenewalSettingsAlone(t *testing.T) {
	w := renewalInput(t, "")
	settings := map[bool]renewal.Settings{}
	for _, ready := range []bool{true, false} {
		f := w.Hosts["cp1"]
		f.Kubernetes.Manifests = map[string]string{"kube-apiserver.yaml": ""}
		f.Kubernetes.API = ready
		w.Hosts["cp1"] = f
		settings[ready] = renewalsIn(t, w)["cp1"].Settings
	}
	if len(settings[true].Probes) == 0 || !reflect.DeepEqual(settings[false], settings[true]) {
		t.Errorf("the settings during an outage are %+v; want %+v", settings[false], settings[true])
	}
}

func TestUnreachableEtcdHostKeepsItsGrants(t *testing.T) {
	got := renewingHosts(t, threeEtcdHosts, "e2")["cp1"].Grants
	want := renewingHosts(t, threeEtcdHosts)["cp1"].Grants
	if !reflect.DeepEqual(got, want) {
		t.Errorf("the grants are %v; want %v", got, want)
	}
}
