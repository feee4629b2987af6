package operation

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/client/backup"
	"github.com/kubewright/kubewright/internal/component/assess"
	"github.com/kubewright/kubewright/internal/config/fromcluster"
	"github.com/kubewright/kubewright/internal/engine"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/operation/adopt"
)

// Adopt takes over a running kubeadm cluster; see package adopt. An interrupted adoption resumes when it is run again.
type Adopt struct {
	Apply  Apply
	Bundle *bundle.Bundle
	// Download copies the tested backup to the workstation. After an error, the adoption can still be aborted.
	Download func(context.Context, KeptBackup) error
}

// ErrAlreadyManaged is returned for a cluster that needs no adoption.
var ErrAlreadyManaged = errors.New("the cluster is already managed by Kubewright")

func (a Adopt) stages() adopt.Adoption { return adopt.Adoption{Apply: a.Apply, Bundle: a.Bundle} }

// Preview returns the plan of the whole adoption, or an error that lists the obstacles. It changes nothing.
func (a Adopt) Preview(ctx context.Context, s *engine.Session) (*plan.Plan, error) {
	v, err := s.Snapshot(ctx, engine.Needs{Leaving: true})
	if err != nil {
		return nil, err
	}
	if adopt.Managed(v) {
		return nil, ErrAlreadyManaged
	}

	findings := a.stages().Obstacles(v)
	// Only the obstacles so far prevent planning. Those of the survey below are returned together with the plan.
	plannable := adopt.Refusal(findings) == nil
	if adopt.Untouched(v) { // all services are still kubeadm's, so survey them for obstacles
		obstacles, err := fromcluster.Check(ctx, s.Fleet(), v.Cluster, v.Hosts, a.Bundle)
		if err != nil {
			return nil, errors.Join(adopt.Refusal(findings), err)
		}
		// Unreachable hosts are already listed.
		findings = append(findings,
			lists.Filter(obstacles, func(f plan.Finding) bool { return !v.Missing.Has(f.Host) })...)
	}
	if !plannable {
		return nil, adopt.Refusal(findings)
	}

	p, err := s.Plan(ctx, a.stages().Preview())
	if err != nil {
		return nil, errors.Join(adopt.Refusal(findings), err)
	}
	p.Problems = append(p.Problems, findings...)
	return p, adopt.Refusal(adopt.PlanObstacles(v, p))
}

// Run takes the host locks, calls ask to confirm the preview, and runs the remaining stages.
func (a Adopt) Run(ctx context.Context, s *engine.Session, ask func(*plan.Plan) error) (err error) {
	defer func() { err = s.FinalError(ctx, err) }()
	if err := s.Lock(ctx); err != nil {
		return err
	}

	p, err := a.Preview(ctx, s)
	if err == nil {
		err = ask(p)
	}
	if err != nil {
		return err
	}

	const resume = "The adoption is unfinished. Correct the cause, and run \"kubewright adopt\" again"
	if err := a.save(ctx, s); err != nil {
		return fmt.Errorf("%w\n%s. To undo it instead, run \"kubewright adopt --abort\"", err, resume)
	}
	a.Apply = a.Apply.withInputs(s.Cluster())

	// Create the hooks only after save has claimed the hosts, because their prover tests only the hosts that are
	// claimed when it is created.
	var alreadyConfirmed func(*plan.Plan) error
	hooks := a.Apply.hooks(s, alreadyConfirmed)
	hooks.Cluster = nil // skip the test of the whole cluster: an adoption has no former cluster file to roll back to
	_, err = s.Run(ctx, a.stages().TakeOver(), hooks)
	if err != nil && ctx.Err() == nil {
		return fmt.Errorf("%w\n%s", err, resume)
	}
	return err
}

// save claims the hosts, backs up etcd, and downloads the tested backup. It does nothing if an earlier run of the
// adoption has already got past its backup.
func (a Adopt) save(ctx context.Context, s *engine.Session) error {
	v, err := s.Snapshot(ctx, engine.Needs{})
	if err != nil || adopt.Committed(v) {
		return err
	}
	if _, err := s.Run(ctx, a.stages().Save(), engine.Hooks{}); err != nil {
		return err
	}
	if err := s.Refresh(ctx); err != nil || v.Cluster.Etcd.External.Wanted() {
		return err // with an external etcd, there is no etcd backup to download
	}

	host := adopt.BackupHost(v.Cluster)
	listed, unreachable := ListBackups(ctx, s)
	tested, found := lists.Find(listed, func(k KeptBackup) bool {
		return k.ClusterID == v.ID && k.Host == host && k.Good() && k.Verdict == backup.Verified
	})
	if !found {
		parts := append([]string{"cannot find the tested backup on " + host}, unreachable...)
		return errors.New(strings.Join(parts, ": "))
	}
	if err := a.Download(ctx, tested); err != nil {
		return fmt.Errorf("downloading backup %s: %w", tested.Name, err)
	}
	return nil
}

// AbortAdoption takes the host locks and undoes an adoption that has not replaced any service. It calls ask with the
// claimed hosts, unless there are none.
func AbortAdoption(ctx context.Context, s *engine.Session, ask func(hosts []string) error) error {
	s.Cluster().DeletionProtection = nil // the hosts stay in their cluster
	err := s.Lock(ctx)
	if err == nil {
		_, err = s.Run(ctx, adopt.Abort{}, engine.Hooks{Confirm: func(p *plan.Plan) error {
			if len(p.Hosts) == 0 {
				return nil
			}
			return ask(slices.Sorted(slices.Values(p.Hosts)))
		}})
	}
	return s.FinalError(ctx, err)
}

// checkNoAdoption returns an error if an adoption is unfinished.
func checkNoAdoption(s *engine.Session) error {
	hosts, _ := s.FileHosts()
	if found := assess.UnfinishedAdoption(s.Cluster(), hosts); len(found) > 0 {
		return errors.New(found[0].ForStatus().String())
	}
	return nil
}
