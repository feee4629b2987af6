package engine

import (
	"fmt"
	"testing"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
)

func TestShareAddresses(t *testing.T) {
	for more, want := range map[string]string{
		"":                                      "map[cp1:10.0.0.11:10275]", // the address of w1 is not known yet
		"hostPreparation: {shareBundle: false}": "map[]",
		"apiServer: {port: 10275}":              "map[]",
	} {
		spec, err := v1alpha1.Parse("cluster.yaml", []byte(`apiVersion: kubewright.dev/v1alpha1
kind: Cluster
name: test
hosts:
- {name: cp1, address: 192.0.2.11, internalAddresses: [10.0.0.11], roles: [control-plane]}
- {name: w1, address: w1.example.com, roles: [worker]}
`+more))
		if err != nil {
			t.Fatal(err)
		}
		if got := fmt.Sprint(shareAddresses(&cluster.Cluster{Cluster: spec})); got != want {
			t.Errorf("with %q: got %s, want %s", more, got, want)
		}
	}
}
