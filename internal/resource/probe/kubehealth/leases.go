package kubehealth

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"golang.org/x/sync/errgroup"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
)

// LeasesReport checks that leaders renew their Leases. Its result is a list of Lease, in the order of Elections.
//
// A Lease holds the time of its holder's clock, so an old time does not prove that it is stale. The report then watches
// whether the Lease changes, which also waits out a change of leader.
type LeasesReport struct {
	API       kubeapi.API `json:"api"`
	Elections []Election  `json:"elections"`
}

// Election describes the leader election of one component.
type Election struct {
	Namespace string `json:"namespace"`
	Name      string `json:"name"`
	// Duration is the configured lease duration. If it is 0, the duration in the Lease is trusted.
	Duration time.Duration `json:"duration,omitempty"`
	// Wait is how long to watch a Lease that appears stale, at most MaxLeaseWait.
	Wait time.Duration `json:"wait,omitempty"`
}

// ElectionOf returns the election of a component with the given flags, without its durations.
func ElectionOf(component string, flags map[string]string) Election {
	return Election{Namespace: cmp.Or(flags["leader-elect-resource-namespace"], metav1.NamespaceSystem),
		Name: cmp.Or(flags["leader-elect-resource-name"], component)}
}

const (
	// RenewalWait is long enough for a leader to renew its Lease, which it does every 2 s.
	RenewalWait = 5 * time.Second
	// MaxLeaseWait is long enough for a candidate that has just started to become the leader. It first observes the
	// Lease for 15 s, and tries every 2 to 4.4 s.
	MaxLeaseWait = 25 * time.Second
	// leasePoll is the pause between reads of a Lease that appears stale.
	leasePoll = 250 * time.Millisecond
	// clockTolerance is how far in the future a renewal may be, and still count as recent.
	clockTolerance = 2 * time.Second
)

// Lease is the state of a leader Lease.
type Lease struct {
	// Fresh is set if a leader renews the Lease.
	Fresh  bool   `json:"fresh"`
	Exists bool   `json:"exists"`
	Holder string `json:"holder,omitempty"`
	// Age is the time since the last renewal, and HeldFor the time since the holder acquired the Lease.
	Age     time.Duration `json:"age,omitempty"`
	HeldFor time.Duration `json:"heldFor,omitempty"`
	// Duration is how long other candidates wait for the holder.
	Duration time.Duration `json:"duration,omitempty"`
	// Rejection is set if the Lease is not fresh, and a dry run of writing it failed.
	Rejection *condition.Condition `json:"rejection,omitempty"`
}

type leaseObject struct {
	Spec struct {
		HolderIdentity       string           `json:"holderIdentity"`
		LeaseDurationSeconds int32            `json:"leaseDurationSeconds"`
		AcquireTime          metav1.MicroTime `json:"acquireTime"`
		RenewTime            metav1.MicroTime `json:"renewTime"`
	} `json:"spec"`
}

// ID is the same on every host.
func (LeasesReport) ID() resource.ID { return resource.ID{Kind: "leader-leases", Name: "cluster"} }

// Look observes the Leases of all elections concurrently. It returns at once if all were renewed recently.
func (r LeasesReport) Look(ctx context.Context, env *resource.Env) ([]Lease, error) {
	const limit = MaxLeaseWait + resource.AnswerTime
	return query(ctx, env, r.API, limit, func(ctx context.Context, c *kube.Client) ([]Lease, error) {
		leases := make([]Lease, len(r.Elections))
		var g errgroup.Group
		for i, e := range r.Elections {
			g.Go(func() (err error) {
				leases[i], err = e.observe(ctx, c, env.Kernel.Now)
				return err
			})
		}
		return leases, g.Wait()
	})
}

// observe returns the state of the election's Lease. A Lease that appears stale is watched for up to e.Wait, because
// its holder's clock may be wrong or a new leader may take over. It counts as fresh once its renewal time changes.
func (e Election) observe(ctx context.Context, c *kube.Client, now func() time.Time) (Lease, error) {
	start := time.Now()
	first, firstRenewTime, err := e.readLease(ctx, c, now)
	if err != nil || first.Fresh {
		return first, err
	}

	// Check whether the API would reject a renewal, which would explain a stale Lease.
	rejection := dryRun(ctx, c, map[string]any{
		"apiVersion": "coordination.k8s.io/v1", "kind": "Lease",
		"metadata": map[string]any{"namespace": e.Namespace, "name": e.Name},
		"spec":     map[string]any{"renewTime": now().UTC().Format(metav1.RFC3339Micro)},
	})
	wait := e.Wait
	if rejection != nil && rejection.Reason == condition.WebhookFailed {
		// The failing webhook also keeps other candidates from taking over, so wait only for a renewal.
		wait = min(wait, RenewalWait)
	}

	for {
		lease, renewTime, err := e.readLease(ctx, c, now)
		lease.Fresh = lease.Holder != "" && !renewTime.Equal(firstRenewTime)
		if err != nil || lease.Fresh {
			return lease, err
		}
		if time.Since(start) >= wait {
			lease.Rejection = rejection
			return lease, nil
		}
		if err := resource.Sleep(ctx, leasePoll); err != nil {
			return lease, err
		}
	}
}

// readLease returns the state of the election's Lease and the time of its last renewal, or zero values if the Lease
// does not exist. Its age and freshness are computed with this host's clock, which may differ from the holder's.
func (e Election) readLease(ctx context.Context, c *kube.Client, now func() time.Time) (Lease, time.Time, error) {
	ref := kube.Ref{APIVersion: "coordination.k8s.io/v1", Kind: "Lease", Namespace: e.Namespace, Name: e.Name}
	o, err := c.Read[leaseObject](ctx, ref)
	if kube.IsNotFound(err) {
		return Lease{}, time.Time{}, nil
	}
	if err != nil {
		return Lease{}, time.Time{}, fmt.Errorf("reading %s: %w", ref, err)
	}

	lease := Lease{
		Exists: true, Holder: kube.OneLine(o.Spec.HolderIdentity), Age: now().Sub(o.Spec.RenewTime.Time),
		HeldFor:  now().Sub(o.Spec.AcquireTime.Time),
		Duration: time.Duration(o.Spec.LeaseDurationSeconds) * time.Second,
	}

	validFor := lease.Duration
	if e.Duration > 0 { // the configured duration is known
		validFor = min(validFor, e.Duration)
	}
	lease.Fresh = lease.Holder != "" && lease.Age >= -clockTolerance && lease.Age <= validFor
	return lease, o.Spec.RenewTime.Time, nil
}
