package e2e

import (
	"flag"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kubewright/kubewright/test/e2e/testlog"
)

var (
	upstreamNetwork = flag.String("upstream-network", "{}",
		"the value of network: in the cluster file of TestUpstreamNetwork")
	upstreamOnly = flag.String("upstream-cases", "",
		"run only the cases of TestUpstreamNetwork that match this regular expression")
)

const (
	upstreamPage = "docs/development/upstream-tests.md"

	// upstreamAtOnce is the number of cases that run in parallel. They mostly wait for Pods and for probes that must
	// time out. Each uses an SSH session, and sshd allows ten.
	upstreamAtOnce = 8
)

// TestUpstreamNetwork runs Kubernetes' own end-to-end cases for Services, DNS and NetworkPolicy on a default cluster.
func TestUpstreamNetwork(t *testing.T) { runUpstreamNetwork(t, *upstreamNetwork) }

// TestUpstreamCalico runs the same cases with Calico.
func TestUpstreamCalico(t *testing.T) { runUpstreamNetwork(t, "{plugin: calico}") }

func runUpstreamNetwork(t *testing.T, network string) {
	only, err := regexp.Compile(*upstreamOnly)
	if err != nil {
		t.Fatalf("-upstream-cases: %v", err)
	}

	bin := buildUpstream(t)
	cases := upstreamCases(t, must(t, filepath.Join(bin, "upstream"), "-list-tests"))
	reasons := knownFailures(t, "Known network failures", cases)
	cases = slices.DeleteFunc(cases, func(c string) bool { return !only.MatchString(c) })
	if len(cases) == 0 {
		t.Fatalf("-upstream-cases: no case matches %s", only)
	}

	_, o := newHosts(t, "upstream", 3)
	o.createUpstreamCluster(t, bin, o.fileOf(t, "m1", "m2 m3")+"network: "+network+"\n")
	testlog.Printf(t, "network: %s", network)
	o.runUpstreamCases(t, cases, reasons, upstreamAtOnce, "-ginkgo.timeout=8m")
}

// TestUpstreamDualStack runs Kubernetes' own dual-stack cases. Most of them use the second IP family, which is IPv6.
func TestUpstreamDualStack(t *testing.T) {
	bin := buildUpstream(t)
	cases := dualStackCases(t, must(t, filepath.Join(bin, "upstream"), "-list-tests"))
	reasons := knownFailures(t, "Known dual-stack failures", cases)
	c := newIPCluster(t, "upstreamdual", 3, ipv4, ipv6)
	c.createUpstreamCluster(t, bin, c.clusterFile(t, "", "control-plane", "worker", "worker"))
	// Without -num-nodes, the cases that need two schedulable nodes are skipped.
	c.runUpstreamCases(t, cases, reasons, upstreamAtOnce, "-ginkgo.timeout=4m -num-nodes=2")
	if t.Failed() {
		c.logNetworks(t)
	}
}

// runUpstreamCases runs cases in parallel, and passes the flags to the suite. reasons holds the known failures.
func (o operator) runUpstreamCases(t *testing.T, cases []string, reasons map[string]string, atOnce int, flags string) {
	t.Helper()
	var passed, failed atomic.Int64
	var running sync.WaitGroup
	slots := make(chan struct{}, atOnce)
	start := time.Now()
	for _, c := range cases {
		slots <- struct{}{}
		running.Go(func() {
			defer func() { <-slots }()
			t.Run(upstreamTitle(c), func(t *testing.T) {
				if o.upstreamCase(t, c, reasons[upstreamTitle(c)], flags) {
					passed.Add(1)
				} else {
					failed.Add(1)
				}
			})
		})
	}

	running.Wait()
	testlog.Printf(t, "%5.1fs  %d cases passed, %d failed", time.Since(start).Seconds(), passed.Load(), failed.Load())
	if ran := int(passed.Load() + failed.Load()); ran != len(cases) {
		t.Errorf("%d cases ran; want %d", ran, len(cases))
	}
	if t.Failed() {
		testlog.Print(t, o.kube(t, "-n kube-system get pods -o wide"))
	}
}

// upstreamCases selects the full names of the cases from the suite's list. upstreamPage explains why the others are
// omitted.
func upstreamCases(t *testing.T, list string) (cases []string) {
	t.Helper()
	for _, group := range []struct {
		pattern string
		count   int
	}{{`Services .*\[Conformance\]`, 15}, {`DNS .*\[Conformance\]`, 8}, {`Netpol `, 48}} {
		found := regexp.MustCompile(`\[sig-network\] `+group.pattern+`.*`).FindAllString(list, -1)
		found = slices.DeleteFunc(found, func(c string) bool { return strings.Contains(c, "SCTPConnectivity") })
		if len(found) != group.count {
			t.Fatalf("%d cases match %s; want %d: see %s\n%s", len(found), group.pattern, group.count, upstreamPage,
				strings.Join(found, "\n"))
		}
		cases = append(cases, found...)
	}
	return cases
}

// dualStackCases selects the full names of the dual-stack cases from the suite's list, except for the SCTP case.
func dualStackCases(t *testing.T, list string) []string {
	t.Helper()
	const want = 22
	cases := slices.DeleteFunc(regexp.MustCompile(`\[sig-network\] .*`).FindAllString(list, -1), func(c string) bool {
		return !strings.Contains(c, "[Feature:IPv6DualStack]") || strings.Contains(c, "SCTPConnectivity")
	})
	if len(cases) != want {
		t.Fatalf("there are %d dual-stack cases; want %d: see %s\n%s", len(cases), want, upstreamPage,
			strings.Join(cases, "\n"))
	}
	return cases
}

// upstreamTitle returns the name of a case without its labels.
func upstreamTitle(c string) string {
	return strings.TrimSpace(regexp.MustCompile(` ?\[[^]]*\]`).ReplaceAllString(c, ""))
}

// knownFailures returns the reason that a section of upstreamPage gives for each known failure, by title.
func knownFailures(t *testing.T, heading string, cases []string) map[string]string {
	t.Helper()
	page, err := os.ReadFile("../../" + upstreamPage)
	if err != nil {
		t.Fatal(err)
	}
	_, section, found := strings.Cut(string(page), "\n## "+heading+"\n")
	if !found {
		t.Fatalf("%s has no section %q", upstreamPage, heading)
	}

	section, _, _ = strings.Cut(section, "\n## ")
	reasons := map[string]string{}
	for _, row := range regexp.MustCompile("(?m)^\\| `([^`]+)` \\|(.*)\\|$").FindAllStringSubmatch(section, -1) {
		if !slices.ContainsFunc(cases, func(c string) bool { return upstreamTitle(c) == row[1] }) {
			t.Fatalf("%s lists the unknown case %q", upstreamPage, row[1])
		}
		reasons[row[1]] = strings.TrimSpace(row[2])
	}
	return reasons
}

// createUpstreamCluster applies a cluster file and installs the suite.
func (o operator) createUpstreamCluster(t *testing.T, bin, file string) {
	t.Helper()
	o.writeFile(t, "cluster.yaml", file)
	o.must(t, "apply", "--yes")
	o.installUpstream(t, bin)
}

// installUpstream loads the test images on the workers m2 and m3. The suite runs on the control plane node m1, so that
// no case can reach the internet.
func (o operator) installUpstream(t *testing.T, bin string) {
	t.Helper()
	images := upstreamImages(t, bin)
	for _, m := range []string{"m2", "m3"} {
		o.copyTo(t, m, images, "/root/images")
		o.on(t, m, "ctr --namespace k8s.io images import /root/images/images.tar && rm -r /root/images")
		o.eventuallyOn(t, m, "the images to be imported", "crictl images", "agnhost")
	}
	o.copyTo(t, "m1", bin, "/root/suite")
	o.kube(t, "wait --for=condition=Ready nodes --all --timeout=5m")
}

// upstreamCase runs one case in its own process and reports whether it passed. A non-empty reason marks a known
// failure, which does not fail the test.
func (o operator) upstreamCase(t *testing.T, c, reason, flags string) bool {
	t.Helper()
	start := time.Now()
	focus := strings.ReplaceAll(regexp.QuoteMeta(c), "'", `\x27`) + "$"
	r := o.try(t, "m1", "/root/suite/upstream -kubeconfig=/etc/kubernetes/admin.conf -provider=skeleton "+
		"-ginkgo.no-color -ginkgo.silence-skips "+flags+" -ginkgo.focus='"+focus+"' 2>&1")
	took := time.Since(start).Seconds()
	title := upstreamTitle(c)
	// The exit code is not enough, because it is also 0 for a skipped case.
	switch {
	case r.ExitCode == 0 && strings.Contains(r.Stdout, " 1 Passed | 0 Failed "):
		testlog.Printf(t, "%5.1fs  passed: %s", took, title)
		return true
	case !strings.Contains(r.Stdout, " 0 Passed | 1 Failed "):
		t.Fatalf("%5.1fs  NOT RUN: %s\nexit code %d\n%s", took, title, r.ExitCode, r.Stdout)
	case reason != "":
		testlog.Printf(t, "%5.1fs  known failure: %s\n%s", took, title, reason)
	default:
		t.Errorf("%5.1fs  FAILED: %s\n%s gives no reason for it\n%s", took, title, upstreamPage, r.Stdout)
	}
	return false
}
