package cli

import (
	"os"
	"strings"
	"testing"
)

func TestHistoryListsComparesAndRecoversRevisions(t *testing.T) {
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
		{"history", "no history on c1", exitFailed},
		{"apply --yes", "Done", 0},
		{"apply second.yaml --yes", "Done", 0},
		{"history --revision 2", "--- revision 1\n+++ revision 2\n", 0},
		{"history --revision 1 --against 2 -o json", `"-kubelet: {maxPods: 50}"`, 0},
		{"recover-config --revision 1", string(first), 0},
		{"recover-config --revision 1 --out second.yaml", "exists", exitUsage},
		{"recover-config --revision 1 --from 192.0.2.11 --out first.yaml", "1 host, revision 1", 0},
		{"apply first.yaml --yes", "equals revision 1 and undoes revision 2", 0},
		{"history", "succeeded   same as 1   apply prod\n", 0},
		{"history -o json", `"sameFileAs": 1`, 0},
		{"history --revision 3 --against 1", "same cluster file as revision 1", 0},
		{"history --revision 4", "revisions 1 to 3", exitFailed},
		{"history --revision -1", "revisions start at 1", exitUsage},
		{"history --against 1", "requires --revision", exitUsage},
	} {
		if out, code := c.run(step.line); code != step.code || !strings.Contains(out, step.want) {
			t.Errorf("%s exited with %d and printed\n%s\nwant %d and %q", step.line, code, out, step.code, step.want)
		}
	}
}
