package cluster

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster/facts"
)

func TestCopyHolders(t *testing.T) {
	for name, c := range map[string]struct {
		// The first letter of a worker's name is its zone.
		workers, recorded, claiming, down, want string
	}{
		"no workers":                 {},
		"the first three":            {workers: "a1 a2 a3 a4", want: "a1 a2 a3"},
		"across zones":               {workers: "a1 a2 a3 b1 b2 c1", want: "a1 b1 c1"},
		"two zones":                  {workers: "a1 a2 a3 b1", want: "a1 a2 b1"},
		"new workers change nothing": {workers: "a1 a2 a3 a4 a5", recorded: "a3 a4 a5", want: "a3 a4 a5"},
		"a new zone moves one":       {workers: "a1 a2 a3 b1", recorded: "a1 a2 a3", want: "a1 a2 b1"},
		"a holder is down":           {workers: "a1 a2 a3 a4", recorded: "a1 a2 a3", down: "a2", want: "a1 a2 a3"},
		"a holder was removed":       {workers: "a1 a2 a4 a5", recorded: "a3 a4 a5", want: "a1 a4 a5"},
		"a new worker is down":       {workers: "a1 a2 a3 b1", down: "b1", want: "a1 a2 a3"},
		"after a restore":            {workers: "a1 a2 a3 a4", claiming: "a2 a3 a4", want: "a2 a3 a4"},
		"a false claim": {workers: "a1 a2 a3 a4", recorded: "a2 a3 a4", claiming: "a1", down: "a4",
			want: "a2 a3 a4"},
	} {
		file := "apiVersion: kubewright.dev/v1alpha1\nkind: Cluster\nname: test\nhosts:\n" +
			"- {name: cp, address: 10.0.0.1, roles: [control-plane, worker]}\n"
		hosts := map[string]facts.Host{"cp": {Signer: facts.Signer{CopyHolders: strings.Fields(c.recorded)}}}
		for n, worker := range strings.Fields(c.workers) {
			file += fmt.Sprintf("- {name: %s, address: 10.0.1.%d, roles: [worker], labels: {%s: %s}}\n", worker, n+1,
				v1alpha1.ZoneLabel, worker[:1])
			var f facts.Host
			if strings.Contains(c.claiming, worker) {
				f.Kubernetes.BackupCopies = &facts.BackupCopies{}
			}
			if !strings.Contains(c.down, worker) {
				hosts[worker] = f
			}
		}

		spec, err := v1alpha1.Parse("cluster.yaml", []byte(file))
		if err != nil {
			t.Fatal(err)
		}
		if got := strings.Join(Names((&Cluster{Cluster: spec}).CopyHolders(hosts)), " "); got != c.want {
			t.Errorf("%s: CopyHolders() = %q, want %q", name, got, c.want)
		}
	}
}
