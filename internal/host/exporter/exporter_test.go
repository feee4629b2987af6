package exporter

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil/promlint"

	"github.com/kubewright/kubewright/internal/client/backup"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/cluster/pki"
	"github.com/kubewright/kubewright/internal/host/renewal"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/credential"
	"github.com/kubewright/kubewright/internal/resource/protocol"
	"github.com/kubewright/kubewright/internal/resource/testkit/hosttest"
	"github.com/kubewright/kubewright/internal/resource/testkit/resourcetest"
)

const caFile = credential.PKIDir + "/ca.crt"

// host is a control plane node with a tested backup, one working and one failing store, and a CA.
type host struct {
	t       *testing.T
	env     *resource.Env
	handler http.Handler
	logged  []string
}

func newHost(t *testing.T) *host {
	h := &host{t: t, env: hosttest.New("m", nil).Env(nil)}
	h.env.Progress = func(text string) { h.logged = append(h.logged, text) }
	var err error
	h.handler, err = newHandler(t.Context(), h.env, []Subject{Backups, Certificates, Renewal, Rollout, Reboot})
	if err != nil {
		t.Fatal(err)
	}

	const name = "test-20261220T130000Z-m"
	h.writeJSON(backup.SettingsPath, backup.Settings{Directory: "/b", Every: time.Hour,
		Stores: []backup.S3{{Called: "good"}, {Called: "bad"}}})
	h.writeJSON("/b/"+name+backup.InfoSuffix, backup.Info{Format: backup.Format, Name: name, Time: time.Unix(100, 0),
		Test: &backup.Test{Time: time.Unix(200, 0)}})
	h.writeJSON(backup.RecordPath, backup.Record{Stores: map[string]backup.Run{
		"good": {Time: time.Unix(110, 0)},
		"bad":  {Time: time.Unix(120, 0), Failed: "refused", EarlierSuccess: time.Unix(50, 0)},
	}})
	h.writeJSON(renewal.ResultPath, renewal.Result{LastSuccess: time.Unix(300, 0), Failed: true})
	h.write(caFile, string(resourcetest.Ours().Certificate))
	return h
}

func (h *host) write(path, content string) { resourcetest.WriteFile(h.t, h.env, path, content) }

func (h *host) writeJSON(path string, value any) {
	content, err := json.Marshal(value)
	if err != nil {
		h.t.Fatal(err)
	}
	h.write(path, string(content))
}

func (h *host) scrape() string {
	response := httptest.NewRecorder()
	h.handler.ServeHTTP(response, httptest.NewRequest(http.MethodGet, "/metrics", nil))
	if response.Code != http.StatusOK {
		h.t.Fatalf("GET /metrics = %d: %s", response.Code, response.Body)
	}
	return response.Body.String()
}

// expect checks that a scrape has the given samples, whose names lack the prefix.
func (h *host) expect(samples ...string) {
	h.t.Helper()
	got := h.scrape()
	for _, sample := range samples {
		if !strings.Contains(got, "\nkubewright_"+sample+"\n") {
			h.t.Errorf("the metrics lack %s:\n%s", sample, got)
		}
	}
}

func TestMetricsOfAHost(t *testing.T) {
	h := newHost(t)
	h.expect("backup_enabled 1", "backup_interval_seconds 3600", "backup_stores 2", "backup_failed 0",
		"backup_last_success_timestamp_seconds 100", "backup_test_last_success_timestamp_seconds 200",
		`backup_upload_failed{store="good"} 0`, `backup_upload_last_success_timestamp_seconds{store="good"} 110`,
		`backup_upload_failed{store="bad"} 1`, `backup_upload_last_success_timestamp_seconds{store="bad"} 50`,
		"renewal_failed 1", "renewal_last_success_timestamp_seconds 300", "rollout_unfinished 0", "reboot_unfinished 0")

	problems, err := promlint.New(strings.NewReader(h.scrape())).Lint()
	if err != nil || len(problems) > 0 || len(h.logged) > 0 {
		t.Errorf("Lint() = %v, %v, and the log is %q; want none of them", problems, err, h.logged)
	}
}

func TestInconsistentEtcdIsReportedBesideASuccessfulBackup(t *testing.T) {
	h := newHost(t)
	h.expect("backup_etcd_inconsistent 0")
	h.writeJSON(backup.RecordPath, backup.Record{Taken: backup.Run{Warning: "members differ"}})
	h.expect("backup_etcd_inconsistent 1", "backup_failed 0")
}

func TestFirstCAToExpireCounts(t *testing.T) {
	h := newHost(t)
	start := time.Unix(1_000_000, 0)
	short, err := pki.NewCA("kubernetes", pki.ECDSAP256, time.Hour, start)
	if err != nil {
		t.Fatal(err)
	}

	long := string(resourcetest.Ours().Certificate)
	h.write(caFile, long+string(short.Certificate)+long)
	h.expect(fmt.Sprintf(`certificate_expiration_timestamp_seconds{ca="true",path=%q} %g`, caFile,
		float64(start.Add(time.Hour).Unix())))
}

func TestUnreadableFileIsNeitherHealthyNorAbsent(t *testing.T) {
	for _, c := range []struct {
		path    string
		subject Subject
		omitted string
	}{
		{backup.RecordPath, Backups, "backup_failed"},
		{backup.SettingsPath, Backups, "backup_last_success"},
		{caFile, Certificates, "certificate_expiration"},
		{renewal.ResultPath, Renewal, "renewal_failed"},
		{facts.ProofsFile, Rollout, "rollout_unfinished"},
		{facts.RebootRequestFile, Reboot, "reboot_unfinished"},
	} {
		for _, content := range []string{"", "{"} {
			h := newHost(t)
			h.write(c.path, content)
			h.expect(fmt.Sprintf("collector_success{collector=%q} 0", c.subject))
			got := h.scrape()
			intact := regexp.MustCompile(`collector=.* 1`).FindAllString(got, -1)
			if strings.Contains(got, c.omitted) || len(intact) != 4 {
				t.Errorf("with %q in %s, want no %s, and the other subjects intact:\n%s", content, c.path, c.omitted, got)
			}
			if len(h.logged) != 1 || !strings.Contains(h.logged[0], c.path) {
				t.Errorf("with %q in %s, two scrapes logged %q; want one line with the path", content, c.path, h.logged)
			}
		}
	}
}

// hungDirectory blocks every listing of one directory until release is closed, like a lost file server.
type hungDirectory struct {
	resource.Files
	path     string
	release  chan struct{}
	listings atomic.Int32
}

func (d *hungDirectory) List(path string) ([]string, error) {
	if path == d.path {
		d.listings.Add(1)
		<-d.release
	}
	return d.Files.List(path)
}

func TestHungDirectoryAffectsOnlyItsSubject(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHost(t)
		hung := &hungDirectory{Files: h.env.Files, path: "/b", release: make(chan struct{})}
		h.env.Files = hung
		release := sync.OnceFunc(func() { close(hung.release) })
		defer release()

		for range 2 * maxScrapes {
			h.expect(`collector_success{collector="backups"} 0`, `collector_success{collector="renewal"} 1`,
				"renewal_failed 1")
		}
		if got := hung.listings.Load(); got != 1 || len(h.logged) != 1 {
			t.Errorf("%d reads hang, and the log is %q; want one read and one line", got, h.logged)
		}

		release()
		synctest.Wait()
		h.expect(`collector_success{collector="backups"} 1`, "backup_last_success_timestamp_seconds 100")
	})
}

func TestFileNamesThatAreNotUTF8KeepTheirMetrics(t *testing.T) {
	h := newHost(t)
	for _, name := range []string{"caf\xe9", "caf\xe8"} {
		h.write(credential.PKIDir+"/"+name+".crt", string(resourcetest.Ours().Certificate))
	}

	h.expect("renewal_failed 1", `collector_success{collector="certificates"} 1`)
	for _, want := range []string{caFile, `caf\\xe9.crt`, `caf\\xe8.crt`} {
		if got := h.scrape(); !strings.Contains(got, want) {
			t.Errorf("the metrics lack %s:\n%s", want, got)
		}
	}
}

func TestMissingSettingsAndCertificatesAreFailures(t *testing.T) {
	for path, subject := range map[string]Subject{backup.SettingsPath: Backups, caFile: Certificates} {
		h := newHost(t)
		if err := h.env.Files.Remove(path); err != nil {
			t.Fatal(err)
		}
		h.expect(fmt.Sprintf("collector_success{collector=%q} 0", subject))
	}
}

func TestRolloutStates(t *testing.T) {
	const failure = `{"failure": {"reason": "Regression", "message": "no Pod starts"}}`
	for entry, want := range map[string]struct{ unfinished, stopped int }{
		`"pending": {}`:                                    {0, 0},
		`"pending": {"w1": {}}`:                            {1, 0},
		`"turns": {"w1": {}}`:                              {1, 0},
		`"evictions": {"w1": {}}`:                          {1, 0},
		`"cluster": {}`:                                    {1, 0},
		`"status": {}`:                                     {1, 0},
		`"pending": {"w1": ` + failure + `}`:               {1, 1},
		`"evictions": {"w1": {"failure": "no replica"}}`:   {1, 1},
		`"cluster": ` + failure:                            {1, 1},
		`"status": {"failed": [{"name": "nodes"}]}`:        {1, 1},
		`"pending": {"left": ` + failure + `, "gone": {}}`: {0, 0},
	} {
		t.Run(entry, func(t *testing.T) {
			h := newHost(t)
			h.write(protocol.InventoryFile, `{"hosts": [{"name": "w1"}, {"name": "left", "left": true}]}`)
			h.write(facts.ProofsFile, `{"serial": 7, `+entry+`}`)
			h.expect(fmt.Sprint("rollout_unfinished ", want.unfinished), fmt.Sprint("rollout_stopped ", want.stopped),
				"rollout_record_serial 7")
		})
	}
}

func TestRebootIsUnfinishedUntilClosed(t *testing.T) {
	h := newHost(t)
	h.writeJSON(facts.RebootRequestFile, facts.RebootRequest{ID: "a", Serial: 3})
	h.expect("reboot_unfinished 1", "reboot_record_serial 3")
	h.writeJSON(facts.RebootRequestFile, facts.RebootRequest{ID: "a", Serial: 3, Closed: true})
	h.expect("reboot_unfinished 0")
}

func TestServeUntilCanceled(t *testing.T) {
	serve := func(ctx context.Context, subject Subject) (address string, result chan error) {
		listener, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		env := hosttest.New("m", nil).Env(nil)
		result = make(chan error, 1)
		go func() { result <- Serve(ctx, env, listener, []Subject{subject}) }()
		return listener.Addr().String(), result
	}

	if _, result := serve(t.Context(), "weather"); <-result == nil {
		t.Error("Serve() accepts an unknown subject")
	}

	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	address, result := serve(ctx, NoBackups)
	for path, want := range map[string]int{"/healthz": 200, "/metrics": 200, "/": 404} {
		response, err := http.Get("http://" + address + path)
		if err != nil {
			t.Fatal(err)
		}
		_ = response.Body.Close()
		if response.StatusCode != want {
			t.Errorf("GET %s = %d, want %d", path, response.StatusCode, want)
		}
	}
	cancel()
	if err := <-result; err != nil {
		t.Errorf("Serve() = %v after it was canceled, want nil", err)
	}
}

func TestManualAndAlertsNameExactlyTheMetrics(t *testing.T) {
	names := func(text string) []string {
		set := map[string]bool{}
		for _, name := range regexp.MustCompile(`kubewright_\w+`).FindAllString(text, -1) {
			set[name] = true
		}
		return slices.Sorted(maps.Keys(set))
	}

	h := newHost(t)
	metrics := h.scrape()
	h.handler, _ = newHandler(t.Context(), h.env, []Subject{Installed})
	want := names(metrics + h.scrape())
	for _, file := range []string{"operate/monitoring.md", "monitoring/alerts.yml"} {
		if got := names(readManual(t, file)); !slices.Equal(got, want) {
			t.Errorf("%s names the metrics\n%q\nbut the exporter has\n%q", file, got, want)
		}
	}
}

func TestAlertsLinkToHeadingsOfTheManual(t *testing.T) {
	alerts := readManual(t, "monitoring/alerts.yml")
	links := regexp.MustCompile(`runbook_url: \S+/docs/(\S+)#(\S+)`).FindAllStringSubmatch(alerts, -1)
	_, group, _ := strings.Cut(alerts, "name: kubewright-operations")
	if len(links) == 0 || len(links) != strings.Count(group, "- alert:") {
		t.Errorf("found %d links for %d alerts", len(links), strings.Count(group, "- alert:"))
	}

	for _, link := range links {
		heading := "# " + strings.ReplaceAll(link[2], "-", " ") + "\n"
		if !strings.Contains(strings.ToLower(readManual(t, link[1])), heading) {
			t.Errorf("%s has no heading for #%s", link[1], link[2])
		}
	}
}

func readManual(t *testing.T, file string) string {
	t.Helper()
	content, err := os.ReadFile("../../../docs/" + file)
	if err != nil {
		t.Fatal(err)
	}
	return string(content)
}
