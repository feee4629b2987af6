package e2e

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"testing"
	"time"

	"github.com/kubewright/kubewright/test/e2e/testlog"
)

// releases is the argument of "kubectl get" that prints the state of each revision of the releases in a namespace.
const releases = "secrets -l owner=helm --sort-by=.metadata.name -o jsonpath={.items[*].metadata.labels.status}"

// usePublicChart installs metrics-server's own chart from a directory, upgrades it from an OCI registry, and removes
// it. The chart generates a certificate, and finds it again with lookup.
func (a applications) usePublicChart(t *testing.T) {
	var module struct{ Dir string }
	noError(t, json.Unmarshal([]byte(must(t, "go", "-C", "../../distro/metrics-server", "mod", "download", "-json",
		"sigs.k8s.io/metrics-server")), &module))
	dir := filepath.Join(a.dir, "metrics-server")
	noError(t, os.CopyFS(dir, os.DirFS(filepath.Join(module.Dir, "charts/metrics-server"))))
	a.writeFile(t, "metrics.yaml", "image: {tag: collected}\ntls: {type: helm}\n"+
		"apiService: {insecureSkipTLSVerify: false}\nreadinessProbe: {initialDelaySeconds: 0, periodSeconds: 1}\n")
	entry := func(source string) string {
		return "charts:\n- {name: metrics-server, namespace: metrics, valuesFiles: [metrics.yaml], timeout: 90s, " +
			source + "}"
	}
	upstream := newOrigin(t)
	upstream.publishImage(t, "metrics-server", "metrics-server/metrics-server:collected")

	a.declare(t, entry("chart: ./metrics-server"))
	a.must(t, "bundle", "collect", "--mirror", "registry.k8s.io="+upstream.URL)
	a.converge(t)
	a.shows(t, "-n metrics "+releases, "deployed")
	if err := poll(t, 45*time.Second, "kubectl top", func() error {
		if r := a.try(t, "m1", kubectl+"top node m1"); r.ExitCode != 0 {
			return errors.New(r.Stderr)
		}
		return nil
	}); err != nil {
		t.Error(err)
	}

	metadata := must(t, "cat", filepath.Join(dir, "Chart.yaml"))
	a.write(t, filepath.Join(dir, "Chart.yaml"),
		regexp.MustCompile(`(?m)^version: .*$`).ReplaceAllString(metadata, "version: 99.0.0"))
	a.declare(t, entry(fmt.Sprintf("chart: %q, version: 99.0.0, values: {commonLabels: {tier: upgraded}}",
		upstream.publishInRegistry(t, dir, "metrics-server", "99.0.0"))))
	printed := a.converge(t)
	testlog.Print(t, "\n"+printed)
	mentions(t, printed, "99.0.0")
	a.shows(t, "-n metrics "+releases, "superseded deployed")
	a.shows(t, "-n metrics deployments -l tier=upgraded,helm.sh/chart=metrics-server-99.0.0 -o name",
		"deployment.apps/metrics-server")

	a.declare(t, "")
	a.converge(t)
	a.shows(t, "-n metrics deployments,services,secrets -o name", "")
	a.shows(t, "apiservice/v1beta1.metrics.k8s.io -o name", "")
}

// killDuringHook installs a chart with a random password, and kills apply and helm while an upgrade waits for a hook.
// The next run must finish the upgrade without uninstalling the release.
func (a applications) killDuringHook(t *testing.T) {
	noError(t, os.CopyFS(filepath.Join(a.dir, "greeter"), os.DirFS("testdata/greeter")))
	entry := func(values string) string {
		return fmt.Sprintf("charts:\n- {name: greeter, chart: ./greeter, namespace: greeter, timeout: 90s, "+
			"values: {image: %q, %s}}", a.busybox, values)
	}
	a.declare(t, entry("greeting: hello"))
	a.converge(t)
	const identities = "-n greeter deployment/greeter secret/greeter -o jsonpath={.items[*].metadata.uid}"
	before := a.kube(t, "get "+identities)

	a.declare(t, entry("greeting: welcome, hookWaitsFor: proceed"))
	s := a.start(t, "apply", "--yes", "--output", "json")
	ended := make(chan int)
	go func() { ended <- s.end() }()
	err := poll(t, time.Minute, "the hook to start", func() error {
		if r := a.try(t, "m1", kubectl+"-n greeter get job/migrate"); r.ExitCode != 0 {
			return errors.New(r.Stderr)
		}
		return nil
	})
	_ = s.cmd.Process.Kill() // the exit code shows whether it was still running
	if code := <-ended; err != nil || code != -1 {
		t.Fatalf("apply exited with %d: %v\n%s", code, err, s.stderr.String())
	}
	// helm outlives the connection, and would finish the upgrade by itself.
	a.on(t, "m1", "kill -9 $(pgrep -x kubewright-helm)")
	a.shows(t, "-n greeter "+releases, "deployed pending-upgrade")
	a.shows(t, "-n greeter configmap/greeter -o jsonpath={.data.greeting}", "hello")

	a.kube(t, "-n greeter create configmap proceed")
	testlog.Print(t, "\n"+a.converge(t))
	a.shows(t, "-n greeter configmap/greeter -o jsonpath={.data.greeting}", "welcome")
	a.shows(t, "-n greeter "+releases, "superseded failed deployed")
	a.shows(t, identities, before)
}
