package operation

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component/all/alltest"
	"github.com/kubewright/kubewright/internal/component/assess"
	"github.com/kubewright/kubewright/internal/component/shared/transition"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/reboot"
	"github.com/kubewright/kubewright/internal/resource/kube/drain"
)

// bootTime is how long a simulated host is down during a reboot.
const bootTime = 40 * time.Second

// rebootState is the part of a simulated machine that reboots change.
type rebootState struct {
	reboots, commands int
	backAt            time.Time
	// rebootCordon reports whether a reboot has the node cordoned. rebootedFor is the last request that did.
	rebootCordon bool
	rebootedFor  string
}

func (s rebootState) booting() bool { return time.Now().Before(s.backAt) }

type rebootCommand struct {
	scope facts.RebootScope
	// hosts lists the hosts that are named, or that need a reboot.
	hosts []string
	run   string
	// cordoned names a node that the user has cordoned.
	cordoned string
}

// runOnce runs the command as Reboot.Run does. It reports whether only the closing of the record failed.
func (c rebootCommand) runOnce(w *clusterModel) (unclosed bool, err error) {
	r := Reboot{ID: time.Now().Format(time.RFC3339), Scope: c.scope, Command: c.run, Timeout: 3 * bootTime}
	if c.scope == facts.RebootNamed {
		r.Hosts = c.hosts
	}
	if err := w.lockAndRun(r); err != nil {
		return false, err
	}

	w.gather()
	request := assess.PendingReboot(w.input.Cluster, w.gathered)
	for _, f := range w.newProver().Settle(w.t.Context()) {
		if request.Includes(f.Step.Host) && !w.skipped.Has(f.Step.Host) {
			return false, f.Err
		}
	}

	err = w.run(closeReboot{})
	return err != nil, err
}

func (c rebootCommand) try(w *clusterModel) {
	for name, m := range w.machines {
		m.facts.Reboot.Needed = slices.Contains(c.hosts, name)
		m.cordoned = name == c.cordoned
	}

	// A host that is down from the start is skipped by --needed, with a warning.
	skipped := c.scope == facts.RebootNeeded && slices.ContainsFunc(c.hosts, w.lost)
	unclosed, err := c.runOnce(w)
	faultless := len(w.faults) == 0
	w.heal()
	time.Sleep(bootTime)
	c.checkReported(w)

	switch {
	case unclosed:
		err = w.lockAndRun(CancelReboot{})
	case err != nil:
		_, err = c.runOnce(w)
	}
	if err == nil && skipped {
		_, err = c.runOnce(w)
	}

	c.checkFinished(w, err, 1)
	if faultless && c.scope == facts.RebootAll {
		_, err = c.runOnce(w)
		c.checkFinished(w, err, 2)
	}
}

// checkReported enforces that plan and status mention every cordon that a reboot left behind.
func (rebootCommand) checkReported(w *clusterModel) {
	w.gather()
	for name, m := range w.machines {
		if m.rebootCordon && len(assess.UnfinishedReboot(w.input.Cluster, w.gathered)) == 0 {
			w.violation("%s is cordoned, but no unfinished reboot is reported", name)
		}
	}
}

func (c rebootCommand) checkFinished(w *clusterModel, err error, times int) {
	if err != nil {
		w.violation("the reboot does not converge: %v", err)
	}

	for name, m := range w.machines {
		reboots := 0
		commands := 0
		if c.scope == facts.RebootAll || slices.Contains(c.hosts, name) {
			reboots = times
		}
		if c.run != "" {
			commands = reboots
		}
		if m.reboots != reboots || m.commands != commands || m.rebootCordon || m.cordoned != (name == c.cordoned) {
			w.violation("%s ends with %+v", name, m.rebootState)
		}
	}

	if w.gather(); assess.PendingReboot(w.input.Cluster, w.gathered) != nil {
		w.violation("the request ends unfinished")
	}
}

func (w *clusterModel) observeReboot(m *machine, r resource.Resource) resource.Observed {
	switch r := r.(type) {
	case reboot.Request:
		if stored := m.facts.Reboot.Request; stored != nil && stored.Closed {
			return present("state", stored.ID+" (closed)")
		} else if stored != nil {
			return present("state", stored.ID)
		}
	case reboot.Command:
		return present("succeeded", resource.YesNo(m.facts.Reboot.Command.Request == r.Request))
	case reboot.Reboot:
		return present("pending", resource.YesNo(m.facts.BootID == r.BootID))
	case drain.BackInService:
		node := w.machines[r.Node]
		o := present("rebooting", resource.YesNo(node.rebootCordon), "request", node.rebootedFor)
		o, _ = w.observeNode(r.API, o, true)
		return o
	}
	return present()
}

func (a *action) applyToReboot(r resource.Resource) {
	m := a.m
	switch r := r.(type) {
	case reboot.Request:
		m.facts.Reboot.Request = &r.Record
	case reboot.Command:
		a.checkReadyToReboot()
		m.commands++
		m.facts.Reboot.Command = facts.RebootCommand{Request: r.Request, BootID: m.facts.BootID}
	case reboot.Reboot:
		a.checkReadyToReboot()
		if op := a.round.op.(Reboot); op.Command != "" && m.commands <= m.reboots {
			a.violation("%s runs before the command has succeeded", a.step)
		}
		a.stop(m.services()...)
		m.reboots++
		m.backAt = time.Now().Add(bootTime)
		m.facts.BootID = fmt.Sprint(a.step.Host, " boot ", m.reboots)
		m.facts.Reboot.Needed = false
	case drain.BackInService:
		a.checkPrerequisites(a.step, "uncordons the node")
		node := a.machines[r.Node]
		node.rebootCordon = false
		node.drained = false
		node.rebootedFor = r.Request
		a.pods.unqueue(r.Node)
	}
}

// checkReadyToReboot enforces that a host is disrupted only after the request is on record and its node is drained.
func (a *action) checkReadyToReboot() {
	c := a.input.Cluster
	host := a.step.Host
	a.checkPrerequisites(a.step, "disrupts the host")
	a.checkRebootLimit(host)
	if a.m.registered && !a.m.cordoned && !a.m.rebootCordon {
		a.violation("%s runs, but the node is not cordoned", a.step)
	}

	k := a.gathered[host].Kubernetes
	drainable := transition.PodsCanMove(c, *c.Host(host)) && k.Kubelet && !k.RuntimeDown
	announced := slices.ContainsFunc(a.round.Findings, func(f plan.Finding) bool {
		return f.Host == host && strings.Contains(f.Message, "not drained")
	})
	if a.m.registered && !a.m.drained && (drainable || !announced) {
		a.violation("%s runs, but the node is not drained", a.step)
	}

	recorded := 0
	for _, h := range c.CoreHosts() {
		if r := a.machines[h.Name].facts.Reboot.Request; r != nil && !r.Closed {
			recorded++
		}
	}

	if 2*recorded <= len(c.CoreHosts()) {
		a.violation("%s runs, but only %d hosts have the request on record", a.step, recorded)
	}
}

// atOnce returns how many hosts may be out of service, including the given one.
func (w *clusterModel) atOnce(host string) int {
	if c := w.input.Cluster; cluster.RoleGroupOf(*c.Host(host)) == cluster.Workers {
		return max(1, len(c.With(v1alpha1.Worker))/10)
	}
	return 1
}

// checkRebootLimit enforces that a host is disrupted only while few others are, which also holds after a failure.
func (a *action) checkRebootLimit(host string) {
	if a.machines[host].cordoned {
		return // the user has disrupted the node
	}
	var others []string
	for name, other := range a.machines {
		if name != host && (other.booting() || other.rebootCordon) && !a.skipped.Has(name) {
			others = append(others, name)
		}
	}
	if len(others) >= a.atOnce(host) {
		a.violation("%s runs while %v are out of service", a.step, others)
	}
}

// An unfinished reboot blocks other requests, is named by apply, and can be canceled.
func TestUnfinishedReboot(t *testing.T) {
	s := newScenario(t, alltest.Topologies(t)["running, nothing changes"])
	synctest.Test(t, func(t *testing.T) {
		w := newModel(t, s, trial{faults: []injection{{kind: stepFails, host: "w1", subject: commandStep}}})
		if _, err := (rebootCommand{scope: facts.RebootAll, run: "update"}).runOnce(w); err == nil ||
			!w.machines["w1"].rebootCordon || w.machines["w1"].reboots+w.machines["w2"].reboots > 0 {
			t.Fatalf("a failed command does not stop the reboot: %v\n%s", err, w.history())
		}

		const advice = `"kubewright node reboot --all --run COMMAND"`
		if !slices.ContainsFunc(w.plan().Problems, func(f plan.Finding) bool {
			return strings.Contains(f.Message, "still to do: w1, w2") && strings.Contains(f.Remedy, advice)
		}) {
			t.Errorf("the plan does not name the reboot: %v", w.plan().Problems)
		}

		for _, other := range []rebootCommand{{scope: facts.RebootAll},
			{scope: facts.RebootNamed, hosts: []string{"w2"}, run: "update"}} {
			if _, err := other.runOnce(w); err == nil || !strings.Contains(err.Error(), advice) {
				t.Errorf("the other reboot %+v returned %v; want an error with %q", other, err, advice)
			}
		}

		err := w.lockAndRun(CancelReboot{})
		if w.gather(); err != nil || w.machines["w1"].rebootCordon ||
			assess.PendingReboot(w.input.Cluster, w.gathered) != nil {
			t.Errorf("the reboot is not canceled: %v\n%s", err, w.history())
		}
	})
}

func TestRebootRefusesIndispensableHosts(t *testing.T) {
	s := newScenario(t, alltest.Topologies(t)["running, nothing changes"])
	synctest.Test(t, func(t *testing.T) {
		w := newModel(t, s, trial{})
		err := w.lockAndRun(Reboot{ID: "1", Scope: facts.RebootAll,
			Indispensable: map[string]string{"w2": "is the SSH jump host of w1"}})
		if err == nil || !strings.Contains(err.Error(), "w2 is the SSH jump host of w1") || w.started > 0 {
			t.Errorf("got %v after %d steps", err, w.started)
		}
	})
}
