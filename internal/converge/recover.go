package converge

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
// callback to confirm the effects before anything changes. Once the member has been forced into a new cluster, an
// interrupt takes effect only after the member runs with its normal configuration again.
func (s *Session) RecoverEtcd(ctx context.Context, b *bundle.Bundle, name, host string,
	ask func(EtcdRecovery) error) error {
	return s.finalError(ctx, s.recoverEtcd(ctx, b, name, host, ask))
}

func (s *Session) recoverEtcd(ctx context.Context, b *bundle.Bundle, name, host string,
	ask func(EtcdRecovery) error) error {
	hosts, _ := s.fileHosts()
	var reachable []v1alpha1.Host
	for _, h := range s.o.Cluster.CoreHosts() {
		if _, answers := hosts[h.Name]; answers {
			reachable = append(reachable, h)
		}
	}
	if len(reachable) == 0 {
		return errors.New(
			"no control-plane or etcd host is reachable; recovery needs one that has the data of an etcd member")
	}
	if err := s.lockMajority(ctx, reachable); err != nil {
		return err
	}
	if err := s.fleet.gatherFacts(ctx); err != nil {
		return err
	}
	// hosts removed from the cluster file may still have etcd members
	if err := s.connectDeparting(ctx); err != nil {
		return err
	}
	in, r, err := s.prepareRecovery(b, name, host)
	if err != nil {
		return err
	}
	if r.Again {
		return s.resumeRecovery(ctx, in, r, ask)
	}
	steps, err := etcd.Recovery(in)
	if err != nil {
		return err
	}
	if r.Plan, err = s.planSteps(ctx, steps); err != nil {
		return err
	}
	if err := ask(r); err != nil {
		return err
	}
	if err := s.runOnce(ctx, r.Plan, ctx.Done()); errors.Is(err, ErrInterrupted) {
		return err
	} else if err != nil {
		return fmt.Errorf(
			"%w\nFix this, then run the same command again before anything else; it resumes where it stopped", err)
	}
	// Ignore interrupts from here on: etcd must not be left with --force-new-cluster, which drops all other members at
	// every start.
	ctx = context.WithoutCancel(ctx)
	settling, err := in.RestartNormally()
	if err != nil {
		return err
	}
	p, err := s.planSteps(ctx, []plan.Step{settling})
	if err != nil {
		return err
	}
	return s.finishRecovery(ctx, p, in)
}

// resumeRecovery finishes an interrupted etcd recovery. The surviving member is already the only member, but may still
// be configured to force a new cluster.
func (s *Session) resumeRecovery(ctx context.Context, in etcd.RecoveryInput, r EtcdRecovery,
	ask func(EtcdRecovery) error) error {
	settling, err := in.RestartNormally()
	if err != nil {
		return err
	}
	steps := append(in.StopOthers(), settling)
	if r.Plan, err = s.planSteps(ctx, steps); err != nil {
		return err
	}
	if r.Plan.Empty() {
		return fmt.Errorf(
			"nothing to recover: the etcd member on %s is the only member and has a quorum. Run \"kubewright "+
				"apply\" to add the other members in the cluster file", r.Host)
	}
	if err := ask(r); err != nil {
		return err
	}
	return s.finishRecovery(ctx, r.Plan, in)
}

// finishRecovery restarts the control planes and then runs the last plan of a recovery. The order matters: until that
// plan has run, another attempt can tell that the recovery is unfinished.
func (s *Session) finishRecovery(ctx context.Context, p *plan.Plan, in etcd.RecoveryInput) error {
	return errors.Join(s.relist(ctx, in), s.runFinalPlan(ctx, p, in))
}

// runFinalPlan runs the last plan of a recovery and checks that the member has a quorum.
func (s *Session) runFinalPlan(ctx context.Context, p *plan.Plan, in etcd.RecoveryInput) error {
	of, host := in.Etcd, in.Host.Name
	if err := s.runOnce(ctx, p, nil); err != nil {
		return fmt.Errorf(
			"%w\nThe member may still drop all other members each time it starts: run the same command again before "+
				"anything else", err)
	}
	if err := s.fleet.gatherFacts(ctx); err != nil {
		return err
	}
	hosts, missing := s.Facts()
	f, answered := hosts[host]
	switch e := f.Kubernetes.EtcdOf(of.Name); {
	case !answered:
		return fmt.Errorf("cannot tell whether etcd has a quorum now: %s", missing[host])
	case !e.Quorum:
		return fmt.Errorf("%s: the etcd member is running but has no quorum: %s. \"kubewright logs %s %s\" "+
			"shows its log",
			host, e.Unhealthy, host, of.Name)
	}
	return nil
}

// relist restarts the control planes, because their watches may be ahead of the surviving member's revision.
func (s *Session) relist(ctx context.Context, in etcd.RecoveryInput) error {
	p, err := s.planSteps(ctx, in.Relisting(time.Now()))
	if err == nil && !p.Empty() {
		err = s.runOnce(ctx, p, nil)
	}
	if err != nil {
		return fmt.Errorf("%w\nThat control plane may miss changes until it restarts: after etcd is recovered, "+
			"reboot it and run \"kubewright apply\"", err)
	}
	return nil
}

// prepareRecovery determines what the recovery will do, and rejects a recovery that is impossible or unsafe.
func (s *Session) prepareRecovery(b *bundle.Bundle, name, host string) (etcd.RecoveryInput, EtcdRecovery, error) {
	hosts, missing := s.fileHosts()
	c := withInternalAddresses(s.o.Cluster, hosts)
	id, problems := identify(c, hosts, "")
	for _, p := range problems {
		if p.Blocks {
			return etcd.RecoveryInput{}, EtcdRecovery{}, errors.New(p.String())
		}
	}
	if id == "" {
		return etcd.RecoveryInput{}, EtcdRecovery{},
			errors.New("nothing to recover: no reachable host belongs to a Kubewright cluster")
	}
	if why := missing[host]; why != "" {
		return etcd.RecoveryInput{}, EtcdRecovery{}, errors.New(why)
	}
	leavers := s.leavers(id)
	every := component.Context{Hosts: hosts, Leaving: leavers}.AllFacts()
	of := c.MainEtcd()
	if c.Etcd.External.Wanted() {
		return etcd.RecoveryInput{}, EtcdRecovery{},
			errors.New(
				"cannot recover an external etcd (etcd.external): recover it where it runs, see " +
					"https://etcd.io/docs/v3.6/op-guide/recovery/; the API servers resume when it responds")
	}
	if name == facts.EventsEtcd {
		if of = c.EventsEtcd(); len(of.Hosts) == 0 {
			return etcd.RecoveryInput{}, EtcdRecovery{},
				errors.New("nothing to recover: the cluster file has no etcd for events (etcd.events)")
		}
	}
	if err := checkMountsForRecovery(of, every); err != nil {
		return etcd.RecoveryInput{}, EtcdRecovery{}, err
	}
	keys, _ := keyState(c, hosts)
	in := etcd.RecoveryInput{Input: etcd.Input{Context: component.Context{Cluster: c, Hosts: every, Bundle: b,
		Keys: keys}, Etcd: of}}
	again, err := etcd.MayRecover(in.Input, host)
	if err != nil {
		return in, EtcdRecovery{}, err
	}
	in.Host = *c.Host(host)
	r := EtcdRecovery{Host: host, Again: again}
	r.Ends, r.Unreachable = otherMemberHosts(of, every, host, leavers)
	in.Others = r.Ends
	for _, step := range in.Relisting(time.Time{}) {
		r.Restarts = append(r.Restarts, step.Host)
	}
	return in, r, nil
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
