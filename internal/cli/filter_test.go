package cli

import (
	"encoding/json"
	"os"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/base/redact"
)

func TestCommandsWithoutASessionHideTheSecretsOfTheFile(t *testing.T) {
	const start = "apiVersion: kubewright.dev/v1alpha1\nkind: Cluster\nname: prod\n" +
		"hosts:\n- {name: c1, address: 192.0.2.11, roles: [control-plane]}\n"
	for _, secret := range []string{"s3cret-value", "tiger", "1234567890"} {
		flags := "apiServer: {extraArgs: {audit-webhook-token: " + secret + "}}\n"
		for _, test := range []struct{ line, settings string }{
			{"node add w1 192.0.2.21", flags},
			{"node add w1 192.0.2.21 --output json", flags},
			{"validate --print", flags},
			{"validate --print --output json", "include: [flags.yaml]\n"},
			{"explain apiServer.extraArgs", "include: [flags.yaml]\n"},
		} {
			t.Run(secret+" "+test.line, func(t *testing.T) {
				c := newMemoryCluster(t)
				for name, content := range map[string]string{clusterFile: start + test.settings, "flags.yaml": flags} {
					if err := os.WriteFile(name, []byte(content), 0o600); err != nil {
						t.Fatal(err)
					}
				}

				out, _ := c.run(test.line)
				if strings.Contains(out, secret) || !strings.Contains(out, redact.Hidden) {
					t.Errorf("want the placeholder in place of the secret:\n%s", out)
				}
				if strings.HasSuffix(test.line, "json") && !json.Valid([]byte(out)) {
					t.Errorf("the output is not JSON:\n%s", out)
				}
				if saved, _ := os.ReadFile(clusterFile); !strings.Contains(string(saved), test.settings) {
					t.Errorf("the cluster file has lost its settings:\n%s", saved)
				}
			})
		}
	}
}

func TestErrorsAboutTheFileHideItsSecrets(t *testing.T) {
	const secret = "s3cret-value"
	for _, file := range []string{clusterFile, "included.yaml"} {
		t.Run(file, func(t *testing.T) {
			c := newMemoryCluster(t)
			c.editFile(t, "hosts:", "include: [included.yaml]\nhosts:")
			misplaced := "apiServer: {port: " + secret + ", extraArgs: {a-token: " + secret + "}}\n"
			if err := os.WriteFile(file, []byte(misplaced), 0o600); err != nil {
				t.Fatal(err)
			}

			for _, line := range []string{"validate", "validate --output json", "status"} {
				if out, _ := c.run(line); strings.Contains(out, secret) || !strings.Contains(out, redact.Hidden) {
					t.Errorf("%s must print the placeholder in place of the secret:\n%s", line, out)
				}
			}
		})
	}
}
