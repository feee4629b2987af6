package operation

import (
	"strings"
	"testing"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/engine/clustertest"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
)

func TestCheckJoinToken(t *testing.T) {
	for token, valid := range map[string]bool{
		"abcdef.0123456789abcdef":       true,
		"abcdef.0123456789abcdef; true": false,
		"abcdef.0123$(true)bcdef":       false,
		"":                              false,
	} {
		if err := checkJoinToken("cp1", token); (err == nil) != valid {
			t.Errorf("checkJoinToken(%q) = %v; want valid: %t", token, err, valid)
		}
	}
}

func TestJoinByAnEndpoint(t *testing.T) {
	for endpoint, want := range map[string]string{
		"{}":                                     "10.0.0.12 api.prod.internal",
		"{kind: external, address: 10.0.0.10}":   "10.0.0.10 api.prod.internal",
		"{kind: keepalived, address: 10.0.0.10}": "10.0.0.10 api.prod.internal",
		"{kind: external, address: 10.0.0.10, local: true}": "10.0.0.12 api.prod.internal",
		"{kind: external, address: api.example.com}":        "",
	} {
		spec, err := v1alpha1.Parse("cluster.yaml",
			[]byte(strings.Replace(clustertest.RingFile, "name: test", "name: prod", 1)+"endpoint: "+endpoint+"\n"))
		if err != nil {
			t.Fatal(err)
		}
		if j := joinInstructions(&cluster.Cluster{Cluster: spec}, "cp2", nil,
			kubeapi.MadeToken{Token: "t"}); j.Hosts != want {
			t.Errorf("%s: %q, want %q", endpoint, j.Hosts, want)
		}
	}
}
