package e2e

import (
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"go.yaml.in/yaml/v3"
)

// metricsPassword contains characters that are special to shells, systemd and HAProxy.
const metricsPassword = `a "b" $c,#\d:e`

// prometheusFiles returns a directory with Debian's prometheus and promtool, the files from docs/monitoring, and the
// password.
func prometheusFiles(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	// Installing the package would start a service on this computer.
	must(t, "sh", "-ec", `cp ../../docs/monitoring/* "$1"; cd "$1"; apt-get download prometheus
		dpkg-deb --fsys-tarfile *.deb | tar -x --strip-components=3 ./usr/bin; rm *.deb
		printf '%s\n' "$2" >metrics-password; chmod 600 metrics-password`, "sh", dir, metricsPassword)
	must(t, filepath.Join(dir, "promtool"), "check", "config", filepath.Join(dir, "prometheus.yml"))
	return dir
}

// alertRule is an alert of the manual.
type alertRule struct{ Alert, Expr string }

// alertRules returns the alerts of one group in docs/monitoring/alerts.yml, or of all groups if group is empty.
func alertRules(t *testing.T, group string) (rules []alertRule) {
	t.Helper()
	content, err := os.ReadFile("../../docs/monitoring/alerts.yml")
	if err != nil {
		t.Fatal(err)
	}
	var file struct {
		Groups []struct {
			Name  string
			Rules []alertRule
		}
	}
	if err := yaml.Unmarshal(content, &file); err != nil {
		t.Fatal(err)
	}

	for _, g := range file.Groups {
		if group == "" || g.Name == group {
			rules = append(rules, g.Rules...)
		}
	}
	if len(rules) == 0 {
		t.Fatalf("found no alerts in the group %q", group)
	}
	return rules
}

// checkMonitoring runs Debian's Prometheus in a Pod, with the files from docs/monitoring.
func (o operator) checkMonitoring(t *testing.T) {
	dir := prometheusFiles(t)
	o.copyTo(t, "m2", dir, "/srv")
	o.hostProgram(t, "prometheus", "[/srv/prometheus, --config.file=/srv/prometheus.yml]",
		"hostAliases: [{ip: "+o.address(t, "m1")+", hostnames: [cp1, cp2, cp3]}]")
	o.refusesOutsiders(t)

	query := func(q string) string {
		return kubectl + "get --raw /api/v1/namespaces/default/pods/prometheus:9090/proxy/api/v1/query?query=" +
			url.QueryEscape(q)
	}
	const some = `"value"`
	// The targets are two etcd clusters, the scheduler, the controller manager, kube-proxy and the DNS cache on two
	// nodes, and the exporters of m1 and m3.
	o.eventually(t, "all targets to be up", query("sum(up) == 10 and count(up) == 10"), some)
	o.eventually(t, "the etcd host to report its certificates and their renewal",
		query(`kubewright_certificate_lifetime_seconds{instance="m3"} and on (instance) `+
			`kubewright_renewal_last_success_timestamp_seconds > 0`), some)
	for _, rule := range alertRules(t, "kubewright") { // TestAlerts covers the other group
		selectors := regexp.MustCompile(`\b(up|[a-z]+_\w+)(\{.*?\})?`).FindAllString(rule.Expr, -1)
		if len(selectors) == 0 {
			t.Errorf("found no selector in %s", rule.Expr)
		}
		for _, s := range selectors {
			if s != "histogram_quantile" && !strings.Contains(o.on(t, "m1", query(s)), some) {
				t.Errorf("%s uses %s, which matches no series", rule.Alert, s)
			}
		}
	}

	o.on(t, "m3", "systemctl stop kubewright-metrics")
	if r := o.run(t, "status"); r.code == 0 || !strings.Contains(r.stdout, "kubewright-metrics.service") {
		t.Errorf("with the metrics proxy stopped, status exited with %d:\n%s", r.code, r.stdout)
	}
	o.eventually(t, "an alert", query(`ALERTS{alertstate="firing",job="etcd",instance="m3"}`), "ComponentDown")
	// Ignore EtcdSlowDisk, because a test machine's disk can really be slow.
	if got := o.on(t, "m1", query(`ALERTS{instance!="m3",alertname!="EtcdSlowDisk"}`)); strings.Contains(got, some) {
		t.Errorf("unexpected alerts: %s", got)
	}
	o.kube(t, "delete pod prometheus")
	o.must(t, "apply", "--yes")
}

// refusesOutsiders checks that nothing is readable without the password, and only metrics are readable with it.
func (o operator) refusesOutsiders(t *testing.T) {
	t.Helper()
	for _, c := range []struct {
		method, machine, path, password string
		want                            int
	}{
		{"GET", "m3", "/metrics/etcd", metricsPassword, 200},
		{"GET", "m3", "/metrics/etcd", "", 401},
		{"GET", "m2", "/metrics/kube-proxy", "wrong", 401},
		{"GET", "m1", "/metrics/kube-scheduler", metricsPassword, 200},
		{"GET", "m1", "/metrics/kube-scheduler", "", 401},
		{"GET", "m3", "/metrics/kubewright", "", 401},
		{"GET", "m2", "/metrics/kubewright", metricsPassword, 404},
		{"GET", "m1", "/targets", "", 401},
		{"GET", "m2", "/configz", metricsPassword, 404},
		{"DELETE", "m1", "/metrics/kube-scheduler", metricsPassword, 405},
	} {
		if got, said := o.scrape(t, c.method, c.machine, c.path, c.password); got != c.want {
			t.Errorf("%s %s on %s with password %q = %d %.200s; want %d",
				c.method, c.path, c.machine, c.password, got, said, c.want)
		}
	}

	for port, m := range map[string]string{"2381": "m3", "2384": "m1", "10249": "m2", "10257": "m1", "10259": "m1",
		"10274": "m2", "10276": "m3"} {
		if c, err := net.DialTimeout("tcp", net.JoinHostPort(o.address(t, m), port), time.Minute); err == nil {
			_ = c.Close()
			t.Errorf("port %s of %s is open", port, m)
		}
	}
}

// scrape sends a request to a machine's metrics proxy from outside the cluster.
func (o operator) scrape(t *testing.T, method, machine, path, password string) (status int, body string) {
	t.Helper()
	request, err := http.NewRequestWithContext(t.Context(), method, "http://"+o.address(t, machine)+":10271"+path, nil)
	if err != nil {
		t.Fatal(err)
	}
	if password != "" {
		request.SetBasicAuth("prometheus", password)
	}

	reply, err := (&http.Client{Timeout: time.Minute, Transport: &http.Transport{DisableKeepAlives: true}}).Do(request)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = reply.Body.Close() }()

	said, err := io.ReadAll(reply.Body)
	if err != nil {
		t.Fatal(err)
	}
	return reply.StatusCode, string(said)
}
