package controlplane

import (
	"encoding/json"
	"fmt"
	"testing"

	"github.com/kubewright/kubewright/internal/engine/clustertest"
)

// Validation accepts managed flags that have Kubewright's own value, so it must know those values.
func TestOwnFlagsAreValidExtraArgs(t *testing.T) {
	const file = "apiVersion: kubewright.dev/v1alpha1\nkind: Cluster\nname: c\n" +
		"hosts: [{name: m1, address: 192.0.2.1, roles: [control-plane]}]\n"
	c := clustertest.LoadCluster(t, file)
	flags := apiServerFlags(c, c.Hosts[0])
	for _, name := range []string{"advertise-address", "etcd-servers", "audit-policy-file",
		"encryption-provider-config"} {
		delete(flags, name) // these differ by host, or would hide that the user expects a file of their own
	}

	own := map[string]map[string]string{"apiServer": flags, "controllerManager": controllerManagerFlags(c)}
	for field, flags := range own {
		args, err := json.Marshal(flags)
		if err != nil {
			t.Fatal(err)
		}
		clustertest.LoadCluster(t, fmt.Sprintf("%s%s: {extraArgs: %s}\n", file, field, args))
	}
}
