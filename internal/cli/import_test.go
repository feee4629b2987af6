package cli

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/config/importer"
)

func importSample(t *testing.T, name string) string {
	t.Helper()
	path, err := filepath.Abs("../config/importer/testdata/" + name)
	if err != nil {
		t.Fatal(err)
	}
	t.Chdir(t.TempDir())
	return path
}

func TestImport(t *testing.T) {
	source := importSample(t, "kubespray-ini/inventory.ini")
	out, err := runCLI("import", source, "--name", "prod")
	for _, want := range []string{"does not adopt a running cluster", "k8s-cluster.yml:17: helm_enabled"} {
		if err != nil || !strings.Contains(out, want) {
			t.Fatalf("%v; want %q in\n%s", err, want, out)
		}
	}

	if out, err := runCLI("validate"); err != nil || !strings.Contains(out, "cluster prod, 7 hosts") {
		t.Errorf("validate after the import = %q, %v; want cluster prod with 7 hosts", out, err)
	}
	if _, err := runCLI("import", source); exitCode(err) != exitUsage || !strings.Contains(err.Error(), "already") {
		t.Errorf("second import: %v", err)
	}

	out, err = runCLI("import", source, "-", "--name", "prod", "-o", "json")
	var report importer.Report
	if err != nil || json.Unmarshal([]byte(out), &report) != nil || report.Count(importer.Carried) == 0 {
		t.Fatalf("as JSON: %s%v", out, err)
	}
	if content, err := os.ReadFile("cluster.yaml"); err != nil || string(content) != report.Content {
		t.Errorf("%v; the file is now\n%s", err, content)
	}

	for _, args := range [][]string{{"."}, {"missing"}, {"cluster.yaml"}, {source, "--format", "talos"},
		{source, "--worker", "192.0.2.1"}, {source, "-o", "yaml"}} {
		_, err := runCLI(append([]string{"import", args[0], "other.yaml"}, args[1:]...)...)
		if exitCode(err) != exitUsage {
			t.Errorf("import %q returned %v; want a usage error", args, err)
		}
	}

	if left, err := os.ReadDir("."); err != nil || len(left) != 1 {
		t.Errorf("left behind: %v, %v", left, err)
	}
}

func TestImportOfTooLittle(t *testing.T) {
	source := importSample(t, "kubeadm-v1beta4/kubeadm.yaml")
	_, err := runCLI("import", source, "--worker", "10.32.0.1")
	if err == nil || exitCode(err) != exitFailed {
		t.Errorf("with a host in the Pod CIDR: %v", err)
	}
	if _, err := os.Stat("cluster.yaml"); err != nil {
		t.Error(err)
	}
}
