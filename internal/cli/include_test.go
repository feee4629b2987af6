package cli

import (
	"os"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/resource"
)

func putFile(t *testing.T, name, content string) {
	t.Helper()
	if err := os.WriteFile(name, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
}

func TestCommandsCoverIncludedFiles(t *testing.T) {
	c := newMemoryCluster(t)
	c.editFile(t, "hosts:", "include: [base.yaml]\nhosts:")
	const first, second = "kubelet: {maxPods: 50}\n", "kubelet: {maxPods: 60}\ndeletionProtection: true\n"
	for _, step := range []struct {
		base, line, want string
		code             int
	}{
		{"", "apply --yes", "base.yaml:1:1: the included file sets nothing", exitUsage},
		{"", "validate -o json", `"file": "base.yaml"`, exitUsage},
		{"manifests: [{name: a, path: none}]", "validate", "base.yaml:1:13: manifests[0]", exitUsage},
		{first, "validate -f base.yaml -f cluster.yaml", "list them under include", exitUsage},
		{first, "explain kubelet.maxPods", "cluster.yaml: 50", 0},
		{first, "plan --out base.yaml", "refusing to overwrite", exitUsage},
		{first, "apply --yes", "Done", 0},
		{second, "plan --out saved.json", "", 0},
		{"", "apply saved.json", "Done", 0},
		{second, "plan --detailed-exitcode", "", 0},
		{second, "history --revision 2", "+kubelet: {maxPods: 60}", 0},
		{second, "recover-config --revision 1 --out old.yaml", "recovered inside old.yaml", 0},
		{second, "plan old.yaml", "equals revision 1", 0},
		{second, "validate old.yaml", "the files on disk are not read", 0},
	} {
		putFile(t, "base.yaml", step.base)
		out, code := c.run(step.line)
		if after, _ := os.ReadFile("base.yaml"); code != step.code || !strings.Contains(out, step.want) ||
			string(after) != step.base {
			t.Fatalf("%+v: exit code %d, and base.yaml has %q\n%s", step, code, after, out)
		}
	}

	t.Chdir(t.TempDir())
	c.mustRun(t, "recover-config --from 192.0.2.11")
	if got, err := os.ReadFile("base.yaml"); string(got) != second {
		t.Errorf("recovered %q, %v", got, err)
	}
	c.mustRun(t, "plan --detailed-exitcode")
}

func TestChartValuesOfIncludedFilesAreMasked(t *testing.T) {
	packed := v1alpha1.JoinParts([]v1alpha1.Part{{Content: []byte("include: [a, b]")},
		{Path: "a", Content: []byte(`{"charts": [{"name": "a", "values": {"motto": "tulip"}}]}`)},
		{Path: "b", Content: []byte("\ufeff---\nname: prod\ncharts:\n- values:\n    motto: tulip")}})
	if got := resource.Mask(string(packed)); strings.Contains(got, "tulip") || !strings.Contains(got, "name: prod") {
		t.Errorf("masked text:\n%s", got)
	}
}

func TestRecoveryCreatesOnlyPlainFilesBelowTheDirectory(t *testing.T) {
	for path, want := range map[string]bool{"a.yaml": true, "shared/a.json": true, "../a.yaml": false,
		"a/../../b.yaml": false, "/a.yaml": false, "~/a.yaml": false, ".github/a.yml": false, "Makefile": false} {
		if mayCreate(path) != want {
			t.Errorf("mayCreate(%q) = %t", path, !want)
		}
	}
}
