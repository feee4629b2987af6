package alltest

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	client "github.com/kubewright/kubewright/internal/client/etcd"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/cluster/pki"
	"github.com/kubewright/kubewright/internal/component/all"
	"github.com/kubewright/kubewright/internal/component/etcd"
	"github.com/kubewright/kubewright/internal/component/keyring"
	"github.com/kubewright/kubewright/internal/engine/clustertest"
)

// InputFor returns the Input for a cluster file, using a callback to set up the facts of each host. The file
// begins after the line "hosts:". Input.Keys reflects the facts as the callback left them, not later changes.
func InputFor(t *testing.T, file string, setFacts func(name string, f *facts.Host), leaving ...facts.Leaver) all.Input {
	t.Helper()
	c := clustertest.LoadCluster(t, "apiVersion: kubewright.dev/v1alpha1\nkind: Cluster\nname: test\nhosts:\n"+file)
	in := all.Input{Cluster: c, Hosts: map[string]facts.Host{}, Leaving: leaving}
	for i, h := range c.Hosts {
		c.Hosts[i].InternalAddresses = []string{h.Address}
		f := clustertest.Debian(h)
		setFacts(h.Name, &f)
		in.Hosts[h.Name] = f
	}

	in.External = etcd.RecordedExternal(in.Cluster, in.Hosts, in.Leaving)
	// Simulate that the host cp1 has reached every endpoint of an external etcd with the credentials from the cluster
	// file, and that all endpoints have reported the same cluster ID.
	in.External.Found = map[string]etcd.ExternalFound{}
	for _, url := range c.Etcd.External.Endpoints {
		found := in.External.Found["cp1"]
		found.File = append(found.File, client.Server{URL: url, Cluster: "c1"})
		in.External.Found["cp1"] = found
	}
	in.Keys = keyring.New(clustertest.Machines{}.Fetch).Current(c, in.Hosts)
	return in
}

// ExternalEtcdFile returns a cluster file with two control planes, a worker and an external etcd. It also writes the
// etcd credentials that the file refers to.
func ExternalEtcdFile(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	ca, err := pki.NewCA("ours", pki.ECDSAP256, time.Hour, time.Now())
	if err != nil {
		t.Fatal(err)
	}

	key, err := pki.NewKey(pki.ECDSAP256)
	if err != nil {
		t.Fatal(err)
	}
	request, err := pki.NewRequest(key)
	if err != nil {
		t.Fatal(err)
	}
	certificate, err := pki.Sign(ca, pki.Request{CommonName: "api", Client: true, Algorithm: pki.ECDSAP256,
		Validity: time.Hour}, request, time.Now())
	if err != nil {
		t.Fatal(err)
	}

	for name, content := range map[string][]byte{"ca.crt": ca.Certificate, "client.crt": certificate,
		"client.key": key} {
		if err := os.WriteFile(filepath.Join(dir, name), content, 0o600); err != nil {
			t.Fatal(err)
		}
	}

	return "- {name: cp1, address: 10.0.0.11, roles: [control-plane]}\n" +
		"- {name: cp2, address: 10.0.0.12, roles: [control-plane]}\n" + clustertest.WorkerFile +
		strings.ReplaceAll(
			"etcd: {external: {endpoints: ['https://10.0.0.41:2379', 'https://10.0.0.42:2379'], ca: DIR/ca.crt, "+
				"certificate: DIR/client.crt, key: DIR/client.key}}\n", "DIR", dir)
}
