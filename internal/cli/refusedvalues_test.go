package cli

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/files"
	"github.com/kubewright/kubewright/internal/resource/protocol"
)

const (
	wrongUnit   = "kubelet: {kubeReserved: {memory: 512m}}\n"
	publicRange = "network: {podRanges: [192.160.0.0/12]}\n"
)

// expectRun runs a command, and checks its exit code and a part of its output.
func (c *memoryCluster) expectRun(t *testing.T, line string, wantCode int, want string) {
	t.Helper()
	if out, code := c.run(line); code != wantCode || !strings.Contains(out, want) {
		t.Errorf("%s exited with %d and printed\n%s\nwant %d and %q", line, code, out, wantCode, want)
	}
}

// storeFile puts the local cluster file on the host in place of its history, as an earlier release would have.
func (c *memoryCluster) storeFile(t *testing.T) {
	t.Helper()
	content, err := os.ReadFile(clusterFile)
	if err != nil {
		t.Fatal(err)
	}
	if err := c.env.Files.Remove(protocol.HistoryDir + "/" + protocol.HistoryLog); err != nil {
		t.Fatal(err)
	}
	if err := c.env.Files.Write(files.ClusterFilePath, resource.Attributes{}, bytes.NewReader(content)); err != nil {
		t.Fatal(err)
	}
}

func TestRefusedValueBlocksOnlyValidatePlanAndApply(t *testing.T) {
	c := newMemoryCluster(t)
	c.expectRun(t, "apply --yes", 0, "Done")
	c.editFile(t, "hosts:", "kubelet: {maxPods: 50}\nhosts:")
	c.expectRun(t, "apply --yes", 0, "Done")

	c.editFile(t, "kubelet: {maxPods: 50}\n", wrongUnit)
	const refusal = "cluster.yaml:4:34: kubelet.kubeReserved.memory"
	c.expectRun(t, "validate", exitUsage, refusal)
	c.expectRun(t, "plan", 1, refusal)
	c.expectRun(t, "apply --yes --force --cluster prod", 1, refusal)

	for _, line := range []string{"status", "backup list", "backup now", "restore newest --yes --cluster prod"} {
		if out, _ := c.run(line); strings.Contains(out, "kubeReserved") {
			t.Errorf("%s complains about the cluster file:\n%s", line, out)
		}
	}
	c.expectRun(t, "history", 0, "succeeded")
	c.expectRun(t, "rollback --revision 1 --yes", 0, "Done")
}

func TestStoredFileWithRefusedValuesStaysUsable(t *testing.T) {
	c := newMemoryCluster(t)
	c.expectRun(t, "apply --yes", 0, "Done")
	c.editFile(t, "hosts:", publicRange+wrongUnit+"hosts:")
	c.expectRun(t, "apply --yes", 1, "add PublicRanges to acceptRisks")

	c.storeFile(t)
	c.expectRun(t, "apply --yes", 1, "expected 512Mi")
	c.editFile(t, wrongUnit, "")
	c.expectRun(t, "apply --yes", 0, "Done") // the cluster has the range, and cannot change it
	c.expectRun(t, "recover-config --revision 1", 0, wrongUnit)
	c.expectRun(t, "rollback --revision 1 --yes", 0, "Done")
}

// The only warnings allowed are those about files and variables that the user has yet to supply.
func TestExamplesAndGeneratedFilesValidateWithoutWarnings(t *testing.T) {
	check := func(t *testing.T, file string) {
		t.Helper()
		out, err := runCLI("validate", file)
		if err != nil {
			t.Errorf("validate %s = %v", file, err)
		}
		for line := range strings.Lines(out) {
			isMissingInput := strings.Contains(line, "does not exist") || strings.Contains(line, "variable is not set")
			if strings.HasPrefix(line, "Warning:") && !isMissingInput {
				t.Errorf("validate %s prints %s", file, line)
			}
		}
	}

	examples, _ := filepath.Glob(repository + "/docs/examples/*.yaml") // the pattern is valid
	if len(examples) < 5 {
		t.Fatalf("found only the examples %q", examples)
	}
	for _, file := range append(examples, repository+"/docs/examples/first-application/cluster.yaml") {
		check(t, file)
	}

	commands := [][]string{{"init", "192.0.2.11"}, {"init", "2001:db8::11"},
		{"init", "--full", "192.0.2.11", "192.0.2.12", "192.0.2.13"}, {"init", "--network", "cilium", "192.0.2.11"}}
	for _, sample := range []string{"k0sctl/k0sctl.yaml", "kubekey/config-sample.yaml", "kubespray-ini/inventory.ini",
		"kubespray-yaml/hosts.yaml", "rke/cluster.yml", "rke-minimal/cluster.yml", "kubeadm-v1beta2/kubeadm.yaml"} {
		source, err := filepath.Abs("../config/importer/testdata/" + sample)
		if err != nil {
			t.Fatal(err)
		}
		commands = append(commands, []string{"import", source})
	}
	for _, args := range commands {
		t.Run(args[0], func(t *testing.T) {
			t.Chdir(t.TempDir())
			if out, err := runCLI(args...); err != nil {
				t.Fatalf("%q = %v:\n%s", args, err, out)
			}
			check(t, clusterFile)
		})
	}
}

func TestInitRefusesAMistypedAddress(t *testing.T) {
	t.Chdir(t.TempDir())
	if _, err := runCLI("init", "192.0.2.2l"); err == nil || !strings.Contains(err.Error(), "such as 192.0.2.21") {
		t.Errorf("init = %v; want an error that suggests 192.0.2.21", err)
	}
}
