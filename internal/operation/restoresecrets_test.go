package operation

import (
	"encoding/json"
	"testing"

	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component/all"
	"github.com/kubewright/kubewright/internal/component/all/alltest"
	"github.com/kubewright/kubewright/internal/engine/clustertest"
	"github.com/kubewright/kubewright/internal/engine/plan"
)

const fileWithAllPasswords = `- {name: cp1, address: 10.0.0.11, roles: [control-plane]}
- {name: w1, address: 10.0.0.21, roles: [worker], runtime: {name: cri-o}}
- {name: w2, address: 10.0.0.22, roles: [worker], runtime: {name: docker}}
- {name: r1, address: 10.0.0.31, roles: [registry]}
endpoint:
  kind: keepalived
  address: 10.0.0.100
  keepalived: {statistics: {credentials: {username: a, passwordEnv: STATISTICS}}}
registries: [{host: r.example, credentials: {username: a, passwordEnv: LOGIN}}]
registry: {users: [{username: a, passwordEnv: PUSH}], pullCredentials: {username: b, passwordEnv: PULL}}
runtime: {proxy: {url: "http://proxy.example:3128", credentials: {username: a, passwordEnv: PROXY}}}
monitoring: {credentials: {username: a, passwordEnv: METRICS}}
backup:
  s3: [{bucket: backups, endpoint: "https://s3.example", credentials: {username: a, passwordEnv: STORE}}]
  heartbeatURL: {env: HEARTBEAT}
`

func TestMissingPasswordChangesOnlyWithheldFiles(t *testing.T) {
	variables := []string{"STATISTICS", "LOGIN", "PUSH", "PULL", "PROXY", "METRICS", "STORE", "HEARTBEAT"}
	for _, name := range variables {
		t.Setenv(name, "https://password.example")
	}

	encode := func(steps []plan.Step) map[string]string {
		encoded := map[string]string{}
		for _, s := range steps {
			for _, r := range s.Resources {
				text, _ := json.Marshal(r)
				encoded[s.Host+" "+r.ID().String()] = string(text)
			}
		}
		return encoded
	}

	in := alltest.InputFor(t, fileWithAllPasswords, func(string, *facts.Host) {})
	components := all.Standard(clustertest.WithOptional(clustertest.Everything()))
	complete, findings := components(in)
	for _, name := range variables {
		t.Run(name, func(t *testing.T) {
			t.Setenv(name, "")
			optional := cluster.Selection{Optional: cluster.AllInputs}
			c, warnings, err := optional.Load(t.Context(), in.Cluster.Cluster, ".")
			if err != nil || len(warnings) != 1 {
				t.Fatalf("got the warnings %v and the error %v; want one warning", warnings, err)
			}
			in.Cluster = c
			steps, _ := components(in)
			got := encode(steps)

			withheld := encode(withheldFileChecks(steps))
			if len(withheld) == 0 {
				t.Errorf("no file is withheld; blocking findings: %q", clustertest.Blocking(findings))
			}
			for id, want := range encode(complete) {
				if got[id] != want && withheld[id] == "" {
					t.Errorf("%s depends on the password, but is not withheld:\ngot  %s\nwant %s", id, got[id], want)
				}
			}
		})
	}
}
