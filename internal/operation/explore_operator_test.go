package operation

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component/all/alltest"
	"github.com/kubewright/kubewright/internal/component/assess"
	"github.com/kubewright/kubewright/internal/engine/clustertest"
	"github.com/kubewright/kubewright/internal/resource/host/files"
)

// A fleetShape describes a running cluster. The last control plane and the workers w1 and w2 form the pool "mixed". All
// other workers are in the pool "rest".
type fleetShape struct {
	planes, workers int
	// hooks is the scope that has beforeDrain and afterReady, if any.
	hooks scope
}

// A scope is the name of a pool, or wholeCluster.
type scope string

const (
	wholeCluster scope = "cluster"
	mixedPool    scope = "mixed"
	restPool     scope = "rest"
)

// file returns the cluster file, from the list of hosts on, with a setting for one scope.
func (f fleetShape) file(s setting, in scope) string {
	var text strings.Builder
	for i := 1; i <= f.planes; i++ {
		more := "]"
		if i == f.planes {
			more = ", worker], pool: mixed"
		}
		fmt.Fprintf(&text, "- {name: cp%d, address: 10.0.0.%d, roles: [control-plane%s}\n", i, 10+i, more)
	}

	for i := 1; i <= f.workers; i++ {
		pool := restPool
		if i <= 2 {
			pool = mixedPool
		}
		fmt.Fprintf(&text, "- {name: w%d, address: 10.0.0.%d, roles: [worker], pool: %s}\n", i, 20+i, pool)
	}

	sections := map[scope][]string{in: {string(s)}}
	sections[f.hooks] = append(sections[f.hooks], "rollout: {beforeDrain: [x], afterReady: [x]}")
	text.WriteString("pools:\n")
	for _, pool := range []scope{mixedPool, restPool} {
		fmt.Fprintf(&text, "- name: %s\n  %s\n", pool, strings.Join(sections[pool], "\n  "))
	}
	return text.String() + strings.Join(sections[wholeCluster], "\n") + "\n"
}

func (f fleetShape) scenario(t *testing.T) *scenario {
	steady := alltest.Topologies(t)["running, nothing changes"].Is
	r := alltest.Recorded{File: f.file("", ""), Is: map[string]facts.Kubernetes{}}
	members := map[string]string{}
	for i := 1; i <= f.planes; i++ {
		r.Is[fmt.Sprint("cp", i)] = steady["cp1"]
		members[fmt.Sprint("cp", i)] = fmt.Sprint("10.0.0.", 10+i)
	}
	for i := 1; i <= f.workers; i++ {
		r.Is[fmt.Sprint("w", i)] = steady["w1"]
	}
	alltest.WithEtcdMembers(r.Is, members)
	return newScenario(t, r)
}

// An operator edits the cluster file and runs commands. The rules of TestCommandSequences are checked after each.
type operator struct {
	*clusterModel
	shape fleetShape
	// setting is the latest addition to the original file, and file the result.
	setting setting
	file    string
	// canaries is the number of hosts that a bad setting may reach.
	canaries int
	// accepted holds the hosts whose regression the operator has accepted.
	accepted []string
	// oldRecords is true once ageRecords has had an effect.
	oldRecords bool
	// rollsBack is true if goBack uses rollback instead of apply.
	rollsBack bool
}

// operate runs commands on a healthy cluster, and then requires that the original file repairs it.
func (f fleetShape) operate(t *testing.T, s *scenario, commands func(*operator)) *trace {
	original := s.input.Cluster
	events := &trace{}
	defer func() { s.input.Cluster = original }()
	synctest.Test(t, func(t *testing.T) {
		o := &operator{clusterModel: newModel(t, s, trial{}), shape: f}
		o.healed = true
		o.trace = events
		o.edit("", "")
		commands(o)
		o.goBack()
	})
	return events
}

// announce records an action of the operator.
func (o *operator) announce(format string, args ...any) {
	action := fmt.Sprintf(format, args...)
	o.note("OPERATOR: %s", action)
	o.trace.addHeading("> " + action)
}

func (o *operator) edit(s setting, in scope) {
	o.announce("the file has %q for %q", s, in)
	// If the file also undoes a setting, another control plane can be the canary of the same step, and pass.
	o.canaries = 1
	if o.setting != "" && in == mixedPool {
		o.canaries = 2
	}

	o.setting = s
	o.file = o.shape.file(s, in)
	o.input.Cluster = clustertest.LoadCluster(o.t,
		"apiVersion: kubewright.dev/v1alpha1\nkind: Cluster\nname: test\nhosts:\n"+o.file)
	for i, h := range o.input.Cluster.Hosts {
		o.input.Cluster.Hosts[i].InternalAddresses = []string{h.Address}
	}
}

// inject adds a fault to the next command. Its time counts from the command's first step.
func (o *operator) inject(f injection) {
	o.announce("%s", f)
	f.at += time.Since(o.start) + time.Minute
	o.faults = append(o.faults, f)
}

func (o *operator) do(name string, command func() error) error {
	o.announce("%s", name)
	start := time.Now()
	err := command()
	o.trace.addResult(err)
	if time.Since(start) > 2*time.Hour {
		o.violation("the command took %s", time.Since(start))
	}
	o.faults = nil
	o.allow = condition.Allowed{}
	time.Sleep(bootTime)

	for name, m := range o.machines {
		m.gone = o.has(name, locksOut)
	}
	o.checkHarm()
	return err
}

func (o *operator) apply(limit ...string) error {
	a := o.applyOperation()
	a.File = []byte(o.file)
	a.Limit = limit
	return o.do(fmt.Sprint("apply ", limit), func() error { return o.lockAndRun(a) })
}

func (o *operator) reboot(hosts ...string) error {
	return o.do(fmt.Sprint("reboot ", hosts), func() error {
		_, err := rebootCommand{scope: facts.RebootNamed, hosts: hosts, run: "update"}.runOnce(o.clusterModel)
		return err
	})
}

func (o *operator) cancelReboot() error {
	return o.do("reboot --cancel", func() error {
		o.gather()
		request := assess.PendingReboot(o.input.Cluster, o.gathered)
		if err := o.lockAndRun(CancelReboot{}); err != nil || request == nil {
			return err
		}

		o.gather()
		forgetCanceled(o.t.Context(), o.newProver())
		for host := range request.Hosts {
			if _, open := o.storedProofs().Turns[host]; open && !o.has(host, o.setting) {
				o.violation("the reboot is canceled, but afterReady has not run for %s", host)
			}
		}
		return nil
	})
}

// accept lets the next command accept the regressions of the hosts that are harmed now.
func (o *operator) accept() {
	o.announce("accepts %v", o.harmed())
	o.allow.RegressionsOn, o.accepted = o.harmed(), append(o.accepted, o.harmed()...)
}

func (o *operator) deletePods() {
	o.announce("deletes the Pods of the failed hosts")
	for host, p := range o.storedProofs().Pending {
		if p.Failure.Failed() && !o.oldRecords {
			o.machines[host].deletedPods++
		}
	}
}

// ageRecords reduces the stored regressions to the fields of the record's first version.
func (o *operator) ageRecords() {
	o.announce("an earlier release wrote the record")
	for _, m := range o.machines {
		for host, p := range m.facts.Proofs.Pending {
			if p.Failure.Failed() && o.machines[host].deletedPods == 0 {
				o.oldRecords = true
				m.facts.Proofs.Pending[host] = facts.PendingProof{Steps: p.Steps, Resources: p.Resources,
					Canary: p.Canary, Passed: p.Passed, MaxPods: p.MaxPods, Failure: p.Failure, Pods: p.Pods}
			}
		}
	}
}

// harmed returns the hosts that have the setting, if it is a bad one.
func (o *operator) harmed() []string {
	return lists.Filter(cluster.Names(o.input.Cluster.Hosts), func(host string) bool { return o.has(host, o.setting) })
}

func (o *operator) checkHarm() {
	harmed := slices.DeleteFunc(o.harmed(), func(host string) bool { return slices.Contains(o.accepted, host) })
	if len(harmed) > o.canaries {
		o.violation("the bad setting has reached %v", harmed)
	}
	for _, host := range harmed {
		if _, pending := o.storedProofs().Pending[host]; !pending {
			o.violation("the record has forgotten that %s has not passed", host)
		}
		if string(o.contents[o.machines["cp1"].files[files.HealthyFilePath]]) == o.file {
			o.violation("the file that broke %s is stored as healthy", host)
		}
	}
}

// goBack returns to the original file. Only a lockout may need more than that.
func (o *operator) goBack() {
	bad, harmed, from := o.setting, o.harmed(), o.input.Cluster.Cluster
	back := func() error {
		if o.rollsBack {
			return o.rollback(from)
		}
		return o.apply()
	}

	o.faults = nil
	o.allow = condition.Allowed{}
	o.edit("", "")
	if bad == locksOut && len(harmed) > 0 {
		err := back()
		named := func(host string) bool { return strings.Contains(fmt.Sprint(err), host+": ") }
		if !errors.Is(err, errLocksLost) && !slices.ContainsFunc(harmed, named) {
			o.violation("apply names no lockout from %v: %v", harmed, err)
		}
		for _, host := range harmed { // from the console
			o.machines[host].files[hostsDeny], o.machines[host].gone = "", false
		}
	}

	o.converge(errors.Join(back(), o.cancelReboot()))
	o.setting = bad
	if left := o.storedProofs(); len(o.harmed())+len(left.Pending)+len(left.Turns)+len(left.Evictions) > 0 {
		o.violation("the original file leaves the setting on %v, and the record %+v", o.harmed(), left)
	}
}
