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
func RecoverEtcd(ctx context.Context, s *engine.Session, bundles *bundle.Set, etcdName, host string,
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
	op, effects, err := newRecovery(v, bundles, etcdName, host)
	if err != nil {
		return err
	}

	// Show the plan of the stage that changes the surviving member.
	shown := op.at(forceNewCluster)
	if effects.Again { // an earlier attempt has already forced the new cluster
		shown = op.at(restartNormally)
	}
	if effects.Plan, err = s.Plan(ctx, shown); err != nil {
		return err
	}

	if effects.Again && effects.Plan.Empty() {
		return fmt.Errorf(
			"nothing to recover: the etcd member on %s is the only member and has a quorum. Run \"kubewright "+
				"apply\" to add the other members in the cluster file", effects.Host)
	}
	if err := ask(effects); err != nil {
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

// Next returns the steps of the current stage, and names the stage that follows. A resumed recovery skips
// forceNewCluster, and stops the other members only when it restarts the surviving one.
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

	// The last stage, checkQuorum, has no steps.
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

// newRecovery returns the operation that recovers the etcd cluster etcdName from its member on host, and a description
// of its effects for the user. It rejects a recovery that is impossible or unsafe.
func newRecovery(v engine.Snapshot, bundles *bundle.Set, etcdName, host string) (recovery, EtcdRecovery, error) {
	c := v.Cluster
	hosts := v.Hosts
	missing := v.Missing
	leavers := v.Leaving
	const noNewID = ""
	id, problems := inventory.Identify(c, hosts, noNewID)
	for _, p := range problems {
		if p.Blocks() {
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

	allFacts := component.Context{Hosts: hosts, Leaving: leavers}.AllFacts()
	etcdCluster := c.MainEtcd()
	if c.Etcd.External.Wanted() {
		return recovery{}, EtcdRecovery{},
			errors.New(
				"cannot recover an external etcd (etcd.external): recover it where it runs, see " +
					"https://etcd.io/docs/v3.6/op-guide/recovery/; the API servers resume when it responds")
	}

	if etcdName == facts.EventsEtcd {
		etcdCluster = c.EventsEtcd()
		if len(etcdCluster.Hosts) == 0 {
			return recovery{}, EtcdRecovery{},
				errors.New("nothing to recover: the cluster file has no etcd for events (etcd.events)")
		}
	}

	if err := checkMountsForRecovery(etcdCluster, allFacts); err != nil {
		return recovery{}, EtcdRecovery{}, err
	}
	keys, _ := keyring.State(c, hosts)
	input := etcd.RecoveryInput{Input: etcd.Input{Context: component.Context{Cluster: c, Hosts: allFacts,
		Bundle: bundles, Keys: keys}, Etcd: etcdCluster}}
	resumed, err := etcd.MayRecover(input.Input, host)
	if err != nil {
		return recovery{}, EtcdRecovery{}, err
	}

	input.Host = *c.Host(host)
	effects := EtcdRecovery{Host: host, Again: resumed}
	toStop, unreachable := otherMemberHosts(etcdCluster, allFacts, host, leavers)
	effects.Ends = toStop
	effects.Unreachable = unreachable
	input.Others = toStop

	// Relisting returns the steps that restart the control planes. Only their hosts are needed here.
	var anyTime time.Time
	for _, step := range input.Relisting(anyTime) {
		effects.Restarts = append(effects.Restarts, step.Host)
	}
	return recovery{in: input, resumed: resumed}, effects, nil
}

// otherMemberHosts returns the reachable hosts whose etcd members a recovery will stop, and the unreachable hosts that
// may have a member. Both lists are sorted by name. Candidates come from the surviving member's member list as well as
// from the cluster file.
func otherMemberHosts(c cluster.EtcdCluster, allFacts map[string]facts.Host, survivor string,
	leavers []facts.Leaver) (toStop, unreachable []string) {
	mayHaveMember := map[string]bool{}
	for _, h := range c.Hosts {
		mayHaveMember[h.Name] = true
	}

	for _, m := range allFacts[survivor].Kubernetes.EtcdOf(c.Name).Members {
		mayHaveMember[m.Name] = m.Name != "" // a member that has never started has no name
	}

	for _, l := range leavers {
		mayHaveMember[l.Name] = mayHaveMember[l.Name] || slices.Contains(l.Roles, string(v1alpha1.ControlPlane)) ||
			slices.Contains(l.Roles, string(v1alpha1.Etcd))
	}

	for name, f := range allFacts {
		if name != survivor && etcd.HasMember(c, f) {
			toStop = append(toStop, name)
		}
	}

	for name, isCandidate := range mayHaveMember {
		if _, answered := allFacts[name]; isCandidate && !answered {
			unreachable = append(unreachable, name)
		}
	}

	slices.Sort(toStop)
	slices.Sort(unreachable)
	return toStop, unreachable
}
