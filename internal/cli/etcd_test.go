package cli

import (
	"bytes"
	"os"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/operation"
)

func TestEtcdRecoverWantsConsent(t *testing.T) {
	t.Chdir(t.TempDir())
	t.Setenv("HOME", t.TempDir())
	file := "apiVersion: kubewright.dev/v1alpha1\nkind: Cluster\nname: prod\n" +
		"hosts: [{name: c1, address: 10.0.0.1, roles: [control-plane], ssh: {key: no-such-key}}]\n"
	if err := os.WriteFile("cluster.yaml", []byte(file), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct{ args, want string }{
		{"", `required flag(s) "from"`},
		{"--from c1", "cannot prompt in a non-interactive run: pass --yes and --cluster NAME"},
		{"--from c1 --yes", "pass both --yes and --cluster NAME"},
		{"--from c1 --cluster prod", "pass both --yes and --cluster NAME"},
		{"--from c1 more", "unknown command"},
	} {
		_, err := runCLI(append([]string{"etcd", "recover"}, strings.Fields(c.args)...)...)
		if err == nil || !strings.Contains(err.Error(), c.want) || c.args != "" && exitCode(err) != exitUsage {
			t.Errorf("%s: %v", c.args, err)
		}
	}
}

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
		if err := showRecovery(&out, c.r); err != nil || out.String() != c.want {
			t.Errorf("%v\n%s", err, out.String())
		}
	}
}
