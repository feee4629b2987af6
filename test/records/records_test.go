//go:build linux

// Package records tests that no stored file blocks a repair when it is empty, truncated or from a later release.
package records

import (
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/cluster/rotation"
	"github.com/kubewright/kubewright/internal/component/assess"
	"github.com/kubewright/kubewright/internal/component/etcd"
	"github.com/kubewright/kubewright/internal/engine/clustertest"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/host/gather"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/credential"
	"github.com/kubewright/kubewright/internal/resource/host/records"
	"github.com/kubewright/kubewright/internal/resource/testkit/hosttest"
	"github.com/kubewright/kubewright/internal/resource/testkit/resourcetest"
)

// outcome describes how a plan treats a record.
type outcome string

const (
	noFinding     outcome = "no finding"
	usesCopy      outcome = "uses another host's copy"
	warns         outcome = "warns of the loss"
	blocksHost    outcome = "blocks its host"
	blocksCluster outcome = "blocks the cluster"
	unusableHost  outcome = "the host counts as unreachable"
)

// hostRecord is a row for one of records.All.
type hostRecord struct {
	path, intact string
	// oneDamaged applies if the other hosts have intact copies, and allDamaged if they do not.
	oneDamaged, allDamaged outcome
	// newer is the record of a later release, if it has more than an added field, and whenNewer its outcome.
	newer     string
	whenNewer outcome
}

func hostRecords() []hostRecord {
	const dir = resource.Dir + "/"
	const command = `{"request":"r","digest":"d","bootID":"b"}`
	const entries = `[{"id":{"kind":"file","name":"/etc/a"}}]`
	rows := []hostRecord{
		{path: dir + "history/proofs.json", intact: `{"serial":3}`, oneDamaged: usesCopy, allDamaged: warns},
		{path: dir + "history/log.json", intact: `{"cluster":"c","serial":3}`, oneDamaged: usesCopy, allDamaged: warns},
		{path: dir + "history/last-run.json", intact: `{"generation":1}`, oneDamaged: usesCopy, allDamaged: warns},
		{path: dir + "reboot-request.json", intact: `{"id":"r","serial":1}`, oneDamaged: usesCopy, allDamaged: warns},
		{path: dir + "inventory.json", intact: `{"hosts":[]}`, oneDamaged: usesCopy, allDamaged: blocksCluster},
		{path: dir + "calico.json", intact: `{"tunnel":"vxlan"}`, oneDamaged: usesCopy, allDamaged: blocksCluster},
		{path: dir + "etcd-external", intact: "cluster: 0123456789abcdef\n", oneDamaged: usesCopy,
			allDamaged: blocksCluster, newer: "cluster: 0123456789abcdef\nlater: 1\n", whenNewer: noFinding},
		{path: "/etc/kubernetes/keys.json", intact: `{"format":1,"serial":1}`, oneDamaged: usesCopy,
			allDamaged: blocksCluster, newer: `{"format":3,"serial":"x"}`, whenNewer: blocksCluster},
		// An unfinished restore blocks whatever the state of its record.
		{path: dir + "restoring.json", intact: `{"backup":"b"}`, oneDamaged: blocksCluster, allDamaged: blocksCluster,
			newer: `{"backup":"b","later":1}`, whenNewer: blocksCluster},
		{path: dir + "identity.json", intact: `{"cluster":"c"}`, oneDamaged: unusableHost, allDamaged: unusableHost},
		{path: dir + "adoption.json", intact: `{"stage":"waiting"}`, oneDamaged: unusableHost, allDamaged: unusableHost,
			newer: `{"stage":"later"}`, whenNewer: unusableHost},
		{path: dir + "owned.json", intact: entries, oneDamaged: blocksHost, allDamaged: blocksHost},
		{path: dir + "pending.json", intact: entries, oneDamaged: warns, allDamaged: warns},
		{path: dir + "reboot-command.json", intact: command, oneDamaged: warns, allDamaged: warns},
		{path: dir + "reboot/started.json", intact: command, oneDamaged: warns, allDamaged: warns},
	}
	for _, name := range []string{"packages", "packages-dnf", "packages-zypper", "images", "docker-images",
		"collected-images-containerd", "firewall-ufw", "firewall-ufw-interface", "firewall-firewalld",
		"firewall-firewalld-interface"} {
		rows = append(rows, hostRecord{path: dir + name + ".json", intact: `{"a":{}}`, oneDamaged: warns,
			allDamaged: warns})
	}
	return rows
}

// damagedForms returns a file's content as a full disk or a power failure may leave it.
func damagedForms(intact string) map[string]string {
	return map[string]string{"empty": "", "truncated": intact[:len(intact)*2/3],
		"zeroed": strings.Repeat("\x00", len(intact))}
}

// withLaterField returns a JSON document with a field that this release does not know.
func withLaterField(document string) string { return strings.Replace(document, "{", `{"later":{},`, 1) }

func threeControlPlanes(t *testing.T) *cluster.Cluster {
	return clustertest.LoadCluster(t, `apiVersion: kubewright.dev/v1alpha1
kind: Cluster
name: c
hosts:
- {name: m1, address: 192.0.2.1, roles: [control-plane]}
- {name: m2, address: 192.0.2.2, roles: [control-plane]}
- {name: m3, address: 192.0.2.3, roles: [control-plane]}
- {name: w1, address: 192.0.2.4, roles: [worker]}
`)
}

func hostWith(t *testing.T, file, content string) *resource.Env {
	env := hosttest.New("m", nil).Env(nil)
	resourcetest.WriteFile(t, env, file, content)
	return env
}

// factsWith returns the facts of a host that has one file, and the error if that file fails the gathering.
func factsWith(t *testing.T, file, content string) (facts.Host, error) {
	f, err := gather.Facts(t.Context(), hostWith(t, file, content))
	if err != nil && strings.Contains(err.Error(), file) {
		return f, err
	}
	return f, nil // some other facts are unavailable on a fake machine
}

// judge returns the outcome if m1 has a file with the given content, and the other control plane nodes have others.
func judge(t *testing.T, file, content, others string) outcome {
	first, err := factsWith(t, file, content)
	if err != nil {
		return unusableHost
	}
	other, _ := factsWith(t, file, others)
	c := threeControlPlanes(t)
	hosts := map[string]facts.Host{"m1": first, "m2": other, "m3": other}
	findings := slices.Concat(assess.RecordGuards(c, hosts), assess.InterruptedRestore(c, hosts))
	if len(findings) == 0 {
		return noFinding
	}

	f := findings[0]
	namesFile := strings.Contains(f.Message, file) || f.Reason == condition.RestoreUnfinished
	namesHost := strings.Contains(f.String(), "m1") || f.Reason == condition.RestoreUnfinished
	if !namesFile || !namesHost || f.Remedy == "" {
		t.Errorf("the finding %q must name the file, the host and a remedy", f)
	}
	return outcomeOf(f)
}

func outcomeOf(f plan.Finding) outcome {
	switch {
	case f.Blocks() && f.Host == "":
		return blocksCluster
	case f.Blocks():
		return blocksHost
	case f.Severity == plan.Risky:
		return warns
	}
	return usesCopy
}

func TestRecordsOnHosts(t *testing.T) {
	for _, r := range hostRecords() {
		t.Run(path.Base(r.path), func(t *testing.T) {
			for form, content := range damagedForms(r.intact) {
				if got := judge(t, r.path, content, r.intact); got != r.oneDamaged {
					t.Errorf("%s on one host: %s; want: %s", form, got, r.oneDamaged)
				}
				if got := judge(t, r.path, content, content); got != r.allDamaged {
					t.Errorf("%s on all hosts: %s; want: %s", form, got, r.allDamaged)
				}
			}

			if r.newer == "" {
				r.newer = withLaterField(r.intact)
				r.whenNewer = noFinding
			}
			if got := judge(t, r.path, r.newer, r.intact); got != r.whenNewer {
				t.Errorf("from a later release: %s; want: %s", got, r.whenNewer)
			}
		})
	}
}

func TestRepairChangesOnlyDamagedRecordsThatGuardNothing(t *testing.T) {
	for _, r := range hostRecords() {
		repair := records.Repair{Path: r.path, Content: []byte(r.intact)}
		env := hostWith(t, r.path, "{")
		err := resource.Ensure(t.Context(), env, repair)
		repaired := resourcetest.Content(t, env, r.path) == r.intact
		if want := r.allDamaged == warns; repaired != want || (err == nil) != want {
			t.Errorf("%s: repaired = %t, %v; want %t", r.path, repaired, err, want)
		}

		newer := withLaterField(r.intact)
		env = hostWith(t, r.path, newer)
		_ = resource.Ensure(t.Context(), env, repair) // fails for a guard, as above
		if got := resourcetest.Content(t, env, r.path); got != newer {
			t.Errorf("%s: the record of a later release became %q", r.path, got)
		}
	}
}

func TestKeyRecordIsReplacedOnlyIfDamagedAndOutvoted(t *testing.T) {
	step := credential.KeyRecord{Serial: 1}
	o, err := step.Observe(t.Context(), hostWith(t, rotation.RecordPath, "{"))
	if err != nil || len(step.Diff(o)) == 0 {
		t.Errorf("Observe() of a damaged record = %+v, %v; want a change", o, err)
	}
	if _, err := step.Observe(t.Context(), hostWith(t, rotation.RecordPath, `{"format":3}`)); err == nil {
		t.Error("Observe() of a later release's record succeeds, so it would be overwritten")
	}

	damaged, _ := factsWith(t, rotation.RecordPath, "{")
	intact, _ := factsWith(t, rotation.RecordPath, `{"format":1,"serial":1}`)
	hosts := map[string]facts.Host{"m1": damaged, "m2": intact, "w1": intact}
	got := assess.RecordGuards(threeControlPlanes(t), hosts)
	if len(got) != 1 || outcomeOf(got[0]) != blocksCluster {
		t.Errorf("with one intact copy among three control plane nodes, the findings are %v; want a refusal", got)
	}
}

func TestWorkerCannotContestRecordsOfTheControlPlane(t *testing.T) {
	damaged, _ := factsWith(t, rotation.RecordPath, "{")
	if got := assess.RecordGuards(threeControlPlanes(t), map[string]facts.Host{"w1": damaged}); len(got) > 0 {
		t.Errorf("RecordGuards() = %v; want none", got)
	}
}

func TestDamagedRecordOfExternalEtcdStillGuardsIt(t *testing.T) {
	damaged, _ := factsWith(t, facts.ExternalFile, "")
	got := etcd.ExternalGuard(threeControlPlanes(t), map[string]facts.Host{"m1": damaged})
	if len(got) != 1 || !got[0].Blocks() {
		t.Errorf("for a cluster file without etcd.external, ExternalGuard() = %v; want a refusal", got)
	}
}

func TestEveryStoredFileHasARow(t *testing.T) {
	var tested []string
	for _, r := range hostRecords() {
		tested = append(tested, r.path)
	}
	for _, f := range records.All() {
		if !slices.Contains(tested, f.Path) {
			t.Errorf("hostRecords has no row for %s", f.Path)
		}
	}

	tested = slices.Concat(tested, lists.Map(otherFiles(), func(f otherFile) string { return f.name }), exemptFiles())
	page, err := os.ReadFile("../../docs/development/stored-formats.md")
	if err != nil {
		t.Fatal(err)
	}

	// A file is an absolute path, or a name with an extension, in backquotes.
	names := regexp.MustCompile("`(/(?:var|etc|run|opt|usr)/[^` ]+|[^` ]+\\.(?:json|yaml|env|toml|tar))`").
		FindAllStringSubmatch(string(page), -1)
	if len(names) < 20 {
		t.Fatalf("found only %d files in stored-formats.md", len(names))
	}
	for _, name := range names {
		if !slices.ContainsFunc(tested, func(row string) bool { return matches(name[1], row) }) {
			t.Errorf("stored-formats.md lists %s; add a row to hostRecords or otherFiles", name[1])
		}
	}
}

// matches reports whether the name in the manual, which may be a pattern or lack its directory, denotes a row's file.
func matches(name, row string) bool {
	if !strings.Contains(name, "/") {
		row = path.Base(row)
	}
	matched, _ := path.Match(name, row) // an invalid pattern matches no row, which the test reports
	return matched
}
