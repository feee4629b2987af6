package server

import (
	"errors"
	"fmt"
	"io/fs"

	"google.golang.org/grpc"

	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/host/owned"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/files"
	"github.com/kubewright/kubewright/internal/resource/host/records"
	"github.com/kubewright/kubewright/internal/resource/kinds"
	"github.com/kubewright/kubewright/internal/resource/protocol"
)

// Remove undoes resources in the given order. With r.All, it resets the host: it undoes all recorded resources, and
// deletes the records. Unless r.EtcdData is set, it keeps the data of etcd members whose removal is not confirmed.
func (a *server) Remove(r *protocol.RemoveRequest, s grpc.ServerStream) error {
	done, err := a.beginWithHostLock()
	if err != nil {
		return err
	}
	defer done()

	ids := r.Resources
	if r.All {
		ids, err = a.owned.Unwanted(nil) // nothing is wanted, so this lists all resources in removal order
		if err != nil {
			return explainError(err)
		}
	}

	env := a.env()
	if r.All {
		warnAboutLeftovers(env, s)
	}

	var keep map[resource.ID]bool
	if !r.EtcdData {
		if keep, err = protectedData(env, ids); err != nil {
			return explainError(err)
		}
	}

	for _, id := range ids {
		if err := a.stopReason(s); err != nil {
			return err
		}

		endProgress := announce(env, s, id)
		if keep[id] {
			env.ReportProgress("left in place: it holds etcd data, and the removal of its member is not confirmed")
			err = a.owned.Drop(id, nil /* leftDirs */)
		} else {
			err = a.undo(env, id, r.All)
		}
		endProgress()
		if err != nil {
			return explainError(fmt.Errorf("removing %s: %w", kinds.Display(id), err))
		}
		_ = s.SendMsg(&protocol.Progress{Resource: id, Phase: protocol.End, Changed: true})
	}

	if len(ids) > 0 {
		// Make systemd forget the unit files that were removed.
		if err := env.Systemd.DaemonReload(a.work); err != nil {
			return explainError(err)
		}
	}

	if r.All {
		return a.finishReset(env)
	}
	return nil
}

// warnAboutLeftovers tells the client what a reset cannot undo, because the record of it is damaged.
func warnAboutLeftovers(env *resource.Env, s grpc.ServerStream) {
	for _, f := range records.ForUndo() {
		if state, _ := f.Read(env); state == facts.RecordDamaged {
			message, _ := f.Explain(state)
			id := records.Repair{Path: f.Path}.ID()
			_ = s.SendMsg(&protocol.Progress{Resource: id, Phase: protocol.Warn, Message: message})
		}
	}
}

// finishReset removes Kubewright's own directory, and marks the host as reset.
func (a *server) finishReset(env *resource.Env) error {
	if err := env.Files.RemoveAll(resource.Dir); err != nil {
		return explainError(fmt.Errorf("removing %s: %w", resource.Dir, err))
	}

	a.mu.Lock()
	defer a.mu.Unlock()
	a.reset = true
	return nil
}

// undo removes a resource that Kubewright installed, and deletes its record. During a reset, it keeps the records of
// UndoFirst resources, which stand for Pods. If the reset is interrupted and the host is then repaired, those Pods run
// again, and the next reset needs the records to stop them.
func (a *server) undo(env *resource.Env, id resource.ID, resetting bool) error {
	entry, err := a.owned.Entry(id)
	if err != nil || entry == nil {
		return err
	}
	r, err := kinds.Decode(entry.Resource)
	if err != nil {
		return err
	}

	// A found resource, which existed before Kubewright, stays in place. Only the content added to it is removed.
	if filler, ok := r.(resource.Filler); ok && entry.Found {
		if err := filler.Empty(a.work, env, entry.Previous); err != nil {
			return err
		}
	}
	if err := a.markReaders(env, id); err != nil {
		return err
	}

	var nonEmptyDirs []string
	if !entry.Found {
		if nonEmptyDirs, err = a.restorePrevious(env, r, entry); err != nil {
			return err
		}
	}

	// A service that ran before Kubewright keeps running, and must pick up its restored inputs.
	if service, ok := r.(resource.Triggered); ok && len(service.TriggeredBy()) > 0 && service.Ran(entry.Previous) {
		if err := service.Refire(a.work, env); err != nil {
			return err
		}
	}
	if err := a.owned.Unmark(id); err != nil {
		return err
	}

	if resetting && kinds.TraitsOf(id).UndoOrder == resource.UndoFirst {
		return nil
	}
	return a.owned.Drop(id, nonEmptyDirs)
}

// markReaders records that the remaining services that read a resource must be restarted.
func (a *server) markReaders(env *resource.Env, id resource.ID) error {
	readers, err := a.owned.Resources()
	if err != nil {
		return err
	}
	boot, err := resource.BootID(env)
	if err != nil {
		return err
	}
	return a.owned.Mark(id, readers, boot)
}

// restorePrevious returns a resource to its recorded state, and removes the directories that were created for it. It
// keeps and returns those that are not empty.
func (a *server) restorePrevious(env *resource.Env, r resource.Resource, entry *owned.Entry) ([]string, error) {
	if undoer, ok := r.(resource.Undoer); ok {
		if err := undoer.Undo(a.work, env, entry.Previous); err != nil {
			return nil, err
		}
	}

	var nonEmpty []string
	for _, dir := range entry.Directories {
		empty, err := removeEmpty(env.Files, dir)
		if err != nil {
			return nil, err
		}
		if !empty {
			nonEmpty = append(nonEmpty, dir)
		}
	}
	return nonEmpty, nil
}

// removeEmpty removes a directory if it is empty.
func removeEmpty(files resource.Files, dir string) (empty bool, err error) {
	names, err := files.List(dir)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return true, nil
	case err != nil || len(names) > 0:
		return false, err
	}
	return true, files.Remove(dir)
}

// disruptiveRemovals returns the removals that stop something: units, Pods, and files such as manifests.
func (a *server) disruptiveRemovals(removals []resource.ID) ([]resource.ID, error) {
	var ids []resource.ID
	for _, id := range removals {
		e, err := a.owned.Entry(id)
		if err != nil {
			return nil, err
		}
		if e == nil || e.Found {
			continue // not installed by Kubewright, so the removal leaves it in place
		}

		r, _ := kinds.Decode(e.Resource) // undo reports an unknown kind
		stopsPods := kinds.TraitsOf(id).UndoOrder == resource.UndoFirst
		_, stopsUnit := r.(resource.Triggered)
		file, _ := r.(files.File) // the zero File for any other kind
		if stopsPods || stopsUnit || file.Disturbs {
			ids = append(ids, id)
		}
	}
	return ids, nil
}
