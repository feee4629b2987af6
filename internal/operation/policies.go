package operation

import (
	"context"

	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/component/policy"
	"github.com/kubewright/kubewright/internal/engine/inventory"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
)

// observePolicies returns the input of the decision to enforce NetworkPolicies. It queries the API in every round,
// unless the cluster is new or the cluster file has decided.
func (o observer) observePolicies(ctx context.Context, a Apply) policy.Observed {
	observed := policy.Observed{Allowed: o.session.Allowed().Has(condition.DormantPolicies), Limited: a.Limit != nil,
		StoredFile: a.isRestore() || a.RollingBack}
	if !o.Cluster.StateSelectsEnforcer() || !inventory.Bootstrapped(o.Hosts) {
		return observed
	}

	host, api, err := readyAPI(o.Snapshot)
	if err != nil {
		observed.Failure = "no API server is ready"
		return observed
	}
	report := kubeapi.PoliciesReport{API: api, Hosts: cluster.Names(o.Cluster.Hosts), WithPods: true}
	for _, l := range o.Leaving {
		report.Hosts = append(report.Hosts, l.Name)
	}

	ctx, cancel := context.WithTimeout(ctx, previewTime)
	defer cancel()
	if err := o.session.Fleet().Query(ctx, host, report, &observed.Found); err != nil {
		observed.Failure = err.Error()
	}
	return observed
}
