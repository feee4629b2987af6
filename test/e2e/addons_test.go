package e2e

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/kubewright/kubewright/internal/machines"
	"github.com/kubewright/kubewright/test/e2e/testlog"
)

// runParts runs tests on one cluster, and reports whether all passed. Unlike inSequence, it continues after a failure.
// It logs the state of the add-ons and applications for each test that fails.
func (o operator) runParts(t *testing.T, parts ...part) bool {
	t.Helper()
	passed := true
	for _, p := range parts {
		passed = t.Run(p.name, func(t *testing.T) {
			defer func() {
				if t.Failed() {
					testlog.Printf(t, "the state of the cluster:\n%s", o.try(t, "m1", describeApplications).Stdout)
				}
			}()
			p.run(t)
		}) && passed
	}
	return passed
}

// describeApplications prints objects and warnings, and the logs of all Pods that a basic cluster lacks.
const describeApplications = `exec 2>&1
k() { KUBECONFIG=/etc/kubernetes/admin.conf timeout 10 kubectl "$@"; }
k get nodes || exit
k get pods,services,pvc,pv,ingress -A -o wide
k get gateways,httproutes -A -o jsonpath='{range .items[*]}{.kind} {.metadata.name}: {.status}{"\n"}{end}'
k get secrets -A -l owner=helm --show-labels
k get events -A --field-selector type=Warning --sort-by=.lastTimestamp | tail -n 30
k get pods -A --no-headers | awk '$2 !~ /^(kube|etcd|coredns)/ {print $1, $2}' | while read -r namespace pod; do
  echo "--- $namespace/$pod"
  k logs -n "$namespace" "$pod" --all-containers --tail=20 | cut -c -400
done`

// poll calls a function until it succeeds or the limit has passed. It calls the function at least once.
func poll(t *testing.T, limit time.Duration, what string, holds func() error) error {
	ctx, cancel := context.WithTimeout(t.Context(), limit)
	defer cancel()
	return machines.Wait(ctx, what, func(context.Context) error { return holds() })
}

// writeFile writes a file beside or below the cluster file.
func (o operator) writeFile(t testing.TB, path, content string) {
	t.Helper()
	path = filepath.Join(o.dir, path)
	noError(t, os.MkdirAll(filepath.Dir(path), 0o755))
	o.write(t, path, content)
}

// fetchPage requests a site's first page from port 80 of an address, on a new connection.
func fetchPage(t *testing.T, address, site string) (string, error) {
	return fetchURL(t, "http://"+address+"/", site)
}

// fetchURL requests a URL on a new connection. If site is not empty, it replaces the Host header.
func fetchURL(t *testing.T, url, site string) (string, error) {
	request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, url, nil)
	if err != nil {
		return "", err
	}
	request.Host = site
	client := http.Client{Timeout: time.Second, Transport: &http.Transport{DisableKeepAlives: true}}
	reply, err := client.Do(request)
	if err != nil {
		return "", err
	}
	defer func() { _ = reply.Body.Close() }()

	page, err := io.ReadAll(reply.Body)
	if reply.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s: %s", reply.Status, page)
	}
	return string(page), err
}
