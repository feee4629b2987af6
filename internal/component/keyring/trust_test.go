package keyring_test

import (
	"maps"
	"slices"
	"testing"

	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/cluster/pki"
	"github.com/kubewright/kubewright/internal/component/all/alltest"
	"github.com/kubewright/kubewright/internal/component/keyring"
	"github.com/kubewright/kubewright/internal/engine/clustertest"
	"github.com/kubewright/kubewright/internal/resource/host/credential"
)

func TestCAOfAWorkerIsNotInstalled(t *testing.T) {
	c := clustertest.RingCluster(t, "")
	keys := alltest.FreshKeys(t, c)
	path := credential.CACertificatePath(pki.Kubernetes)
	withForeignCA := slices.Concat(keys[path], alltest.FreshKeys(t, c)[path])
	worker := clustertest.FactsWithKeys(map[string][]byte{path: withForeignCA})

	restore := keyring.New(clustertest.Machines{}.Fetch)
	hosts := map[string]facts.Host{"cp1": {}, "cp2": {}, "cp3": {}, "w1": worker}
	if _, err := restore.UseBackup(t.Context(), c, hosts, maps.Clone(keys), nil); err != nil {
		t.Fatal(err)
	}
	got := restore.Current(c, hosts)
	if got.Certificates[pki.Kubernetes] != string(keys[path]) || len(got.Findings) > 0 {
		t.Errorf("a restore does not use the CA of the backup; findings: %v", got.Findings)
	}

	plane := clustertest.FactsWithKeys(clustertest.Without(keys, path, credential.CAKeyPath(pki.Kubernetes)))
	got = keyring.New(clustertest.Machines{}.Fetch).Current(c, map[string]facts.Host{"cp1": plane, "w1": worker})
	if len(clustertest.Blocking(got.Findings)) == 0 {
		t.Errorf("only a worker has the CA, and the plan is not blocked: %v", got.Findings)
	}
}
