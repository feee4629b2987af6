package cli

import (
	"os"
	"strings"
	"testing"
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
		if err == nil || !strings.Contains(err.Error(), c.want) || (c.args != "" && exitCode(err) != exitUsage) {
			t.Errorf("%s: %v", c.args, err)
		}
	}
}
