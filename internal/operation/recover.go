package operation

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/component/etcd"
	"github.com/kubewright/kubewright/internal/component/keyring"
	"github.com/kubewright/kubewright/internal/engine"
	"github.com/kubewright/kubewright/internal/engine/inventory"
	"github.com/kubewright/kubewright/internal/engine/plan"
)

// EtcdRecovery describes the effects of recovering etcd from a single member.
type EtcdRecovery struct {
	// Host is the host of the surviving member.
	Host string
	// Ends lists the reachable hosts whose members are stopped and whose data is moved aside.
	Ends []string
	// Unreachable lists the unreachable hosts that have or had members. Their state is unknown, and they must not come
	// back with their old data.
	Unreachable []string
	// Restarts lists the hosts whose control plane, kubelet and kube-proxy are restarted.
	Restarts []string
	// Again is true if an unfinished recovery has already turned the member into a single-member cluster.
	Again bool
	// Plan is the first plan that the recovery runs.
	Plan *plan.Plan
}

// RecoverEtcd rebuilds the named etcd cluster (such as facts.MainEtcd) as a single-member cluster from the data on the
// given host. It is for when most members are permanently lost, so it locks only the reachable hosts. It calls the ask
// callback to confirm the effects before anything changes.
func RecoverEtcd(ctx context.Context, s *engine.Session, b *bundle.Set, name, host string,
	ask func(EtcdRecovery) error) (err error) {
	defer func() { err = s.FinalError(ctx, err) }()

	hosts, _ := s.FileHosts()
	reachable := component.Context{Hosts: hosts}.Reachable(s.Cluster().CoreHosts())
	if len(reachable) == 0 {
		return errors.New(
			"no control-plane or etcd host is reachable; recovery needs one that has the data of an etcd member")
	}
	if err := s.LockMajority(ctx, reachable); err != nil {
		return err
	}

	v, err := s.Snapshot(ctx, recovery{}.Needs())
	if err != nil {
		return err
	}
	op, r, err := newRecovery(v, b, name, host)
	if err != nil {
		return err
	}

	shown := op.at(forceNewCluster)
	if r.Again {
		shown = op.at(restartNormally)
	}
	if r.Plan, err = s.Plan(ctx, shown); err != nil {
		return err
	}

	if r.Again && r.Plan.Empty() {
		return fmt.Errorf(
			"nothing to recover: the etcd member on %s is the only member and has a quorum. Run \"kubewright "+
				"apply\" to add the other members in the cluster file", r.Host)
	}
	if err := ask(r); err != nil {
		return err
	}
	_, err = s.Run(ctx, op, engine.Hooks{})
	return err
}

// recoveryStage is a stage of an etcd recovery.
type recoveryStage int

const (
	// stopOthers stops the other members. It is the last stage that can be interrupted, because etcd must not be left
	// with --force-new-cluster.
	stopOthers recoveryStage = iota
	// forceNewCluster makes the surviving member a cluster of its own, provided that the others are still stopped.
	forceNewCluster
	// relist restarts the control planes, because their watches may be ahead of the surviving member's revision. It
	// precedes restartNormally, because until that has run, another attempt can tell that the recovery is unfinished.
	relist
	// restartNormally restarts the member without --force-new-cluster, which drops all other members at every start.
	restartNormally
	checkQuorum
)

// recovery is the operation that recovers etcd from a single member.
type recovery struct {
	in etcd.RecoveryInput
	// resumed is true if an earlier attempt has already made the member a cluster of its own.
	resumed bool
	stage   recoveryStage
}

func (r recovery) at(stage recoveryStage) recovery {
	r.stage = stage
	return r
}

// Needs includes the hosts that were removed from the cluster file, because they may still have etcd members.
func (recovery) Needs() engine.Needs { return engine.Needs{Leaving: true} }

func (r recovery) Next(v engine.Snapshot) (engine.Round, error) {
	switch r.stage {
	case stopOthers:
		if r.resumed {
			return engine.Round{Then: r.at(relist), Partial: engine.Partial{Irreversible: true}}, nil
		}
		return engine.Round{Steps: r.in.StopOthers(), Then: r.at(forceNewCluster),
			Partial: engine.Partial{Irreversible: true, Explain: advise(resumeAdvice)}}, nil
	case forceNewCluster:
		steps, err := etcd.Recovery(r.in)
		return engine.Round{Steps: steps, Then: r.at(relist),
			Partial: engine.Partial{Explain: advise(resumeAdvice)}}, err
	case relist:
		return engine.Round{Steps: r.in.Relisting(v.Time), Then: r.at(restartNormally),
			Partial: engine.Partial{KeepGoing: true,
				Explain: advise("That control plane may miss changes until it restarts: after etcd is " +
					"recovered, reboot it and run \"kubewright apply\"")}}, nil
	case restartNormally:
		restart, err := r.in.RestartNormally()
		steps := []plan.Step{restart}
		if r.resumed {
			steps = append(r.in.StopOthers(), restart)
		}
		return engine.Round{Steps: steps, Then: r.at(checkQuorum),
			Partial: engine.Partial{Explain: advise("The member may still drop all " +
				"other members each time it starts: run the same command again before anything else")}}, err
	}

	host := r.in.Host.Name
	name := r.in.Etcd.Name
	f, answered := v.Hosts[host]
	switch e := f.Kubernetes.EtcdOf(name); {
	case !answered:
		return engine.Round{}, fmt.Errorf("cannot tell whether etcd has a quorum now: %s", v.Missing[host])
	case !e.Quorum:
		return engine.Round{}, fmt.Errorf("%s: the etcd member is running but has no quorum: %s. "+
			"\"kubewright logs %s %s\" shows its log", host, e.Unhealthy, host, name)
	}
	return engine.Round{}, nil
}

const resumeAdvice = "Fix this, then run the same command again before anything else; it resumes where it stopped"

// advise returns a function that adds a line of advice to an error.
func advise(advice string) func(error) error {
	return func(err error) error { return fmt.Errorf("%w\n%s", err, advice) }
}

// newRecovery determines what the recovery will do, and rejects a recovery that is impossible or unsafe.
func newRecovery(v engine.Snapshot, b *bundle.Set, name, host string) (recovery, EtcdRecovery, error) {
	c := v.Cluster
	hosts := v.Hosts
	missing := v.Missing
	leavers := v.Leaving
	id, problems := inventory.Identify(c, hosts, "")
	for _, p := range problems {
		if p.Blocks {
			return recovery{}, EtcdRecovery{}, errors.New(p.String())
		}
	}

	if id == "" {
		return recovery{}, EtcdRecovery{},
			errors.New("nothing to recover: no reachable host belongs to a Kubewright cluster")
	}
	if why, unreachable := missing[host]; unreachable {
		return recovery{}, EtcdRecovery{}, errors.New(why.String())
	}

	every := component.Context{Hosts: hosts, Leaving: leavers}.AllFacts()
	of := c.MainEtcd()
	if c.Etcd.External.Wanted() {
		return recovery{}, EtcdRecovery{},
			errors.New(
				"cannot recover an external etcd (etcd.external): recover it where it runs, see " +
					"https://etcd.io/docs/v3.6/op-guide/recovery/; the API servers resume when it responds")
	}

	if name == facts.EventsEtcd {
		of = c.EventsEtcd()
		if len(of.Hosts) == 0 {
			return recovery{}, EtcdRecovery{},
				errors.New("nothing to recover: the cluster file has no etcd for events (etcd.events)")
		}
	}

	if err := checkMountsForRecovery(of, every); err != nil {
		return recovery{}, EtcdRecovery{}, err
	}
	keys, _ := keyring.State(c, hosts)
	in := etcd.RecoveryInput{Input: etcd.Input{Context: component.Context{Cluster: c, Hosts: every, Bundle: b,
		Keys: keys}, Etcd: of}}
	again, err := etcd.MayRecover(in.Input, host)
	if err != nil {
		return recovery{}, EtcdRecovery{}, err
	}

	in.Host = *c.Host(host)
	r := EtcdRecovery{Host: host, Again: again}
	r.Ends, r.Unreachable = otherMemberHosts(of, every, host, leavers)
	in.Others = r.Ends
	for _, step := range in.Relisting(time.Time{}) {
		r.Restarts = append(r.Restarts, step.Host)
	}
	return recovery{in: in, resumed: again}, r, nil
}

// otherMemberHosts returns the reachable hosts whose etcd members a recovery will stop, and the unreachable hosts that
// may have a member. Both lists are sorted by name. Candidates come from the surviving member's member list as well as
// from the cluster file.
func otherMemberHosts(c cluster.EtcdCluster, every map[string]facts.Host, host string, leavers []facts.Leaver) (ends,
	unreachable []string) {
	may := map[string]bool{}
	for _, h := range c.Hosts {
		may[h.Name] = true
	}

	for _, m := range every[host].Kubernetes.EtcdOf(c.Name).Members {
		may[m.Name] = m.Name != ""
	}

	for _, l := range leavers {
		may[l.Name] = may[l.Name] || slices.Contains(l.Roles, string(v1alpha1.ControlPlane)) ||
			slices.Contains(l.Roles, string(v1alpha1.Etcd))
	}

	for name, f := range every {
		if name != host && etcd.HasMember(c, f) {
			ends = append(ends, name)
		}
	}

	for name := range may {
		if _, answered := every[name]; !answered && may[name] {
			unreachable = append(unreachable, name)
		}
	}

	slices.Sort(ends)
	slices.Sort(unreachable)
	return ends, unreachable
}
