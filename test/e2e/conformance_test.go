package e2e

import (
	"encoding/json"
	"flag"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kubewright/kubewright/test/e2e/testlog"
)

var conformanceOnly = flag.String("conformance-cases", "",
	"run only the cases of TestConformance that match this regular expression")

// conformanceAtOnce is the number of cases that run in parallel. Ginkgo runs the [Serial] cases alone, at the end.
const conformanceAtOnce = 8

// TestConformance runs Kubernetes' conformance suite on a cluster with the default settings.
func TestConformance(t *testing.T) {
	suite := buildConformance(t)
	f := newFixture(t, "conformance")
	f.machines(t, "up", "--count", "3", "--memory", "6G")
	o := newOperator(t, f, "")
	mirror := serveConformanceImages(t, o.on(t, "m1", "echo ${SSH_CLIENT%% *}"), suite)
	o.writeFile(t, "cluster.yaml", o.fileOf(t, "m1", "m2 m3")+
		fmt.Sprintf("registries: [{host: registry.k8s.io, mirrors: [%q]}]\n", mirror))
	o.must(t, "apply", "--yes")

	// The suite runs on the control plane node, so that no case can reach the internet.
	o.copyTo(t, "m1", suite.runner, "/root/suite")
	passed := 0
	for _, c := range o.runConformance(t) {
		if c.State == "passed" {
			testlog.Printf(t, "%5.1fs  passed: %s", c.RunTime.Seconds(), c.name())
			passed++
		} else {
			t.Errorf("%5.1fs  %s, want passed: %s\n%s\n%s", c.RunTime.Seconds(), strings.ToUpper(c.State),
				c.name(), c.Failure.Message, c.CapturedGinkgoWriterOutput)
		}
	}
	testlog.Printf(t, "%d of %d cases passed", passed, suite.cases)
	if passed == 0 || (*conformanceOnly == "" && passed != suite.cases) {
		t.Error("not all cases passed")
	}

	// The cases label and taint the nodes, and create cluster-wide objects.
	o.healthyAgain(t)
	o.planEmpty(t)
}

// conformanceSuite is the compiled conformance suite.
type conformanceSuite struct {
	// runner is a directory with ginkgo and e2e.test.
	runner string
	// programs is a directory with the programs for the images.
	programs string
	// cases is the number of cases on upstream's list.
	cases int
}

func buildConformance(t *testing.T) conformanceSuite {
	t.Helper()
	s := conformanceSuite{runner: t.TempDir(), programs: t.TempDir()}
	e2e := filepath.Join(s.runner, "e2e.test")

	// Some cases choose their Pods' security settings by the version of the test binary.
	major, rest, _ := strings.Cut(strings.TrimPrefix(upstreamModule(t, "Version"), "v"), ".")
	minor, _, _ := strings.Cut(rest, ".")
	stamp := fmt.Sprintf("-ldflags=-s -w -X %[1]s.gitMajor=%[2]s -X %[1]s.gitMinor=%[3]s",
		"k8s.io/component-base/version", major, minor)
	compileUpstream(t, "test", "-c", "-vet=off", stamp, "-o", e2e, "k8s.io/kubernetes/test/e2e")
	compileUpstream(t, "build", "-o", s.runner, "github.com/onsi/ginkgo/v2/ginkgo")
	compileUpstream(t, "build", "-o", s.programs, "k8s.io/kubernetes/test/images/agnhost",
		"k8s.io/kubernetes/test/images/nonewprivs", "k8s.io/sample-apiserver")
	s.cases = strings.Count("\n"+must(t, e2e, "-list-conformance-tests"), "\n- testname: ")
	return s
}

// upstreamModule returns a field of the Kubernetes module that test/upstream requires, as "go list -m" names it.
func upstreamModule(t *testing.T, field string) string {
	t.Helper()
	value := must(t, "go", "list", "-C", "../upstream", "-m", "-f", "{{."+field+"}}", "k8s.io/kubernetes")
	return strings.TrimSpace(value)
}

// conformanceResult holds the fields of a case in Ginkgo's JSON report.
type conformanceResult struct {
	ContainerHierarchyTexts    []string
	LeafNodeType, LeafNodeText string
	State                      string
	RunTime                    time.Duration
	Failure                    struct{ Message string }
	CapturedGinkgoWriterOutput string
}

func (r conformanceResult) name() string {
	return strings.Join(append(slices.Clone(r.ContainerHierarchyTexts), r.LeafNodeText), " ")
}

// runConformance runs the suite on m1, and returns the results of the selected cases and of a setup that failed.
func (o operator) runConformance(t *testing.T) []conformanceResult {
	t.Helper()
	start := time.Now()
	command := fmt.Sprintf("cd /root/suite && ./ginkgo --procs=%d --timeout=24h --no-color --silence-skips "+
		"--json-report=report.json --label-filter=Conformance --focus='%s' ./e2e.test -- "+
		"-kubeconfig=/etc/kubernetes/admin.conf -provider=skeleton >output.log 2>&1",
		conformanceAtOnce, "(?:"+strings.ReplaceAll(*conformanceOnly, "'", `\x27`)+")")
	ended, err := o.Run(t.Context(), "m1", command)
	noError(t, err)
	testlog.Printf(t, "%5.1fs  the suite exited with code %d", time.Since(start).Seconds(), ended.ExitCode)

	var reports []struct{ SpecReports []conformanceResult }
	report := o.try(t, "m1", "cat /root/suite/report.json").Stdout
	if err := json.Unmarshal([]byte(report), &reports); err != nil || len(reports) != 1 {
		t.Fatalf("the suite wrote no report (%v):\n%s", err, o.on(t, "m1", "tail -200 /root/suite/output.log"))
	}
	return slices.DeleteFunc(reports[0].SpecReports, func(r conformanceResult) bool {
		// A case that skips itself gives a reason. The cases that were not selected have none.
		unselected := (r.State == "skipped" || r.State == "pending") && r.Failure.Message == ""
		return unselected || (r.LeafNodeType != "It" && r.State == "passed")
	})
}
