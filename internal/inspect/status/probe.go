package status

import (
	"context"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/engine"
	"github.com/kubewright/kubewright/internal/inspect/proof"
)

// Probe is like Collect, but then tests every reachable node with a Pod, and the cluster with a new Service.
func Probe(ctx context.Context, s *engine.Session) (Status, error) {
	v, err := collect(ctx, s)
	if err != nil {
		return Status{}, err
	}
	nodes := lists.Filter(cluster.Names(v.cluster.Nodes()),
		func(name string) bool { return v.apiHost != "" && v.unreachable(name) == "" })
	v.survey = new(proof.NewTester(s.Fleet(), v.cluster, v.hosts).Survey(ctx, nodes))
	return v.status(), ctx.Err()
}

// addProofFindings reports the hosts at which a rollout stopped, and those that did not pass the test of Probe.
func (c *checker) addProofFindings() {
	for _, f := range proof.Findings(c.cluster, c.hosts) {
		c.failWith(f.Host, f.Condition(), f.Remedy)
	}
	if c.survey != nil {
		c.add(c.survey.Findings...)
	}
}
