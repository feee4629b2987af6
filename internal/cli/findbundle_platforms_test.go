package cli

import (
	"os"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/engine/plan"
)

func TestBundlesOfUnusedPlatformsAreIgnored(t *testing.T) {
	c := newMemoryCluster(t)
	c.arch = "amd64"
	c.run("plan --out before.plan")
	addEmptyBundlesFor(t, "linux/arm64", "v1.37.1", "v1.37.3")
	if out, code := c.run("apply --yes"); code != 0 {
		t.Fatalf("apply exited with %d:\n%s", code, out)
	}
	if out, code := c.run("plan --out after.plan"); code != 0 {
		t.Fatalf("plan exited with %d:\n%s", code, out)
	}

	read := func(file string) plan.Saved {
		content, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		saved, _, err := plan.ParseSaved(content)
		if err != nil {
			t.Fatal(err)
		}
		return saved
	}

	before := read("before.plan")
	after := read("after.plan")
	if after.Kubernetes != "v1.37.1" || after.Bundle != before.Bundle || after.OtherBundles != nil {
		t.Errorf("saved %+v, and before that %+v", after, before)
	}
	if out, code := c.run("apply after.plan"); code != 0 {
		t.Errorf("applying the saved plan exited with %d:\n%s", code, out)
	}

	const want = `"kubewright bundle pull --kubernetes v1.37.3 --platform linux/amd64"`
	for _, command := range []string{"plan", "apply --yes"} {
		if out, code := c.run(command + " --kubernetes v1.37.3"); code == 0 || !strings.Contains(out, want) {
			t.Errorf("%s without a bundle for the host exited with %d:\n%s", command, code, out)
		}
	}
}

func TestSavedPlanForAnotherPlatformIsStale(t *testing.T) {
	c := newMemoryCluster(t)
	c.arch = "amd64"
	addEmptyBundlesFor(t, "linux/arm64", "v1.37.1")
	c.run("plan --out amd64.plan")
	c.arch = "arm64"
	if out, code := c.run("apply amd64.plan"); code == 0 || !strings.Contains(out, errStale.Error()) {
		t.Errorf("apply exited with %d:\n%s", code, out)
	}
}
