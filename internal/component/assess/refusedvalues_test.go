package assess

import (
	"testing"

	"github.com/kubewright/kubewright/api/v1alpha1"
)

func TestOnlyValuesThatNoStoredFileHasAreNew(t *testing.T) {
	const (
		base = "apiVersion: kubewright.dev/v1alpha1\nkind: Cluster\nname: prod\n" +
			"hosts: [{name: c1, address: 192.0.2.11, roles: [control-plane]}]\n"
		publicRange = "network: {podRanges: [192.160.0.0/12]}\n"
		openPort    = "kubelet: {config: {readOnlyPort: 10255}}\n"
	)
	local, err := v1alpha1.ReviewFile(nil, "cluster.yaml", []byte(base+openPort+publicRange))
	if err != nil {
		t.Fatal(err)
	}

	got := NewRefusals(local.Refusals, nil, []byte(base+publicRange))
	if len(got) != 1 || got[0].Field != "kubelet.config.readOnlyPort" {
		t.Errorf("NewRefusals() = %v; want only the refusal of readOnlyPort", got)
	}
	if got := NewRefusals(local.Refusals, []byte(base+openPort), []byte(base+publicRange)); len(got) > 0 {
		t.Errorf("NewRefusals() = %v; want none, because each value is in a stored file", got)
	}
}
