package cluster

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/api/v1alpha1"
)

func TestFlagFiles(t *testing.T) {
	const authentication, profiles = "apiServer: {extraArgs: {authentication-config: /f}}",
		"scheduler: {extraArgs: {config: /f}}"
	for _, c := range [][3]string{
		{authentication, AnonymousSection, "<nil>"},
		{authentication, "\ufeffjwt: []\r\n", "<nil>"},
		{authentication, "anonymous: {enabled: false}", "mine rejects anonymous requests"},
		{authentication, "anonymous: {enabled: true, conditions: [{path: /livez}]}", "mine rejects anonymous requests"},
		{authentication, "a: [", "authentication-config: mine is not valid YAML"},
		{profiles, "clientConnection: {kubeconfig: /etc/kubernetes/scheduler.conf}", "<nil>"},
		{profiles, "profiles: []", "scheduler.extraArgs.config: mine sets no kubeconfig"},
		{"", "a: [", "<nil>"},
	} {
		dir := t.TempDir()
		if err := os.WriteFile(filepath.Join(dir, "mine"), []byte(c[1]), 0o600); err != nil {
			t.Fatal(err)
		}

		spec, err := v1alpha1.Parse("cluster.yaml", []byte("apiVersion: kubewright.dev/v1alpha1\nkind: Cluster\n"+
			"name: a\nhosts: [{name: a, address: 192.0.2.1, roles: [control-plane, worker]}]\n"+
			"files: [{source: mine, path: /f}]\n"+c[0]))
		if err != nil {
			t.Fatal(err)
		}
		if _, err := Load(t.Context(), spec, dir); !strings.Contains(fmt.Sprint(err), c[2]) {
			t.Errorf("%s with %q: %v; want %s", c[0], c[1], err, c[2])
		}
	}
}
