package history

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/kubewright/kubewright/api/v1alpha1"
)

const (
	header = "apiVersion: kubewright.dev/v1alpha1\nkind: Cluster\nname: prod\n" +
		"hosts: [{name: m1, address: 10.0.0.1, roles: [control-plane, worker]}]\n"
	chart = "charts: [{name: db, chart: ./db, namespace: default}]\n"
)

func clusterFile(t *testing.T, text string) ([]byte, *v1alpha1.Cluster) {
	t.Helper()
	spec, err := v1alpha1.Parse("cluster.yaml", []byte(header+text))
	if err != nil {
		t.Fatal(err)
	}
	return []byte(header + text), spec
}

// applied returns the log after user1, user2 and so on have each applied a file.
func applied(t *testing.T, texts ...string) (l Log) {
	for i, text := range texts {
		file, spec := clusterFile(t, text)
		run := Run{User: fmt.Sprint("user", i+1), Workstation: "desk", Time: time.Unix(0, 0)}
		l = l.Begin(run, file, spec).End(Succeeded).Converged(spec)
	}
	return l
}

func TestReviewNamesWhoseChangeIsUndone(t *testing.T) {
	const (
		second = "revision 2 (user2@desk, 1970-01-01 00:00 UTC)"
		drops  = "this cluster file drops chart default/db, added in " + second
	)
	many := []string{"", chart}
	for i := range MaxRevisions {
		many = append(many, fmt.Sprintf("%s# %d\n", chart, i))
	}

	file, spec := clusterFile(t, "")
	for name, c := range map[string]struct {
		log        Log
		text, want string
	}{
		"a new cluster":      {Log{}, "", ""},
		"the current file":   {applied(t, "", chart), chart, ""},
		"an addition":        {applied(t, ""), chart, ""},
		"a finished removal": {applied(t, "", chart, ""), "", ""},
		"an edited old file": {applied(t, "", chart), "# edited\n", drops},
		"another namespace":  {applied(t, "", chart), strings.Replace(chart, "default", "other", 1), drops},
		"a killed removal":   {applied(t, "", chart).Begin(Run{}, file, spec), "", drops},
		"expired revisions":  {applied(t, many...), "", drops},
		"an old file": {applied(t, "", chart, chart), "", "this cluster file equals revision 1 and undoes " + second +
			`; "kubewright history --revision 1 --against 3" shows the difference` + "\n" + drops},
	} {
		if got := strings.Join(c.log.Review(clusterFile(t, c.text)), "\n"); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}

	if l := applied(t, many...); len(l.Files()) != 100 || l.Revisions[0].Number != 3 || l.Latest().Number != 102 {
		t.Errorf("the log has %d files, for revisions %d to %d", len(l.Files()), l.Revisions[0].Number, l.Latest().Number)
	}
}

func TestRestoreKeepsTheNewestHistory(t *testing.T) {
	file, _ := clusterFile(t, "")
	saved, _ := json.Marshal(applied(t, "deletionProtection: true\n", ""))
	onHosts := applied(t, "", "", "deletionProtection: true\n")
	for name, c := range map[string]struct {
		log                  Log
		backup               Backup
		revisions            int
		protected, inherited bool
	}{
		"no restore":                        {onHosts, Backup{}, 3, true, false},
		"the same hosts":                    {onHosts, Backup{Log: saved, ClusterFile: file}, 3, true, false},
		"new hosts":                         {Log{}, Backup{Log: saved, ClusterFile: file}, 2, true, false},
		"an earlier release's backup":       {onHosts, Backup{ClusterFile: file}, 3, true, true},
		"an earlier release's on new hosts": {Log{}, Backup{ClusterFile: file}, 1, false, true},
	} {
		l := c.log.Restore(c.backup)
		if len(l.Revisions) != c.revisions || l.DeletionProtection != c.protected ||
			(l.Inherited == FileName(file)) != c.inherited {
			t.Errorf("%s: Restore() = %+v; want %d revisions, protected %t, inherited %t",
				name, l, c.revisions, c.protected, c.inherited)
		}
	}
}

func TestOnlyOlderVersionsAreRefused(t *testing.T) {
	ascending := []string{"v0.0.0-20261201000000-aaaaaaaaaaaa", "v0.0.0-20261202000000-000000000000+dirty",
		"v0.1.0-rc.1", "v0.1.0", "v0.1.1-0.20270101000000-aaaaaaaaaaaa", "v0.2.0", "v0.10.0"}
	for i, writer := range ascending {
		last := LastRun{}.FollowedBy(Run{Kubewright: writer}).FollowedBy(Run{Kubewright: "(devel)"})
		for j, version := range append(ascending, "(devel)", "unknown") {
			if err := last.Admit(version); (err != nil) != (j < i) {
				t.Errorf("%s after %s: %v", version, writer, err)
			}
		}
	}

	if ParseLastRun([]byte(`{"generation": 99}`)).Admit("(devel)") == nil {
		t.Error("a build without a version accepts newer formats")
	}
}

// The first stored forms. Later releases must read them.
const (
	storedRun = `"run":"r","user":"ann","workstation":"desk","time":"2027-01-01T00:00:00Z","command":"apply prod",` +
		`"kubewright":"v0.1.0"`
	storedLastRun = `{` + storedRun + `,"minVersion":"v0.1.0","generation":1}`
	storedLog     = `{"cluster":"c","serial":7,"revisions":[{"revision":4,` + storedRun +
		`,"result":"failed","file":"a.yaml"}],"additions":[{"revision":1,` + storedRun +
		`,"entries":["host m9"]}],"inherited":"b.yaml","deletionProtection":true}`
)

func TestStoredFormsAreStable(t *testing.T) {
	log, _ := Parse([]byte(storedLog))
	for want, value := range map[string]any{storedLog: log, storedLastRun: ParseLastRun([]byte(storedLastRun))} {
		if got, err := json.Marshal(value); err != nil || string(got) != want {
			t.Errorf("got %s, %v; want %s", got, err, want)
		}
	}
}

func FuzzParse(f *testing.F) {
	f.Add([]byte(storedLog))
	f.Add([]byte(`{"revisions":[{"revision":9223372036854775807,"file":"a"}]}`))
	f.Fuzz(func(t *testing.T, content []byte) {
		l, _ := Parse(content)
		file, spec := clusterFile(t, "")
		next := l.Begin(Run{}, file, spec).End(Succeeded).Converged(spec)
		if next.Latest().Number <= l.Latest().Number || len(next.Revisions) > MaxRevisions ||
			len(next.Review(file, spec)) > 0 {
			t.Errorf("an apply leads to %+v", next)
		}
	})
}

func TestPreviousPassesOverALimitedRun(t *testing.T) {
	l := Log{Revisions: []Revision{{Number: 1, File: "a", Inputs: &Inputs{}}, {Number: 2, File: "b"},
		{Number: 3, File: "c", Inputs: &Inputs{}}}}
	l.Revisions[1].Result = Succeeded
	if got := l.Previous(); got != 1 {
		t.Errorf("got revision %d", got)
	}
}
