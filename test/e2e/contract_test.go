package e2e

import (
	"path/filepath"
	"strings"
	"testing"
)

// TestFakesLikeTheRealHost runs the contract test of the package hosttest on a machine, whose systemd it may change.
func TestFakesLikeTheRealHost(t *testing.T) {
	_, o := newHosts(t, "contract", 1)
	dir := t.TempDir()
	must(t, "env", "CGO_ENABLED=0", "go", "test", "-c", "-trimpath", noDWARF, "-vet=off", "-tags", "ownkernel", "-o",
		filepath.Join(dir, "hosttest.test"), "../../internal/resource/testkit/hosttest")
	o.copyTo(t, "m1", dir, "/root/contract")

	r := o.try(t, "m1", "/root/contract/hosttest.test -test.v -test.run '^TestContract$'")
	if r.ExitCode != 0 || !strings.Contains(r.Stdout, "--- PASS: TestContract ") {
		t.Errorf("TestContract did not pass; exit code %d:\n%s%s", r.ExitCode, r.Stdout, r.Stderr)
	}
}
