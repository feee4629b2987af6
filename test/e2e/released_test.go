package e2e

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// These commits count as released: every later version must operate their clusters and read what they stored.
const (
	firstRelease  = "ff9a89e"
	secondRelease = "29dfc8f0"
	thirdRelease  = "bae5648a"
	fourthRelease = "8dd13e15"
	fifthRelease  = "1824ab68"
	sixthRelease  = "5f50a78b"
)

// replanAdvice is part of the error for a saved plan that can no longer be applied.
const replanAdvice = `run "kubewright plan" again`

// The setting morePods restarts every kubelet, and the command podCapacities shows its effect.
const (
	morePods      = "kubelet: {maxPods: 120}\n"
	podCapacities = kubectl + "get nodes -o jsonpath='{.items[*].status.capacity.pods}'"
)

// releasedProgram builds a release from the history of this repository, unless it is cached. It returns the program,
// and the directory with its source.
func releasedProgram(t testing.TB, release string) (program, source string) {
	t.Helper()
	cache, err := os.UserCacheDir()
	noError(t, err)
	source = filepath.Join(cache, "kubewright", "releases", release)
	program = filepath.Join(source, "bin", "kubewright")
	if _, err := os.Stat(program); err == nil {
		return program, source
	}

	unfinished := source + ".unfinished"
	noError(t, errors.Join(os.RemoveAll(source), os.RemoveAll(unfinished), os.MkdirAll(unfinished, 0o755)))
	must(t, "sh", "-c", `git -C ../.. archive "$0" | tar -x -C "$1"`, release, unfinished)
	// Early Makefiles lack the flag that lets all builds share compiled packages.
	must(t, "env", "GOFLAGS=-buildvcs=false "+noDWARF, "MAKEFLAGS=", "make", "-C", unfinished, "build")
	noError(t, os.Rename(unfinished, source))
	return program, source
}

// releasedOperators returns two operators with the same machines, files and bundle store. The first uses a release,
// which has built the only bundle in the store, and the second uses the program under test.
func releasedOperators(t *testing.T, release, machines string, buildFlags ...string) (old, current operator) {
	t.Helper()
	program, source := releasedProgram(t, release)
	for _, name := range []string{"GOCACHE", "GOMODCACHE"} { // Operators have a separate home directory.
		t.Setenv(name, strings.TrimSpace(must(t, "go", "env", name)))
	}

	cached := filepath.Join(source, "bin", "data")
	data := t.TempDir()
	t.Setenv("XDG_DATA_HOME", data)
	f := newFixture(t, "released")
	f.machines(t, "up", "--count", machines)
	current = newOperator(t, f, "")
	old = current.withKeyFile(t).withoutProxy() // these releases lose an idle ssh-agent
	old.program = program

	// Only the release writes to the cached store, and it reuses the components that it has built.
	old.withEnv("XDG_DATA_HOME="+cached).must(t,
		append([]string{"bundle", "build", "--distro", filepath.Join(source, "distro")}, buildFlags...)...)
	must(t, "cp", "-a", cached+"/.", data)
	return old, current
}

// TestReleased takes over the cluster, the bundle store, the saved plans and the journals of the oldest and of the
// newest release.
func TestReleased(t *testing.T) {
	t.Run(firstRelease, takeOverFirstRelease)
	t.Run(sixthRelease, takeOverSixthRelease)
}

// TestIntermediateReleases does the same for the other releases.
func TestIntermediateReleases(t *testing.T) {
	t.Run(secondRelease, takeOverSecondRelease)
	t.Run(thirdRelease, takeOverThirdRelease)
	t.Run(fourthRelease, takeOverFourthRelease)
	t.Run(fifthRelease, takeOverFifthRelease)
}

func takeOverFirstRelease(t *testing.T) {
	old, o := releasedOperators(t, firstRelease, "5")
	path := filepath.Join(o.dir, "cluster.yaml")
	o.write(t, path, dropHost(o.file(t, ""), "m5"))
	old.must(t, "plan", "-o", "old.plan")
	if r := o.run(t, "apply", "--yes", "old.plan"); r.code != 1 || !strings.Contains(r.stderr, replanAdvice) {
		t.Errorf("applying the release's saved plan exits with %d:\n%s%s", r.code, r.stdout, r.stderr)
	}
	old.must(t, "apply", "--yes")
	o.kube(t, "create configmap kept")
	o.takeOver(t, old, "m1", "m2", "m3", "m4")

	o.write(t, path, o.file(t, ""))
	o.must(t, "apply", "--yes")
	o.ready(t)
	o.kube(t, "get configmap kept")
	o.must(t, "reset", "--all", "--yes")
}

// takeOverSecondRelease also covers what the first release did not have: rotated keys and backups.
func takeOverSecondRelease(t *testing.T) {
	old, o := releasedOperators(t, secondRelease, "3")
	o.write(t, filepath.Join(o.dir, "cluster.yaml"), o.fileOf(t, "m1", "m2")+old.must(t, "backup", "key", "old.key"))
	old.must(t, "apply", "--yes")
	o.kube(t, "create secret generic kept --from-literal=is=old")
	old.must(t, "certificates", "rotate", "--all", "--distrust-old", "--apply", "--yes")
	old.checkRotated(t, 2)
	old.must(t, "backup", "now")
	name := old.listBackups(t)[0].Name
	old.must(t, "backup", "get", name, "--to", "old.backup")
	o.takeOver(t, old, "m1", "m2")
	o.checkRotated(t, 2)

	tested := o.run(t, "backup", "test", name)
	if tested.code != 0 || !strings.Contains(tested.stdout+tested.stderr, "unsigned") {
		t.Errorf("testing the release's backup: want success with a warning, got %+v", tested)
	}
	o.kube(t, "delete secret kept")
	o.must(t, "restore", "old.backup", "--identity", "old.key", "--yes", "--cluster", "e2e")
	if got := o.kube(t, "get secret kept -o jsonpath={.data.is}"); got != "b2xk" {
		t.Errorf("the restored Secret holds %q", got)
	}
	o.checkRotated(t, 2)

	o.must(t, "node", "add", "m3", o.address(t, "m3"), "--apply", "--yes")
	o.planEmpty(t)
	o.eventually(t, "all nodes to be ready", kubectl+"get nodes --no-headers | grep -cw Ready", "3")
	o.must(t, "reset", "--all", "--yes")
}

// takeOverThirdRelease covers charts, manifests and add-ons, whose ownership the release marked only with labels. They
// must be removable after the update, and also after the restore of a backup that the release took.
func takeOverThirdRelease(t *testing.T) {
	old, o := releasedOperators(t, thirdRelease, "1", "--with", "helm,local-storage")
	const configMap = "{apiVersion: v1, kind: ConfigMap, metadata: {name: %s}, data: {a: b}}\n"
	o.writeFile(t, "chart/Chart.yaml", "{apiVersion: v2, name: chart, version: 1.0.0}\n")
	o.writeFile(t, "chart/templates/a.yaml", fmt.Sprintf(configMap, "from-chart"))
	o.writeFile(t, "manifest.yaml", fmt.Sprintf(configMap, "from-manifest"))
	bare := o.oneNodeFile(t) + old.must(t, "backup", "key", "old.key")
	o.writeFile(t, "cluster.yaml", bare+`addons: {localStorage: {enabled: true}}
charts: [{name: db, chart: ./chart, namespace: default}]
manifests: [{name: web, path: manifest.yaml, namespace: default}]
`)
	old.must(t, "apply", "--yes")
	o.kube(t, "create namespace copy")
	for _, object := range []string{"-n default secret sh.helm.release.v1.db.v1", "-n kube-system configmap coredns"} {
		o.kube(t, "get -o yaml "+object+` | sed -E '/^  (namespace|uid|resourceVersion):/d' | `+kubectl+
			"-n copy create -f -")
	}
	old.must(t, "backup", "now")
	old.must(t, "backup", "get", old.listBackups(t)[0].Name, "--to", "old.backup")

	const listDeclared = "get configmaps,deployments -A -o name | grep -E 'from-|deployment.*local-path' | wc -l"
	checkObjects := func(when, declared string) {
		t.Helper()
		if got := o.kube(t, listDeclared); got != declared {
			t.Errorf("%s, %s objects of the chart, the manifest and the add-on exist, want %s", when, got, declared)
		}
		o.kube(t, "-n copy get secret/sh.helm.release.v1.db.v1 configmap/coredns")
	}
	o.takeOver(t, old, "m1")
	checkObjects("after the update", "3")
	if got := o.kube(t, "-n default get secrets -l owner=helm -o name"); got != "secret/sh.helm.release.v1.db.v1" {
		t.Errorf("the update changed the revisions of the Helm release to %s", got)
	}
	o.writeFile(t, "cluster.yaml", bare)
	o.must(t, "apply", "--yes")
	checkObjects("after their removal", "0")

	o.must(t, "restore", "old.backup", "--identity", "old.key", "--yes", "--cluster", "e2e")
	o.kube(t, "-n default get configmap from-chart from-manifest")
	o.must(t, "apply", "--yes")
	checkObjects("after their removal from the restored cluster", "0")
	o.planEmpty(t)
	o.must(t, "reset", "--all", "--yes")
}

// takeOverFourthRelease rolls back to a revision that the release stored, although it had no rollback command.
func takeOverFourthRelease(t *testing.T) {
	old, o := releasedOperators(t, fourthRelease, "2")
	first := o.fileOf(t, "m1", "m2")
	o.writeFile(t, "cluster.yaml", first)
	old.must(t, "apply", "--yes")
	o.writeFile(t, "cluster.yaml", first+morePods)
	old.must(t, "apply", "--yes")
	o.takeOver(t, old, "m1", "m2")
	o.eventually(t, "the release's setting", podCapacities, "120 120")

	o.must(t, "rollback", "--revision", "1", "--yes")
	o.eventually(t, "the first revision's setting", podCapacities, "110 110")
	o.writeFile(t, "cluster.yaml", first)
	o.planEmpty(t)
	o.must(t, "reset", "--all", "--yes")
}

// takeOverFifthRelease uses the release's history and its signed backup.
func takeOverFifthRelease(t *testing.T) {
	old, o := releasedOperators(t, fifthRelease, "2")
	first := o.fileOf(t, "m1", "m2") + old.must(t, "backup", "key", "old.key")
	o.writeFile(t, "cluster.yaml", first)
	old.must(t, "apply", "--yes")
	o.kube(t, "create configmap kept")
	old.must(t, "backup", "now")
	old.must(t, "backup", "get", old.listBackups(t)[0].Name, "--out", "old.backup")
	o.writeFile(t, "cluster.yaml", first+morePods)
	old.must(t, "apply", "--yes")
	o.takeOver(t, old, "m1", "m2")

	o.must(t, "rollback", "--revision", "1", "--yes")
	o.eventually(t, "the first revision's setting", podCapacities, "110 110")
	o.writeFile(t, "cluster.yaml", first)
	o.planEmpty(t)

	o.kube(t, "delete configmap kept")
	o.must(t, "restore", "old.backup", "--identity", "old.key", "--yes", "--cluster", "e2e")
	o.kube(t, "get configmap kept")
	o.must(t, "reset", "--all", "--yes")
}

// takeOver applies the unchanged cluster file to a cluster that a release built. Only what the plan names may restart,
// and no node may be drained.
func (o operator) takeOver(t *testing.T, old operator, hosts ...string) {
	t.Helper()
	o.must(t, "bundle", "verify")
	o.prints(t, "apply e2e done", "runs") // so far, only the release has completed an apply
	before := map[string]map[string]string{}
	for _, m := range hosts {
		before[m] = o.processes(t, m)
	}

	planned := o.plan(t)
	for _, s := range planned.Steps {
		if strings.HasPrefix(s.ID.Name, "drain ") && len(s.Changes) > 0 {
			t.Errorf("the update would run the step %q", s.ID.Name)
		}
	}

	old.must(t, "plan", "-o", "old.plan")
	if r := o.run(t, "apply", "--yes", "old.plan"); r.code != 0 && !strings.Contains(r.stderr, replanAdvice) {
		t.Errorf("the release's saved plan is neither applied nor refused with advice: %+v", r)
	}
	o.must(t, "apply", "--yes")

	for _, m := range hosts {
		after := o.processes(t, m)
		for name, id := range before[m] {
			if after[name] != id && !planned.names(m, name) {
				t.Errorf("%s restarted on %s, and the plan did not announce it", name, m)
			}
		}
	}
	o.nothing(t, "after the cluster was taken over")
	if all := o.listBackups(t); len(all) == 0 || !all[0].Portable() || len(all[0].CopyPlaces()) == 0 {
		t.Errorf("after the update, no backup would outlive the control plane: %+v", all)
	}
}

// processes returns the IDs of the services and Pods that run on a machine, by name. An ID changes on a restart. A
// container that exits by itself, for example after losing its lease while its API server restarts, keeps its Pod and
// thus its ID.
func (o operator) processes(t *testing.T, machine string) map[string]string {
	t.Helper()
	all := map[string]string{}
	said := o.running(t, machine) + "\n" + o.on(t, machine, `for p in $(crictl pods -q --no-trunc --state ready); do
		crictl inspectp --output go-template --template "{{.status.metadata.name}} {{.status.id}}" $p; done`)
	for line := range strings.Lines(said) {
		if f := strings.Fields(line); len(f) == 2 {
			all[strings.TrimPrefix(f[0], "Id=")] = f[1]
		}
	}
	return all
}

// names reports whether a plan changes the source of a process: its unit, its static Pod manifest, or the API object
// that owns its Pod.
func (p planned) names(host, process string) bool {
	names := []string{process, strings.TrimSuffix(process, "-"+host)} // "containerd.service", "etcd-m1"
	for pod := process; strings.Contains(pod, "-"); {
		pod = pod[:strings.LastIndex(pod, "-")]
		names = append(names, pod) // "kube-proxy-x7g2k"
	}

	return slices.ContainsFunc(p.changes(), func(change string) bool {
		of, what, _ := strings.Cut(change, " ")
		if strings.HasPrefix(what, "objects ") || strings.HasPrefix(what, "object-record ") {
			return false // A component's ownership record restarts nothing.
		}
		return slices.ContainsFunc(names, func(name string) bool {
			return (of == host && (strings.HasSuffix(what, " "+name) || strings.HasSuffix(what, "/"+name+".yaml"))) ||
				(strings.HasPrefix(what, "object ") && strings.HasSuffix(what, "/"+name))
		})
	})
}
