package operation

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/kubewright/kubewright/internal/base/hostrange"
	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/cluster/history"
	"github.com/kubewright/kubewright/internal/component/assess"
	"github.com/kubewright/kubewright/internal/engine"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/operation/rollout"
)

// Reboot reboots hosts without interrupting the cluster. Before its first change, it stores the request, with each
// host's boot ID, on the control plane and etcd hosts. Until that record is closed, the same command resumes it.
type Reboot struct {
	// ID identifies a new request.
	ID    string
	Scope facts.RebootScope
	// Hosts names the hosts for the scope facts.RebootNamed. They must be in the cluster file.
	Hosts []string
	// Unnamed lists those of Hosts that the user has selected only through a pool or a role.
	Unnamed []string
	// Command, if not empty, runs on each host between its drain and its reboot.
	Command string
	// Timeout limits each wait for a host: the drain, the command, the boot, and the return to health.
	Timeout time.Duration
	// ExplicitTimeout is true if the user chose Timeout, which then overrides rollout.drainTimeout.
	ExplicitTimeout bool
	// Dir is the directory of the cluster file, in which the commands of its rollout settings run.
	Dir string
	// File is the content of the cluster file.
	File []byte
	// Indispensable holds, by host, the reason why the command itself cannot work while that host is down.
	Indispensable map[string]string
}

// RebootTime is the default of Reboot.Timeout. Some servers need more than 15 minutes to boot.
const RebootTime = 30 * time.Minute

// Needs implements Operation.
func (r Reboot) Needs() engine.Needs { return engine.Needs{Nodes: true, Sick: r.findSick} }

// findSick omits the hosts that the user has named, because a reboot is often their repair. The other hosts of a
// pool or a role can be skipped, as with --all.
func (r Reboot) findSick(v engine.Snapshot) engine.Sick {
	sick := rollout.FindSick(v)
	sick.Workers = slices.DeleteFunc(sick.Workers, func(s facts.Skip) bool {
		return slices.Contains(r.Hosts, s.Host) && !slices.Contains(r.Unnamed, s.Host)
	})
	return sick
}

// Next returns the steps of all hosts that have not finished. The request stays open; see closeReboot.
func (r Reboot) Next(v engine.Snapshot) (engine.Round, error) {
	skips := rollout.SkipFindings(v, `When they are back, reboot them by name with "kubewright node reboot". A node `+
		"that this reboot has drained stays cordoned until then")
	for _, f := range slices.Concat(skips, v.Conflicts, assess.InterruptedRestore(v.Cluster, v.Hosts)) {
		if f.Blocks() {
			return engine.Round{}, fmt.Errorf("no host was rebooted: %s", f)
		}
	}

	request, findings, err := r.request(v)
	if err == nil {
		err = r.checkHosts(v, request)
	}
	if err != nil {
		return engine.Round{}, fmt.Errorf("no host was rebooted: %w", err)
	}

	findings = slices.Concat(lostRecordWarnings(v), findings, skips)
	if len(request.Hosts) == 0 {
		return engine.Round{Findings: findings}, nil
	}

	p, err := newRebootPlanner(r, v, request)
	if err != nil {
		return engine.Round{}, err
	}
	round := p.round()
	// A turn is the time for which a host is out of service, from its beforeDrain hook to its afterReady hook. The
	// round ends all turns that an earlier run left open.
	keepsTurn := func(string) bool { return false }
	rollout.Pace(&round, v, keepsTurn)
	round.Findings = append(findings, round.Findings...)
	round.Then = settleReboot{}
	round.Explain = explainReboot
	return round, nil
}

// explainReboot adds the consequences of a failure, and the ways to go on.
func explainReboot(err error) error {
	return fmt.Errorf("%w\nThe reboot is unfinished, and may have left nodes cordoned. Fix the cause, then run "+
		"the same command again: it reboots no host twice. To go on without a worker, add --exclude NAME, unless "+
		"rollout.afterReady must still run for it. If it was the first to reboot or failed its test, also add %s. "+
		"To give up instead, run \"kubewright node reboot --cancel\"", err, condition.RegressionFlag("NAME"))
}

// resumes reports whether the command is the one that made a request. The user may have corrected Command.
func (r Reboot) resumes(request *facts.RebootRequest, skipped facts.Skipped) bool {
	named := slices.DeleteFunc(slices.Compact(slices.Sorted(slices.Values(r.Hosts))), skipped.Has)
	return request.Scope == r.Scope && request.Runs == (r.Command != "") &&
		(r.Scope != facts.RebootNamed || slices.Equal(named, hostsOf(request, skipped)))
}

// hostsOf returns the sorted hosts of a request that are not skipped.
func hostsOf(request *facts.RebootRequest, skipped facts.Skipped) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(request.Hosts)), skipped.Has)
}

// request returns the unfinished request or a new one, and notes about it. A new request records the current boot ID of
// each host to reboot. It fails if an unfinished request was made by a different command.
func (r Reboot) request(v engine.Snapshot) (*facts.RebootRequest, []plan.Finding, error) {
	if pending := assess.PendingReboot(v.Cluster, v.Hosts); pending != nil {
		if !r.resumes(pending, v.Skipped) || len(pending.Hosts) == 0 {
			return nil, nil, errors.New(assess.UnfinishedReboot(v.Cluster, v.Hosts)[0].String())
		}
		return pending, []plan.Finding{{Message: "this resumes an unfinished reboot",
			Remedy: "Hosts that have rebooted since it began are not rebooted again"}}, nil
	}

	request := &facts.RebootRequest{ID: r.ID, Scope: r.Scope, Runs: r.Command != "", Hosts: map[string]string{},
		Serial: assess.LastReboot(v.Cluster, v.Hosts).Serial + 1}
	var notes []plan.Finding
	// A revision has Inputs only once it has left the cluster healthy.
	fileApplied := v.History.Latest().File == history.FileName(r.File) && v.History.Latest().Inputs != nil
	for _, h := range v.Cluster.Hosts {
		f, answered := v.Hosts[h.Name]
		switch {
		case v.Skipped.Has(h.Name), r.Scope == facts.RebootNamed && !slices.Contains(r.Hosts, h.Name):
			// The host is skipped, or the user has not named it.
		case r.Scope == facts.RebootNeeded && !answered:
			notes = append(notes, plan.Finding{Host: h.Name, Severity: plan.Risky,
				Message: "the host is unreachable, so it is unknown whether it needs a reboot"})
		case r.Scope == facts.RebootNeeded && !f.Reboot.Needed && !assess.NeedsReboot(v.Cluster, v.Hosts, h):
			// Neither the operating system nor a setting of the cluster file needs a reboot.
		case r.Scope == facts.RebootNeeded && !f.Reboot.Needed && !fileApplied:
			notes = append(notes, plan.Finding{Host: h.Name, Severity: plan.Risky,
				Message: "the host is not rebooted for its settings, because the cluster file is not fully applied",
				Remedy:  `Run "kubewright apply" first`})
		case answered && f.Identity.Cluster == "" && r.Scope == facts.RebootNamed:
			return nil, nil, fmt.Errorf("%s is not part of the cluster yet. Run \"kubewright apply\" first", h.Name)
		case answered && f.Identity.Cluster == "":
			notes = append(notes, plan.Finding{Host: h.Name, Severity: plan.Risky,
				Message: "the host is not rebooted, because it is not part of the cluster yet"})
		default:
			request.Hosts[h.Name] = f.BootID
		}
	}
	return request, notes, nil
}

// checkHosts returns an error if a host of the request cannot be rebooted. An unreachable host stops the whole request,
// because it may be one that did not survive its reboot.
func (r Reboot) checkHosts(v engine.Snapshot, request *facts.RebootRequest) error {
	var problems []hostrange.Message
	var downWorkers []string // unreachable workers, which the user could skip
	for _, name := range hostsOf(request, v.Skipped) {
		add := func(text string) { problems = append(problems, hostrange.About(name, text)) }
		switch f, answered := v.Hosts[name]; {
		case !answered:
			if rollout.IsPureWorker(*v.Cluster.Host(name)) {
				downWorkers = append(downWorkers, name)
			}
			add(v.Missing[name].String() + ". Bring the host back, or remove it from the cluster file")
		case f.Reboot.UnderWay:
			add(name + " is still shutting down. Run the command again when it has booted")
		case r.Indispensable[name] != "" && !request.Rebooted(name, f):
			// Indispensable holds the reason why this command needs the host, such as "is the SSH jump host of w1".
			add(fmt.Sprintf("%[1]s %[2]s, so the command could not finish. Name the other "+
				"hosts instead, and reboot %[1]s yourself, between \"kubewright node drain %[1]s\" and \"kubewright "+
				"node uncordon %[1]s\" if it is a node", name, r.Indispensable[name]))
		}
	}

	if len(problems) == 0 {
		return nil
	}
	lines := words.Truncate(hostrange.Merge(problems), 10)
	return rollout.WithSkipAdvice(errors.New(strings.Join(lines, "\n  ")), v.Cluster, downWorkers)
}
