package keyring

import (
	"context"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/cluster/pki"
	"github.com/kubewright/kubewright/internal/engine/clustertest"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/credential"
	"github.com/kubewright/kubewright/internal/resource/host/files"
)

// freshKeys returns new key files for a cluster, by path.
func freshKeys(t *testing.T, c *cluster.Cluster) map[string][]byte {
	t.Helper()
	keys, err := Generate(c)
	if err != nil {
		t.Fatal(err)
	}
	return keys
}

// workerWith returns the facts of a worker, which has only the certificate of the Kubernetes CA.
func workerWith(keys map[string][]byte) facts.Host {
	path := credential.CACertificatePath(pki.Kubernetes)
	return clustertest.FactsWithKeys(map[string][]byte{path: keys[path]})
}

// planeWithout returns the facts of a control plane that has all key files but one.
func planeWithout(keys map[string][]byte, path string) facts.Host {
	return clustertest.FactsWithKeys(clustertest.Without(keys, path))
}

func formedHost(f facts.Host) facts.Host {
	f.Kubernetes.Formed = true
	return f
}

// ring returns the keyring of a running cluster, set up so that hosts may request the certificates and secrets in their
// planned steps.
func ring(t *testing.T, at clustertest.Machines,
	fetch func(context.Context, string) (map[string][]byte, error)) *Keyring {
	t.Helper()
	c := clustertest.RingCluster(t, "")
	hosts := map[string]facts.Host{"w1": {}}
	for name, held := range at {
		hosts[name] = clustertest.FactsWithKeys(held)
	}

	k := New(fetch)
	keys, problems := current(k, c, hosts)
	if len(problems) > 0 {
		t.Fatalf("current() found %v; want no findings", problems)
	}

	server := credential.Certificate{Path: credential.PKIDir + "/apiserver", Request: pki.Request{CA: pki.Kubernetes,
		CommonName: "kube-apiserver", DNSNames: []string{"kubernetes"}, Server: true,
		Algorithm: pki.ECDSAP256, Validity: time.Hour}}
	strange := server
	strange.Path = credential.PKIDir + "/strange"
	strange.Request.CA = "strange"
	shared := func(path string) credential.SharedFile {
		return credential.SharedFile{Path: path, Secret: path, Digest: keys.Shared[path]}
	}
	k.Authorize([]plan.Step{
		{StepID: plan.StepID{Host: "cp1", Name: "authorities"}, Resources: []resource.Resource{
			credential.CA{Name: pki.Kubernetes, Certificate: keys.Certificates[pki.Kubernetes], Key: true},
			shared(credential.ServiceAccountKey)}},
		{StepID: plan.StepID{Host: "cp1", Name: "control plane"}, Resources: []resource.Resource{server, strange,
			files.NewFile("/etc/x", "x")}},
		// A bug in a component must not leak keys to workers.
		{StepID: plan.StepID{Host: "w1", Name: "authorities"}, Resources: []resource.Resource{
			credential.CA{Name: pki.Kubernetes, Certificate: keys.Certificates[pki.Kubernetes], Key: true},
			shared(credential.ServiceAccountKey), bootstrap(), leaf("w1")}},
		{StepID: plan.StepID{Host: "w2", Name: "kubelet"}, Resources: []resource.Resource{bootstrap()}},
	})
	return k
}

// A shared file is fetched once, from the first control plane that still has it unchanged.
func TestFetching(t *testing.T) {
	keys := freshKeys(t, clustertest.RingCluster(t, ""))
	others := freshKeys(t, clustertest.RingCluster(t, ""))
	account := credential.SharedFile{Path: credential.ServiceAccountKey}.ID()
	changed := maps.Clone(keys)
	changed[credential.ServiceAccountKey] = others[credential.ServiceAccountKey]
	for _, tt := range []struct {
		name  string
		now   clustertest.Machines
		asked []string
		want  string
	}{
		{"all have it", clustertest.Machines{"cp1": keys, "cp2": keys, "cp3": keys}, []string{"cp1"}, ""},
		{"the first is gone", clustertest.Machines{"cp2": keys, "cp3": keys}, []string{"cp1", "cp2"}, ""},
		{"the first no longer has it",
			clustertest.Machines{"cp1": clustertest.Without(keys, credential.ServiceAccountKey), "cp2": keys,
				"cp3": keys}, []string{"cp1", "cp2"}, ""},
		{"it changed on the first two", clustertest.Machines{"cp1": changed, "cp2": changed, "cp3": keys},
			[]string{"cp1", "cp2", "cp3"}, ""},
		{"no host has it any more", clustertest.Machines{"cp2": changed,
			"cp3": clustertest.Without(keys, credential.ServiceAccountKey)},
			[]string{"cp1", "cp2", "cp3"},
			"no control plane could provide /etc/kubernetes/pki/sa.key: cp1 is gone\n" +
				"/etc/kubernetes/pki/sa.key changed on cp2 during the run\ncp3 no longer has " +
				"/etc/kubernetes/pki/sa.key"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			var asked []string
			k := ring(t, clustertest.Machines{"cp1": keys, "cp2": keys, "cp3": keys},
				func(ctx context.Context, host string) (map[string][]byte, error) {
					asked = append(asked, host)
					return tt.now.Fetch(ctx, host)
				})

			content, err := k.Secret(t.Context(), "cp1", account, credential.ServiceAccountKey)
			if !slices.Equal(asked, tt.asked) {
				t.Errorf("fetched from %q; want %q", asked, tt.asked)
			}
			if tt.want != "" {
				if err == nil || err.Error() != tt.want {
					t.Errorf("%v; want %s", err, tt.want)
				}
				return
			}
			if err != nil || !slices.Equal(content, keys[credential.ServiceAccountKey]) {
				t.Fatalf("%d bytes, %v", len(content), err)
			}

			asked = nil
			if _, err := k.Secret(t.Context(), "cp1", account, credential.ServiceAccountKey); err != nil ||
				len(asked) > 0 {
				t.Errorf("the second request fetched from %q, %v", asked, err)
			}
		})
	}
}
