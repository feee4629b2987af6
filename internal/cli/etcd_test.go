package cli

import (
	"bytes"
	"os"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/converge"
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
		{"--from c1", "cannot prompt in a non-interactive run: say --yes and --cluster NAME"},
		{"--from c1 --yes", "it wants both --yes and --cluster NAME"},
		{"--from c1 --cluster prod", "it wants both --yes and --cluster NAME"},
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
		r    converge.EtcdRecovery
		want string
	}{
		{converge.EtcdRecovery{Host: "cp1", Ends: []string{"cp2"}, Restarts: []string{"cp1", "cp2"},
			Unreachable: []string{"cp3", "cp4"}},
			`The data of the member of etcd on cp1 becomes the cluster's, and writes are lost that only other members had.
On cp2 etcd ends, and what it has is set aside, not deleted.
On cp1, cp2 the control plane, the kubelet and kube-proxy restart.
No answer from cp3, cp4: must not come back as before, for with what is there, that could be a second cluster. Reinstall, or remove from the cluster file.
`},
		{converge.EtcdRecovery{Host: "cp1", Again: true},
			"The member of etcd on cp1 is a cluster of itself already; this completes an interrupted recovery.\n"},
	} {
		var out bytes.Buffer
		if err := showRecovery(&out, c.r); err != nil || out.String() != c.want {
			t.Errorf("%v\n%s", err, out.String())
		}
	}
}
