package e2e

import (
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/host/owned"
	"github.com/kubewright/kubewright/internal/inspect/status"
	"github.com/kubewright/kubewright/internal/resource/host/files"
	"github.com/kubewright/kubewright/test/e2e/testlog"
)

// TestRandomDamage deletes or corrupts one thing from a worker's records at a time, or freezes one of its processes,
// for as long as -chaos specifies. A workload that shares no code with Kubewright tells whether the node still works.
// If not, "status --probe" must name the host. In any case, one apply must repair it.
func TestRandomDamage(t *testing.T) {
	random := seeded(t)
	_, o := newHosts(t, "damage", 2)
	o.write(t, filepath.Join(o.dir, "cluster.yaml"), o.fileOf(t, "m1", "m2"))
	o.must(t, "apply", "--yes")
	o.testserver(t, "m1", "m2")
	o.kube(t, "run server --image="+testImage+` --overrides='{"spec":{"nodeName":"m1"}}' -- serve 8080`)
	o.kube(t, "wait --for=condition=Ready pod/server --timeout=1m")
	if !o.servesNewService(t, "before", time.Minute) {
		t.Fatal("the workload fails on the intact node")
	}

	turns, outages := 0, 0
	start := time.Now()
	for _, d := range shuffledByKind(random, o.damagesOf(t, "m2")) {
		if time.Since(start) > *chaos {
			break
		}
		turns++
		if !t.Run(d.name, func(t *testing.T) {
			if !o.survives(t, d, turns) {
				outages++
			}
		}) {
			o.must(t, "apply", "--yes") // go on if a second apply repairs it
		}
	}
	testlog.Printf(t, "%d kinds of damage, of which %d kept new Pods from working", turns, outages)
}

// hostDamage is a script that breaks one thing.
type hostDamage struct{ kind, name, script string }

// damagesOf returns the ways to break what a host's records list, and its processes. It leaves the kernel alone, which
// local machines share with this computer.
func (o operator) damagesOf(t *testing.T, host string) (all []hostDamage) {
	var entries []owned.Entry
	noError(t, json.Unmarshal([]byte(o.on(t, host, "cat "+owned.ListFile)), &entries))
	add := func(kind, name, script string) { all = append(all, hostDamage{kind, kind + " " + name, script}) }
	addFile := func(kind, file string) {
		add("delete "+kind, file, "rm "+file)
		// The copy keeps the size and the time of the file, and can replace a program that runs.
		add("corrupt "+kind, file, fmt.Sprintf(`f=$(realpath %s) && cp -p $f $f.new && `+
			`printf '\0\0\0\0{{{{' | dd of=$f.new conv=notrunc && touch -r $f $f.new && mv $f.new $f`, file))
	}

	for _, e := range entries {
		switch kind, name := e.ID.Kind, e.ID.Name; {
		case kind == "unit" && o.try(t, host, "systemctl is-active "+name).ExitCode == 0:
			add("stop", name, "systemctl stop "+name)
		case kind == "program":
			var p files.Program
			noError(t, json.Unmarshal(e.Resource.Spec, &p))
			addFile("program", p.Path)
			for _, command := range p.Commands {
				file := filepath.Join(filepath.Dir(p.Path), command)
				add("delete command", file, "rm "+file)
			}
		case kind == "link":
			add("delete link", name, "rm "+name)
			add("redirect link", name, "ln -sfn /nowhere "+name)
		case kind == "host-image":
			programs := o.on(t, host, "find "+name+"/ -type f -perm -u+x -size +20k | sort | head -n 3")
			for program := range strings.FieldsSeq(programs) {
				addFile("image file", program)
			}
		case filepath.IsAbs(name) && kind != "block" && o.try(t, host, "test -s "+name+" -a -f "+name).ExitCode == 0:
			addFile(kind, name)
		}
	}

	for image := range strings.FieldsSeq(o.on(t, host, "ctr -n k8s.io images ls -q | grep -v 'sha256:\\|testserver'")) {
		add("delete image", image, removeImage(image))
	}
	for _, process := range []string{"kubelet", "containerd", "kube-proxy", "flanneld", "kube-router", "haproxy",
		"coredns"} {
		if o.try(t, host, "pgrep -x "+process).ExitCode == 0 {
			add("freeze", process, "pkill -STOP -x "+process)
		}
	}
	return all
}

// shuffledByKind returns the damages in a random order in which the kinds take turns, so that a short run covers all.
func shuffledByKind(random *rand.Rand, all []hostDamage) (ordered []hostDamage) {
	random.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	byKind := map[string][]hostDamage{}
	for _, d := range all {
		byKind[d.kind] = append(byKind[d.kind], d)
	}

	kinds := slices.Sorted(maps.Keys(byKind))
	random.Shuffle(len(kinds), func(i, j int) { kinds[i], kinds[j] = kinds[j], kinds[i] })
	for round := 0; len(ordered) < len(all); round++ {
		for _, kind := range kinds {
			if round < len(byKind[kind]) {
				ordered = append(ordered, byKind[kind][round])
			}
		}
	}
	return ordered
}

// survives causes damage on m2, checks what status and apply do about it, and reports whether new Pods worked anyway.
func (o operator) survives(t *testing.T, d hostDamage, turn int) bool {
	const patience = 20 * time.Second
	o.on(t, "m2", d.script)
	works := o.servesNewService(t, fmt.Sprint("broken-", turn), patience)

	s, printed := o.statusNow(t)
	testlog.Printf(t, "history: %s: new Pods work: %t; status: %s", d.name, works, printed)
	if !slices.ContainsFunc(s.Findings, namesHost("m2")) {
		t.Errorf("status does not name m2: %s", printed)
	}

	if !works {
		r := o.run(t, "status", "--probe", "--output", "json")
		var probed status.Status
		noError(t, json.Unmarshal([]byte(r.stdout), &probed))
		blamesHost := func(f plan.Finding) bool { return f.Severity == plan.Error && namesHost("m2")(f) }
		if r.code != 1 || !slices.ContainsFunc(probed.Findings, blamesHost) {
			t.Errorf("status --probe exits with %d, and must name m2: %v", r.code, probed.Findings)
		}
	}

	o.must(t, "apply", "--yes")
	o.nothing(t, "after one apply")
	if !o.servesNewService(t, fmt.Sprint("repaired-", turn), 3*patience) {
		t.Error("new Pods do not work after one apply")
	}
	o.statusUntil(t, "nothing about m2", func(s status.Status) bool {
		return s.Healthy && !slices.ContainsFunc(s.Findings, namesHost("m2"))
	})
	return works
}

func namesHost(host string) func(plan.Finding) bool {
	return func(f plan.Finding) bool { return f.Host == host || strings.Contains(f.Message, host) }
}

// servesNewService reports whether a new Pod on m2 starts, and reaches a new Service for the server on m1 in time.
func (o operator) servesNewService(t *testing.T, name string, limit time.Duration) bool {
	t.Helper()
	address := o.kube(t, "expose pod server --name="+name+" --port=8080 -o jsonpath={.spec.clusterIP}")
	defer o.kube(t, "delete service/"+name+" pod/"+name+" --force --grace-period=0")
	o.kube(t, "run "+name+" --image="+testImage+` --restart=OnFailure --overrides='{"spec":{"nodeName":"m2"}}' -- `+
		"connect "+address+":8080 3s")
	wait := fmt.Sprintf("wait --for=jsonpath={.status.phase}=Succeeded pod/%s --timeout=%s", name, limit)
	return o.try(t, "m1", kubectl+wait).ExitCode == 0
}
