package cli

import (
	"os"
	"strings"
	"testing"
)

func TestLimitedApplyStoresNoHealthyFile(t *testing.T) {
	c := newMemoryCluster(t)
	first, err := os.ReadFile(clusterFile)
	if err == nil {
		err = os.WriteFile("second.yaml", []byte(string(first)+"kubelet: {maxPods: 50}\n"), 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}

	for _, step := range []struct {
		line, want string
		code       int
	}{
		{"apply --yes --limit c1", "c1 has not joined", exitFailed},
		{"apply --yes", "Done", 0},
		{"apply second.yaml --yes --limit=", "no hosts are selected", exitUsage},
		{"apply second.yaml --yes --limit c9", "matches no host", exitUsage},
		{"plan second.yaml --limit c1 --out c1.plan", "without the limit", 0},
		{"apply second.yaml --yes --exclude c1", "only role must be worker", exitUsage},
		{"apply second.yaml --yes --exclude w9", "matches no host", exitUsage},
		{"apply c1.plan --exclude c1", "cannot be combined", exitUsage},
		{"apply c1.plan --limit c1", "cannot be combined", exitUsage},
		{"apply c1.plan", "without the limit", 0},
	} {
		if out, code := c.run(step.line); code != step.code || !strings.Contains(out, step.want) {
			t.Errorf("%s exited with %d and printed\n%s\nwant %d and %q", step.line, code, out, step.code, step.want)
		}
	}

	if out, code := c.run("recover-config --last-healthy"); code != 0 || strings.Contains(out, "maxPods") {
		t.Errorf("recover-config exited with %d and printed\n%s\nwant the first file", code, out)
	}
}

func TestUnreachableHostOutsideTheLimitIsOnlyReported(t *testing.T) {
	c := newMemoryCluster(t)
	c.mustRun(t, "apply --yes")
	c.editFile(t, "}]", "}, {name: w1, address: 192.0.2.21, roles: [worker]}]")
	c.route("w1", nil)
	for _, line := range []string{"plan --limit c1 --output markdown --out c1.plan", "apply c1.plan"} {
		if out, code := c.run(line); code != 0 || !strings.Contains(out, "w1 (unreachable)") {
			t.Errorf("%s exited with %d and printed\n%s", line, code, out)
		}
	}
}
