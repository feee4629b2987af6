package cli

import (
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/kubewright/kubewright/internal/config/kubeconfig"
)

func TestKubectlGetsInputAndSignalsAndLeavesNoFiles(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("TMPDIR", dir)
	config := kubeconfig.New("prod", "jane", "https://api.invalid", nil, []byte("certificate"), []byte("key"))
	for script, want := range map[string]int{
		`test -s "$KUBECONFIG" && ! grep -q client-key "$KUBECONFIG" && cat; exit 7`: 7,
		`cat; kill -TERM $PPID; exec sleep 30`:                                       143, // the parent is this test
	} {
		var out strings.Builder
		c := &cobra.Command{}
		c.SetContext(t.Context())
		c.SetIn(strings.NewReader("input"))
		c.SetOut(&out)
		err := runKubectl(c, exec.Command("sh", "-c", script), config)
		if exitCode(err) != want || out.String() != "input" {
			t.Errorf("%s printed %q and returned %v, want exit code %d", script, out.String(), err, want)
		}
	}

	if left, err := os.ReadDir(dir); err != nil || len(left) > 0 {
		t.Errorf("temporary files are left: %v, %v", left, err)
	}
}

func TestKubectlExplainsUsageErrors(t *testing.T) {
	c := newMemoryCluster(t)
	t.Setenv("PATH", t.TempDir())
	for line, want := range map[string]string{
		"apply -f x --ttl 1s":            "install kubectl", // flags after the command are kubectl's
		"exec web -- app --kubeconfig x": "install kubectl",
		"-- -n web get pods":             "install kubectl",
		"-n web get pods":                "after --",
		"get pods --kubeconfig=x":        "bypass the tunnel",
		"--user jane get pods":           "needs --group",
		"--ttl 1s get pods":              "at least 10m",
	} {
		if out, code := c.run("kubectl " + line); code != exitUsage || !strings.Contains(out, want) {
			t.Errorf("kubectl %s exits with %d and prints %q, want %q", line, code, out, want)
		}
	}
}
