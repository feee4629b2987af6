package proof

import (
	"context"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
	"github.com/kubewright/kubewright/internal/resource/probe/kubehealth"
)

// LeaseHolders implements run.Options.LeaseHolders. It returns the hosts that run the leading controller manager or
// scheduler, or none if the API does not respond promptly.
func (p *Prover) LeaseHolders(ctx context.Context) (hosts []string) {
	ctx, cancel := context.WithTimeout(ctx, resource.AnswerTime)
	defer cancel()

	t := p.tester
	var leases []kubehealth.Lease
	_ = t.queryAPI(ctx, anyControlPlane, queryTime, &leases, func(api kubeapi.API) kubehealth.LeasesReport {
		return kubehealth.LeasesReport{API: api, Elections: []kubehealth.Election{
			kubehealth.ElectionOf("kube-controller-manager", t.cluster.ControllerManager.ExtraArgs),
			kubehealth.ElectionOf("kube-scheduler", t.cluster.Scheduler.ExtraArgs)}}
	})

	for _, h := range t.cluster.With(v1alpha1.ControlPlane) {
		// The identity of a holder is its host name, "_" and a UUID.
		holds := func(l kubehealth.Lease) bool { return strings.HasPrefix(l.Holder, t.hosts[h.Name].Hostname+"_") }
		if slices.ContainsFunc(leases, holds) {
			hosts = append(hosts, h.Name)
		}
	}
	return hosts
}
