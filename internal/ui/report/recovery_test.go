package report

import (
	"bytes"
	"testing"

	"github.com/kubewright/kubewright/internal/operation"
)

func TestShowRecovery(t *testing.T) {
	for _, c := range []struct {
		r    operation.EtcdRecovery
		want string
	}{
		{operation.EtcdRecovery{Host: "cp1", Ends: []string{"cp2"}, Restarts: []string{"cp1", "cp2"},
			Unreachable: []string{"cp3", "cp4"}},
			`etcd will be rebuilt from the data on cp1. Writes that reached only other members will be lost.
On cp2, etcd will be stopped and its data moved aside, not deleted.
The control plane components, the kubelet and kube-proxy will restart on cp1, cp2.
Unreachable: cp3, cp4. These hosts must not come back with their old data, because they could form a second cluster. Reinstall them, or remove them from the cluster file.
`},
		{operation.EtcdRecovery{Host: "cp1", Again: true},
			"The etcd member on cp1 is already a single-member cluster; resuming the interrupted recovery.\n"},
	} {
		var out bytes.Buffer
		if err := RecoveryPreview(&out, c.r); err != nil || out.String() != c.want {
			t.Errorf("RecoveryPreview(%+v) = %v and prints\n%s\nwant\n%s", c.r, err, out.String(), c.want)
		}
	}
}
