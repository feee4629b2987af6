package fleet

import (
	"context"
	"sync"
	"time"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/engine/agent"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
)

// Query requests one report from a host, reconnecting if necessary, and decodes the result into a pointer.
func (f *Fleet) Query[T any](ctx context.Context, host string, r resource.ReportOf[T], result *T) error {
	return f.Exchange(ctx, host, r, result)
}

// Exchange is Query without types, for use behind interfaces, which cannot have generic methods.
func (f *Fleet) Exchange(ctx context.Context, host string, r resource.Report, result any) error {
	client, err := f.Reconnected(ctx, host)
	if err != nil {
		return err
	}
	return client.Exchange(ctx, r, result)
}

// Differing returns those of the given resources that are known to differ from their desired state on a host.
func (f *Fleet) Differing(ctx context.Context, host string, all []resource.Resource) ([]resource.Resource, error) {
	client, err := f.Reconnected(ctx, host)
	if err != nil {
		return nil, err
	}
	found, err := client.Observe(ctx, []plan.Step{{Resources: all}})
	return lists.Filter(all, func(r resource.Resource) bool {
		o, reported := found.Resources[r.ID().String()]
		return reported && o.State != resource.Unknown && len(r.Diff(o)) > 0
	}), err
}

// Login connects to a host as the next command would, and disconnects again. An open connection proves little, because
// it outlives changes to sshd, sudo and firewalls. The error is an *agent.LostError if that connection is lost too.
func (f *Fleet) Login(ctx context.Context, host string) error {
	existing, err := f.Reconnected(ctx, host)
	if err != nil {
		return &agent.LostError{Host: host, Err: err}
	}
	stream, err := f.connect(ctx, f.members[host].host, func(string) {})
	switch {
	case err == nil:
		_ = stream.Close() // the agent has started, which is all that matters
	case !existing.Alive():
		return &agent.LostError{Host: host, Err: err}
	}
	return err
}

// Look requests reports from a host within a time limit. It does not reconnect.
func (f *Fleet) Look(ctx context.Context, host string, limit time.Duration, reports ...resource.Report) (
	resource.Found, error) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	client, err := f.Connected(ctx, host)
	if err != nil {
		return resource.Found{}, err
	}
	return client.Look(ctx, reports)
}

// CollectReports requests reports from hosts, within a time limit for each. It returns the results and the errors, both
// by host.
func (f *Fleet) CollectReports(ctx context.Context, reports map[string][]resource.Report, timeout time.Duration) (
	results map[string]resource.Found, failures map[string]string,
) {
	results = map[string]resource.Found{}
	failures = map[string]string{}
	var mu sync.Mutex
	_ = f.Each(ctx, func(name string) { // the caller checks its context
		if len(reports[name]) == 0 {
			return
		}
		result, err := f.Look(ctx, name, timeout, reports[name]...)
		mu.Lock()
		defer mu.Unlock()
		results[name] = result
		if err != nil {
			failures[name] = err.Error()
		}
	})
	return results, failures
}
