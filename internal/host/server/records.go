package server

import (
	"context"

	"github.com/kubewright/kubewright/internal/host/lock"
	"github.com/kubewright/kubewright/internal/host/owned"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/probe/installed"
)

// hostRecords implements resource.Records.
type hostRecords struct{ agent *server }

func (r hostRecords) Installed() ([]resource.Resource, error) {
	return owned.Installed(r.agent.options.Env.Files)
}

func (r hostRecords) Busy() bool {
	r.agent.mu.Lock()
	isHolder := r.agent.release != nil
	r.agent.mu.Unlock()

	file, isFile := r.agent.options.Lock.(lock.File)
	return !isHolder && isFile && file.Held()
}

// refreshRecord updates the record of a resource that is in its desired state, if the host contradicts that record.
// This happens when a user makes the same change on the host and in the cluster file. No step runs then, so status
// would report the difference forever. It does nothing unless the agent holds the host's lock.
//
// Errors are ignored, because a full disk must not keep a repair from being planned. The next run tries again.
func (a *server) refreshRecord(ctx context.Context, env *resource.Env, r resource.Resource, o resource.Observed) {
	if !resource.Remembered(r) {
		return
	}
	done, err := a.beginWithHostLock()
	if err != nil {
		return
	}
	defer done()

	recorded, _ := a.owned.Superseded(r)
	if recorded == nil {
		return
	}
	comparison := installed.Compare(ctx, env, []resource.Resource{recorded}, installed.Everything)
	if len(comparison.Differences)+len(comparison.Overrides) > 0 {
		_ = a.owned.Adopt([]owned.Found{{Resource: r, Observed: o}})
	}
}
