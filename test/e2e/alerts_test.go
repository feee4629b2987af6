package e2e

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kubewright/kubewright/internal/client/backup"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/inspect/status"
	"github.com/kubewright/kubewright/test/e2e/testlog"
)

// TestAlertRules runs the tests of the manual's alerts with Debian's promtool.
func TestAlertRules(t *testing.T) {
	const file = "testdata/alerts-test.yml"
	must(t, filepath.Join(prometheusFiles(t), "promtool"), "test", "rules", file)

	tests, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	for _, rule := range alertRules(t, "") {
		if !strings.Contains(string(tests), `{alertname="`+rule.Alert+`"`) {
			t.Errorf("no test in %s expects %s to fire", file, rule.Alert)
		}
	}
}

const (
	heartbeatToken = "f3a9c1d7-heartbeat-token"
	// heartbeats counts the requests to the heartbeat URL, for which the test uses a page of Prometheus itself.
	heartbeats = `sum(prometheus_http_requests_total{handler="/-/healthy"})`
	// ownAlerts selects the alerts about Kubewright's own metrics.
	ownAlerts = `ALERTS{job="kubewright"} or ALERTS{alertname="MetricMissing"}`
)

// TestAlerts runs Debian's Prometheus with the manual's files, on one machine that is also the cluster and its store.
// It checks that failures of unattended work reach Prometheus, status and the heartbeat URL.
func TestAlerts(t *testing.T) {
	_, o := newHosts(t, "alerts", 1)
	o.write(t, filepath.Join(o.dir, "metrics-password"), metricsPassword+"\n")
	o.write(t, filepath.Join(o.dir, "heartbeat.url"), "http://127.0.0.1:9090/-/healthy?token="+heartbeatToken+"\n")
	file := o.oneNodeFile(t) + `
addons: {metricsServer: {disabled: true}}
monitoring: {credentials: {username: prometheus, passwordFile: metrics-password}}
backup:
  schedule: "0 0 1 7 *" # yearly, because the test counts the backups
  heartbeatURL: {file: heartbeat.url}
` + o.s3(t, "m1")
	o.write(t, filepath.Join(o.dir, "cluster.yaml"), file)
	o.hidesHeartbeatURL(t, "apply", "--yes")
	o.nothing(t, "after apply")

	o.runParts(t,
		part{"failed heartbeat", o.failHeartbeat},
		part{"healthy", o.watchHealthyCluster},
		part{"broken store and expiring certificate", o.breakStoreAndCertificate},
		part{"damaged record", o.damageBackupRecord},
		part{"finished rollout", func(t *testing.T) {
			o.write(t, filepath.Join(o.dir, "cluster.yaml"), file+"kubelet: {maxPods: 100}\n")
			o.must(t, "apply", "--yes")
			o.awaitSeries(t, "kubewright_rollout_record_serial > 0 and kubewright_rollout_unfinished == 0")
		}},
	)
	testlog.Printf(t, "the exporter's memory and CPU time:\n%s", o.on(t, "m1",
		"ps -o rss,cputimes,etimes -p $(systemctl show --value -p MainPID kubewright-exporter)"))
}

// hidesHeartbeatURL runs a command that must succeed without printing the secret.
func (o operator) hidesHeartbeatURL(t *testing.T, args ...string) {
	t.Helper()
	if r := o.run(t, args...); r.code != 0 || strings.Contains(r.stdout+r.stderr, heartbeatToken) {
		t.Fatalf("%s exited with %d; want 0, and no heartbeat URL:\n%s%s", args, r.code, r.stdout, r.stderr)
	}
}

// failHeartbeat takes backups while nothing listens at the URL.
func (o operator) failHeartbeat(t *testing.T) {
	o.hidesHeartbeatURL(t, "backup", "now")
	o.on(t, "m1", "systemctl start kubewright-backup")
	o.eventually(t, "the failure in the journal", "journalctl -u kubewright-backup", "connection refused")
	if got := o.on(t, "m1", "journalctl | cat - "+backup.RecordPath); strings.Contains(got, heartbeatToken) {
		t.Error("the journal or the record has the heartbeat URL")
	}
	o.warnsOf(t, condition.HeartbeatFailed)
	o.hidesHeartbeatURL(t, "status")
}

func (o operator) watchHealthyCluster(t *testing.T) {
	dir := prometheusFiles(t)
	must(t, "sh", "-ec", `cd "$1"; rm promtool; sed -i "s/cp[123]:/$2:/" prometheus.yml
		echo '- {job_name: prometheus, static_configs: [{targets: ["127.0.0.1:9090"]}]}' >>prometheus.yml`,
		"sh", dir, o.address(t, "m1"))
	o.copyTo(t, "m1", dir, "/srv/prometheus")
	o.on(t, "m1", "systemd-run --quiet --unit=prometheus /srv/prometheus/prometheus "+
		"--config.file=/srv/prometheus/prometheus.yml --storage.tsdb.path=/srv/prometheus/data")
	o.awaitSeries(t, `up{job="kubewright"} == 1`)

	o.on(t, "m1", "systemctl start kubewright-backup && systemctl start kubewright-backup-test")
	o.awaitSeries(t, heartbeats+" == 1")
	for _, event := range []string{"backup", "backup_upload", "backup_test", "renewal"} {
		o.awaitSeries(t, "abs(time() - kubewright_"+event+"_last_success_timestamp_seconds) < 1200")
	}
	o.awaitNoAlert(t) // MetricMissing would be pending for any metric that the exporter lacks
	o.warnsOf(t)
}

func (o operator) breakStoreAndCertificate(t *testing.T) {
	const certificate, day = "/etc/kubernetes/pki/backup-etcd-client.crt", 24 * time.Hour
	o.on(t, "m1", "systemctl stop kubewright-renewal.timer && mv /srv/s3/backups /srv/lost-bucket")
	o.resign(t, "m1", certificate, 365*day, 10*day)
	if r := o.try(t, "m1", "systemctl start kubewright-backup"); r.ExitCode == 0 {
		t.Error("the backup succeeded without its bucket")
	}

	o.awaitSeries(t, `ALERTS{alertstate="firing",alertname="BackupUploadFailed",instance="m1",store="offsite"}`)
	o.awaitSeries(t, `ALERTS{alertstate="firing",alertname="CertificateExpiring",path="`+certificate+`"}`)
	o.awaitSeries(t, "count("+ownAlerts+") == 2")
	o.awaitSeries(t, "kubewright_backup_upload_last_success_timestamp_seconds > 0")
	o.awaitSeries(t, heartbeats+" == 1") // the backup that was not uploaded has sent none
	o.warnsOf(t, condition.BackupStoreFailed, condition.CertificateExpiring)

	o.on(t, "m1", "mv /srv/lost-bucket /srv/s3/backups && systemctl start kubewright-renewal.timer "+
		"kubewright-renewal.service && systemctl start kubewright-backup")
	o.awaitNoAlert(t)
	o.awaitSeries(t, heartbeats+" == 2")
}

func (o operator) damageBackupRecord(t *testing.T) {
	o.on(t, "m1", ": >"+backup.RecordPath)
	o.awaitSeries(t, `ALERTS{alertname="RecordUnreadable",collector="backups"}`)
	o.warnsOf(t, condition.BackupUnreadable)
	if got := o.must(t, "logs", "m1", "metrics-exporter"); strings.Count(got, backup.RecordPath) != 1 {
		t.Errorf("the exporter's log must name the record once:\n%s", got)
	}
	if len(o.listBackups(t)) == 0 {
		t.Error("the damaged record hides the backups")
	}

	o.on(t, "m1", "systemctl start kubewright-backup") // the remedy that status prints
	o.awaitNoAlert(t)
	o.warnsOf(t)
}

// warnsOf checks that the cluster is healthy, that it has exactly the given warnings about backups and certificates,
// and that any warning fails "status --fail-on warning".
func (o operator) warnsOf(t *testing.T, want ...condition.Reason) {
	t.Helper()
	o.statusUntil(t, "a healthy cluster", func(s status.Status) bool { return s.Healthy })
	r := o.run(t, "status", "--fail-on", "warning", "--output", "json")
	var s status.Status
	if err := json.Unmarshal([]byte(r.stdout), &s); err != nil || (r.code == 0) != (len(s.Findings) == 0) {
		t.Errorf("status --fail-on warning exited with %d (%v):\n%s%s", r.code, err, r.stdout, r.stderr)
	}

	watched := []condition.Reason{condition.BackupFailed, condition.BackupOverdue, condition.BackupStoreFailed,
		condition.BackupUnreadable, condition.HeartbeatFailed, condition.CertificateExpiring}
	var got []condition.Reason
	for _, f := range s.Findings {
		if slices.Contains(watched, f.Reason) {
			got = append(got, f.Reason)
		}
	}
	if !slices.Equal(got, want) {
		t.Errorf("status reports %v; want the reasons %v", s.Findings, want)
	}
}

// awaitNoAlert waits until no alert about Kubewright's own metrics is pending or firing.
func (o operator) awaitNoAlert(t *testing.T) {
	t.Helper()
	o.awaitSeries(t, "absent("+ownAlerts+")")
}

// awaitSeries waits until a query has a result in the Prometheus on m1.
func (o operator) awaitSeries(t *testing.T, query string) {
	t.Helper()
	api := "http://" + o.address(t, "m1") + ":9090/api/v1/query?query="
	start := time.Now()
	wait(t, "a result for "+query, func(ctx context.Context) error {
		series, err := queryPrometheus(ctx, api+url.QueryEscape(query))
		if err != nil || len(series) > 0 {
			return err
		}
		alerts, _ := queryPrometheus(ctx, api+"ALERTS") // only for the message
		return fmt.Errorf("no result; the alerts are %s", alerts)
	})
	testlog.Printf(t, "%5.1fs  until %s", time.Since(start).Seconds(), query)
}

func queryPrometheus(ctx context.Context, address string) ([]json.RawMessage, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, address, nil)
	if err != nil {
		return nil, err
	}
	response, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(request)
	if err != nil {
		return nil, err
	}
	defer func() { _ = response.Body.Close() }()

	if response.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("the query failed with %s", response.Status)
	}
	var reply struct {
		Data struct{ Result []json.RawMessage }
	}
	err = json.NewDecoder(response.Body).Decode(&reply)
	return reply.Data.Result, err
}
