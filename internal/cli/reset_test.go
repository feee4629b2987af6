package cli

import (
	"bytes"
	"errors"
	"os"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/files"
)

func (c *memoryCluster) mustRun(t *testing.T, line string) string {
	t.Helper()
	out, code := c.run(line)
	if code != 0 {
		t.Fatalf("%s exits with %d:\n%s", line, code, out)
	}
	return out
}

// belongsTo reports whether the host has the identity of the named cluster.
func (c *memoryCluster) belongsTo(cluster string) bool {
	identity, _ := resource.ReadIfExists(c.env, files.IdentityPath)
	return strings.Contains(string(identity), `"`+cluster+`"`)
}

func TestCommandsRefuseTheHostsOfAnotherCluster(t *testing.T) {
	c := newMemoryCluster(t)
	c.mustRun(t, "apply --yes")
	file, _ := os.ReadFile(clusterFile)
	copied := strings.Replace(string(file), "prod", "staging", 1)
	if err := os.WriteFile(clusterFile, []byte(copied), 0o600); err != nil {
		t.Fatal(err)
	}

	for _, line := range []string{"reset --all --yes", "reset c1 --yes -o json", "reset --forget w1 --yes",
		"apply --yes", "restore newest --yes --cluster staging", "etcd recover --from c1 --yes --cluster staging",
		"node reboot c1 --yes", "node drain c1 --yes", "node cordon c1", "backup now", "backup test",
		"backup open -- true", "kubeconfig", "join-command"} {
		out, code := c.run(line)
		if code != exitFailed || !c.belongsTo("prod") ||
			!strings.Contains(out, "describes cluster staging, but c1 belongs to cluster prod") {
			t.Errorf("%s exits with %d:\n%s", line, code, out)
		}
	}

	c.mustRun(t, "plan --allow ClusterRename")
	if out := c.mustRun(t, "apply --force --yes --cluster staging"); !c.belongsTo("staging") {
		t.Errorf("--force does not rename the cluster:\n%s", out)
	}
}

func TestOneForeignHostDoesNotBlockRepairs(t *testing.T) {
	other := newMemoryCluster(t)
	other.editFile(t, "prod", "staging")
	other.mustRun(t, "apply --yes")
	c := newMemoryCluster(t)
	c.mustRun(t, "apply --yes")
	c.editFile(t, "[{", "[{name: c0, address: 192.0.2.10, roles: [control-plane]}, "+
		"{name: c2, address: 192.0.2.12, roles: [control-plane]}, {")
	c.route("c2", nil)
	c.route("c0", other)
	const skipped, refused = "c0 is treated as unreachable", "refusing to change another cluster"

	// The hosts run no Kubernetes, so each command fails later.
	for _, line := range []string{"kubeconfig", "backup test newest", "etcd recover --from c1 --yes --cluster prod"} {
		out, _ := c.run(line)
		if !strings.Contains(out, "Warning: "+skipped) || strings.Contains(out, refused) ||
			strings.Contains(out, "different clusters") {
			t.Errorf("%s must continue without c0:\n%s", line, out)
		}
	}

	if out, code := c.run("etcd recover --from c0 --yes --cluster prod"); code == 0 ||
		!strings.Contains(out, "\n"+skipped) {
		t.Errorf("a recovery from the foreign host exits with %d:\n%s", code, out)
	}
	for _, line := range []string{"restore newest --yes --cluster prod", "node reboot --all --yes"} {
		if out, _ := c.run(line); !strings.Contains(out, refused) {
			t.Errorf("%s must be refused:\n%s", line, out)
		}
	}
}

func TestResetOfAllHostsNeedsTheClusterNameOrYes(t *testing.T) {
	c := newMemoryCluster(t)
	for _, try := range []struct {
		line, typed string
		resets      bool
	}{
		{"reset --all", "y", false},
		{"reset c1", "y", false},
		{"reset --all", "prod", true},
		{"reset --all --yes", "", true},
		{"reset --all --yes --output json", "", true},
	} {
		c.mustRun(t, "apply --yes")
		out, code := c.runWithInput(terminal(t, try.typed), try.line)
		if (code == 0) != try.resets || c.belongsTo("prod") == try.resets ||
			!strings.Contains(out, "deletes the whole cluster prod") || !strings.Contains(out, "the backups in") {
			t.Errorf("%s with the answer %q exits with %d:\n%s", try.line, try.typed, code, out)
		}
	}
}

func TestResetWaitsForTheBackupUnlessItIsDeclined(t *testing.T) {
	const name = "prod-20261220T130000Z-m1"
	info, err := os.ReadFile("../client/backup/testdata/unsigned/" + name + ".json")
	c := newMemoryCluster(t)
	c.mustRun(t, "apply --yes")
	if err := errors.Join(err, os.Mkdir(name+".backup", 0o700), // makes the download fail
		c.env.Files.Write(v1alpha1.DefaultBackups+"/"+name+".json", resource.Attributes{}, bytes.NewReader(info)),
	); err != nil {
		t.Fatal(err)
	}

	if out, _ := c.runWithInput(terminal(t, "prod\n"), "reset --all"); !c.belongsTo("prod") ||
		!strings.Contains(out, "the backup was not downloaded") {
		t.Errorf("with a failed download:\n%s", out)
	}
	if out, code := c.runWithInput(terminal(t, "prod\nno"), "reset --all"); code != 0 || c.belongsTo("prod") {
		t.Errorf("with a declined download:\n%s", out)
	}
}
