package operation

import (
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/component/all/alltest"
	"github.com/kubewright/kubewright/internal/engine/clustertest"
)

var mistakeSeeds = flag.Int("mistakes", 4, "number of seeds that TestWrongClusterFiles tries")

// growth holds what the first users add to the cluster file, one after the other. Each entry has a line of its own.
var growth = []string{
	"apiVersion: kubewright.dev/v1alpha1\nkind: Cluster\nname: test\nhosts:\n" + clustertest.PlanesFile +
		clustertest.WorkerFile + "- {name: w2, address: 10.0.0.22, roles: [worker]}\n" +
		"manifests:\n- {name: shop, path: shop.yaml, namespace: blue}\n",
	"- {name: wiki, path: wiki.yaml, namespace: blue}\ncharts:\n- {name: db, chart: ./chart, namespace: blue}\n",
}

// A mistake derives a wrong cluster file from the revisions so far. The result need not be valid.
type mistake func(random *rand.Rand, revisions []string) string

// editLines returns a mistake that edits the latest revision at a random line.
func editLines(edit func(lines []string, i int) []string) mistake {
	return func(random *rand.Rand, revisions []string) string {
		lines := slices.Collect(strings.Lines(revisions[len(revisions)-1]))
		return strings.Join(edit(lines, random.IntN(len(lines))), "")
	}
}

// replaceInLine returns a mistake that replaces text in one line. The model cannot rename hosts.
func replaceInLine(old, updated string) mistake {
	return editLines(func(lines []string, i int) []string {
		if !strings.Contains(lines[i], "address:") {
			lines[i] = strings.Replace(lines[i], old, updated, 1)
		}
		return lines
	})
}

var mistakes = map[string]mistake{
	"drops a line":        editLines(func(lines []string, i int) []string { return slices.Delete(lines, i, i+1) }),
	"renames an entry":    replaceInLine("{name: ", "{name: new-"),
	"renames a namespace": replaceInLine("namespace: blue", "namespace: green"),
	"renames the cluster": replaceInLine("name: test", "name: staging"),
	"disables an add-on":  replaceInLine("hosts:", "addons: {metricsServer: {disabled: true}}\nhosts:"),
	"truncates the file": func(random *rand.Rand, revisions []string) string {
		file := revisions[len(revisions)-1]
		return file[:random.IntN(len(file))]
	},
	"goes back": func(random *rand.Rand, revisions []string) string { return revisions[random.IntN(len(revisions))] },
}

// TestWrongClusterFiles lets users apply wrong but valid cluster files, as with "apply --yes". Some runs are killed and
// repeated. Whatever the file says:
//
//   - No volume is erased, and the plan says whose change it undoes.
//   - Nothing that Kubewright did not create is deleted or changed, even if it has Kubewright's labels.
//
// Hosts are those of TestFailures, whose rules also hold. API objects and releases are handled by the real resources,
// against a fake API server.
func TestWrongClusterFiles(t *testing.T) {
	seeds := *mistakeSeeds
	if testing.Short() {
		seeds = 1
	}

	for seed := range seeds {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			t.Parallel()
			s := newScenario(t, alltest.Topologies(t)["running, nothing changes"])
			api := newModelAPI(t)
			synctest.Test(t, func(t *testing.T) {
				team := &team{w: newSharedCluster(newModel(t, s, trial{}), api), addedBy: map[string]string{}}
				team.makeMistakes(rand.New(rand.NewPCG(uint64(seed), 1)))
			})
		})
	}
}

// team is the users of a cluster, with their own account of who changed what.
type team struct {
	w *sharedCluster
	// revisions holds the files that were applied, and authors the user of each.
	revisions, authors []string
	// addedBy holds the user who added each entry that the cluster has.
	addedBy map[string]string
}

func (m *team) makeMistakes(random *rand.Rand) {
	w := m.w
	for i := range growth {
		m.apply(fmt.Sprint("founder", i), strings.Join(growth[:i+1], ""), 0)
	}

	w.api.do(w.api.copyEverything)
	names := slices.Sorted(maps.Keys(mistakes))
	for _, i := range random.Perm(len(names)) {
		file := m.wrongFile(random, mistakes[names[i]])
		user := fmt.Sprint("user", i)
		if file == "" || w.t.Failed() {
			continue
		}
		w.log = nil
		w.t.Logf("%s %s:\n%s", user, names[i], file)
		if random.IntN(3) == 0 {
			m.apply(user, file, time.Minute+time.Duration(random.Int64N(int64(3*time.Minute))))
		}
		m.apply(user, file, 0)
	}
}

// wrongFile returns a valid file that differs from the latest revision, or "" if the mistake yields none.
func (m *team) wrongFile(random *rand.Rand, mutate mistake) string {
	for range 500 {
		file := mutate(random, m.revisions)
		if _, err := v1alpha1.Parse("", []byte(file)); err == nil && file != m.revisions[len(m.revisions)-1] {
			return file
		}
	}
	return ""
}

// apply applies a file and checks the rules. Unless killAfter is 0, the run is killed.
func (m *team) apply(user, file string, killAfter time.Duration) {
	w := m.w
	spec, err := v1alpha1.Parse("", []byte(file))
	if err == nil {
		w.input.Cluster, err = cluster.Load(w.t.Context(), spec, w.api.dir)
	}
	if err != nil {
		w.t.Fatal(err)
	}

	before := w.entries()
	started := w.started
	w.api.do(func() { w.api.recreateDropped(spec) })
	shown, err := w.applyAs(user, file, killAfter)
	w.api.do(w.api.checkUsersObjects)
	if shown.Blocked() || spec.Name != "test" {
		if w.started > started {
			w.violation("a file that must be refused started steps")
		}
		return
	}

	if killAfter == 0 {
		w.converge(err)
	}
	warns := func(subject, author string) {
		for _, warning := range shown.Warnings() {
			if strings.Contains(warning.Message, subject) && strings.Contains(warning.Message, author+"@") {
				return
			}
		}
		w.violation("no warning names both %q and %s: %v", subject, author, shown.Warnings())
	}

	after := w.entries()
	for _, entry := range before {
		if !slices.Contains(after, entry) {
			warns(entry, m.addedBy[entry])
			delete(m.addedBy, entry)
		}
	}

	for _, entry := range after {
		if m.addedBy[entry] == "" {
			m.addedBy[entry] = user
		}
	}

	if w.recorded == user && !slices.Contains(m.authors, user) {
		if slices.Contains(m.revisions, file) {
			warns("undoes", m.authors[len(m.authors)-1])
		}
		m.revisions = append(m.revisions, file)
		m.authors = append(m.authors, user)
	}
}
