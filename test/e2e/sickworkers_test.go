package e2e

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kubewright/kubewright/internal/engine/event"
	"github.com/kubewright/kubewright/test/e2e/testlog"
)

// The special workers of TestSickWorkers. m1 is the control plane, and m2 to m11 are healthy workers.
const (
	offWorker      = "m12"
	notReadyWorker = "m13"
	joiningWorker  = "m14"
	databaseWorker = "m3"
)

// sickFleet is the cluster of TestSickWorkers, with the parts of its cluster file that the test edits.
type sickFleet struct {
	operator
	hosts               string
	maxPods, maxSkipped int
	healthy             []string
}

// TestSickWorkers maintains a cluster in use through a bastion, while one of its twelve workers is off and another is
// NotReady. Each part runs even if an earlier one has failed.
func TestSickWorkers(t *testing.T) {
	_, o := newHosts(t, "sick", 14)
	o.useBastion(t)
	names := o.names(t)
	f := &sickFleet{operator: o, hosts: o.fileOf(t, "m1", ""), maxPods: 110}
	for n := 2; n <= 13; n++ {
		if f.addWorker(t, fmt.Sprint("m", n)); n%4 == 1 { // a small computer cannot start all workers at once
			f.must(t, "apply", "--yes")
		}
	}
	f.healthy = slices.DeleteFunc(names,
		func(m string) bool { return m == offWorker || m == notReadyWorker || m == joiningWorker })

	f.testserver(t, offWorker, notReadyWorker)
	f.machines(t, "stop", offWorker)
	f.machines(t, "cut", notReadyWorker, "m1") // the bastion still reaches it, and no restart helps
	f.testserver(t, f.healthy[1:]...)
	for _, m := range []string{offWorker, notReadyWorker} {
		f.eventually(t, m+" to be NotReady", kubectl+"get node "+m, "NotReady")
		f.eventually(t, m+" to be tainted", kubectl+"get node "+m+" -o jsonpath={.spec.taints}", "NoSchedule")
	}
	f.openShop(t, shopDeployment("slow", testImage, 2, 10)+shopDeployment("busy", testImage, 2, 3)+
		shopOthers(databaseWorker), "deployment/slow", "deployment/busy", "statefulset/database")

	t.Run("refusals", f.refusals)
	f.maxSkipped = 2
	t.Run("kubelet change", f.changeKubelets)
	t.Run("saved plan", f.savedPlan)
	t.Run("exclude and repair", f.excludeAndRepair)
	t.Run("join", f.join)
	t.Run("reboot", f.rebootAll)
	t.Run("return", f.catchUp)
}

func (f *sickFleet) addWorker(t *testing.T, name string) {
	f.hosts += fmt.Sprintf("- {name: %s, address: %s, roles: [worker]}\n", name, f.address(t, name))
	f.save(t)
}

func (f *sickFleet) save(t *testing.T) {
	f.writeFile(t, "cluster.yaml", f.hosts+withoutAddons+
		fmt.Sprintf("kubelet: {maxPods: %d}\nrollout: {maxUnavailable: 5, maxSkipped: %d}\n", f.maxPods, f.maxSkipped))
}

// expect runs a command, checks its exit code, and logs and returns all its output.
func (f *sickFleet) expect(t *testing.T, code int, args ...string) string {
	t.Helper()
	r := f.run(t, args...)
	testlog.Print(t, r.stdout+r.stderr)
	if r.code != code {
		t.Errorf("kubewright %s exits with %d, want %d", strings.Join(args, " "), r.code, code)
	}
	return r.stdout + r.stderr
}

// skips runs a command that must succeed and name the sick workers, one by one or as a range.
func (f *sickFleet) skips(t *testing.T, args ...string) {
	t.Helper()
	mentions(t, strings.ReplaceAll(strings.ToLower(f.expect(t, 0, args...)), "m[12-13]", "m12 m13"),
		"skipped", offWorker, notReadyWorker)
}

// listsSickWorkers reports whether a JSON object lists exactly the sick workers as skipped, each with a reason.
func listsSickWorkers(object []byte) bool {
	var v struct {
		Skipped []struct{ Host, Reason string }
	}
	if json.Unmarshal(object, &v) != nil {
		return false
	}
	reasons := map[string]string{}
	for _, s := range v.Skipped {
		reasons[s.Host] = s.Reason
	}
	return len(reasons) == 2 && reasons[offWorker] != "" && reasons[notReadyWorker] != ""
}

func (f *sickFleet) refusals(t *testing.T) {
	mentions(t, f.expect(t, 1, "plan", "-o", "refused.plan"), "--exclude", "rollout.maxSkipped")
	mentions(t, f.expect(t, 1, "node", "reboot", "--all", "--yes"), "--exclude", "rollout.maxSkipped")
	got := f.must(t, "plan", "--exclude", offWorker+","+notReadyWorker, "--output", "json")
	if !listsSickWorkers([]byte(got)) {
		t.Errorf("the plan does not list the excluded workers:\n%s", got)
	}
}

// follow is like skips with JSON output. It passes each event to a function, and returns the notes and warnings.
func (f *sickFleet) follow(t *testing.T, handle func(event.Event), args ...string) (messages string) {
	t.Helper()
	s := f.start(t, append(args, "--yes", "--output", "json")...)
	start := time.Now()
	listed := false
	defer func() { _ = s.cmd.Process.Kill() }() // if handle ends the part, the next one needs the locks

	for object := (json.RawMessage{}); s.events.Decode(&object) == nil; {
		listed = listed || listsSickWorkers(object)
		var v event.Event
		if err := json.Unmarshal(object, &v); err != nil {
			t.Errorf("decoding the event %s: %v", object, err)
		}
		switch timeline(t, v); v.Kind {
		case event.Note, event.Warning, event.StepRetried, event.LockWaiting:
			testlog.Printf(t, "%s %s %s %s", v.Time.Local().Format(clock), v.Kind, v.Host, v.Message)
			messages += v.Host + ": " + v.Message + "\n"
		}
		handle(v)
	}

	code := s.end()
	testlog.Printf(t, "%5.1fs  %s: exit code %d\n%s", time.Since(start).Seconds(), args, code, &s.stderr)
	if code != 0 || !listed {
		t.Errorf("%s exits with %d; it lists the skipped workers: %t", args, code, listed)
	}
	return messages
}

// changeKubelets drops the bastion's packets for two minutes, in the first wave after the canary.
func (f *sickFleet) changeKubelets(t *testing.T) {
	f.maxPods = 120
	f.save(t)
	changed := map[string]bool{}
	var healed chan error
	messages := f.follow(t, func(v event.Event) {
		if v.Kind == event.ResourceDone && v.Step == "kubelet" && slices.Contains(f.healthy[1:], v.Host) {
			changed[v.Host] = true
		}
		if len(changed) == 3 && healed == nil {
			f.machines(t, "cut", f.bastion)
			healed = make(chan error)
			time.AfterFunc(2*time.Minute, func() { healed <- f.Heal(t.Context(), f.bastion) })
		}
	}, "apply")
	if healed != nil {
		noError(t, <-healed)
	}
	if t.Failed() {
		f.expect(t, 0, "apply", "--yes") // an unfinished rollout would fail the later parts too
	}

	mentions(t, messages, "paused for up to 10 minutes", "resuming")
	for _, m := range f.healthy {
		if strings.Contains(messages, m+" cannot be fully tested") {
			t.Errorf("%s was not fully tested", m)
		}
	}
	f.checkMaxPods(t, f.healthy...)
	f.expect(t, 1, "status")
}

func (f *sickFleet) checkMaxPods(t *testing.T, nodes ...string) {
	t.Helper()
	f.kube(t, fmt.Sprintf("wait --timeout=30s --for=jsonpath={.status.capacity.pods}=%d node %s", f.maxPods,
		strings.Join(nodes, " ")))
}

func (f *sickFleet) savedPlan(t *testing.T) {
	f.hosts = strings.Replace(f.hosts, "{name: m2,", "{name: m2, labels: {rack: a},", 1)
	f.save(t)
	f.skips(t, "plan", "-o", "label.plan")
	f.skips(t, "apply", "label.plan")
	mentions(t, f.kube(t, "get nodes -l rack=a -o name"), "node/m2")
}

// excludeAndRepair leaves out a healthy worker. A stopped kubelet takes the NotReady worker's place in maxSkipped.
func (f *sickFleet) excludeAndRepair(t *testing.T) {
	const excluded, stopped = "m7", "m9"
	f.on(t, stopped, "systemctl stop kubelet")
	defer func() {
		f.on(t, stopped, "systemctl start kubelet")
		f.kube(t, "wait --timeout=1m --for=condition=Ready node "+stopped)
	}()
	f.reportSilent(t, stopped)
	mentions(t, f.expect(t, 0, "apply", "--yes", "--exclude", excluded+","+notReadyWorker),
		"This run skipped m7, m13 (excluded); m12 (unreachable).")
	f.on(t, stopped, "systemctl is-active kubelet")
}

func (f *sickFleet) join(t *testing.T) {
	f.addWorker(t, joiningWorker)
	if f.expect(t, 0, "apply", "--yes", "--limit", joiningWorker); t.Failed() {
		f.expect(t, 0, "apply", "--yes") // the later parts need the node
	}
	f.testserver(t, joiningWorker)
	f.healthy = append(f.healthy, joiningWorker)
	f.kube(t, "wait --timeout=30s --for=condition=Ready node "+joiningWorker)
}

// watchBoots returns a function that checks whether the machines have rebooted since.
func (f *sickFleet) watchBoots(t *testing.T, machines ...string) (check func(rebooted bool)) {
	const boot = "cat /proc/sys/kernel/random/boot_id; cut -d' ' -f22 /proc/1/stat"
	before := map[string]string{}
	for _, m := range machines {
		before[m] = f.on(t, m, boot)
	}

	return func(want bool) {
		t.Helper()
		for _, m := range machines {
			if got := f.on(t, m, boot) != before[m]; got != want {
				t.Errorf("%s rebooted: %t, want %t", m, got, want)
			}
		}
	}
}

// rebootAll blocks the database's eviction until its node has been postponed.
func (f *sickFleet) rebootAll(t *testing.T) {
	const inShop, postponed = "-n " + shopNamespace + " ", "its drain follows the others"
	f.kube(t, inShop+"create pdb database --selector=app=database --min-available=1")
	healthyRebooted := f.watchBoots(t, f.healthy...)
	sickRebooted := f.watchBoots(t, notReadyWorker)
	shop := f.watchShop(t, f.bastion, f.address(t, "m1")+":6443", "slow", "busy")
	shop.every(30*time.Second, shop.edit)

	lastDrained := "" // of the nodes that had to go first: one whose Pods were still starting may be postponed too
	wasPostponed := map[string]bool{}
	messages := f.follow(t, func(v event.Event) {
		if strings.Contains(v.Message, postponed) {
			wasPostponed[v.Host] = true
		}
		node, drains := strings.CutPrefix(v.Step, "drain ")
		drains = drains && v.Kind == event.StepStarted
		if drains && (node == databaseWorker || !wasPostponed[node]) {
			lastDrained = node
		}
		// A drain that was not postponed must not wait for its timeout.
		if (v.Host == databaseWorker && strings.Contains(v.Message, postponed)) || (drains && node == databaseWorker) {
			f.kube(t, inShop+"delete pdb database --ignore-not-found")
		}
	}, "node", "reboot", "--all", "--timeout", "5m")

	if t.Failed() {
		f.run(t, "node", "reboot", "--cancel", "--yes") // an unfinished reboot would fail the last part too
	}
	mentions(t, messages, databaseWorker+": "+postponed)
	if lastDrained != databaseWorker {
		t.Errorf("%q was drained last, want %s", lastDrained, databaseWorker)
	}
	shop.requireReady(t, 1)
	healthyRebooted(true)
	sickRebooted(false)
}

func (f *sickFleet) catchUp(t *testing.T) {
	f.machines(t, "heal", notReadyWorker)
	f.machines(t, "start", offWorker)
	f.kube(t, "wait --timeout=3m --for=condition=Ready node "+offWorker+" "+notReadyWorker)
	sickRebooted := f.watchBoots(t, offWorker, notReadyWorker)
	othersRebooted := f.watchBoots(t, f.healthy...)
	f.expect(t, 0, "apply", "--yes")
	sickRebooted(false)
	f.checkMaxPods(t, offWorker, notReadyWorker)
	f.expect(t, 0, "node", "reboot", offWorker, notReadyWorker, "--yes", "--timeout", "5m")
	sickRebooted(true)
	othersRebooted(false)
	f.checkRebootEnded(t)
}
