package server

import (
	"context"
	"errors"
	"fmt"

	"google.golang.org/grpc"

	"github.com/kubewright/kubewright/internal/host/owned"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kinds"
	"github.com/kubewright/kubewright/internal/resource/protocol"
)

// Apply applies a step's resources in order. The current resource is finished even if the client disconnects.
func (a *server) Apply(r *protocol.ApplyRequest, stream grpc.ServerStream) (err error) {
	done, err := a.beginWithHostLock()
	if err != nil {
		return err
	}
	defer done()

	decoded, err := decodeStep(r.Step)
	if err != nil {
		return explainError(err)
	}
	env := a.env()
	// Interrupt resources that are only waiting if the run is interrupted, or if the client cancels this call.
	callMayStart, interrupt := context.WithCancel(a.mayStart)
	defer interrupt()
	defer context.AfterFunc(stream.Context(), interrupt)()
	env.Interrupted = callMayStart.Done()

	boot, err := resource.BootID(env)
	if err != nil {
		return explainError(err)
	}

	var adopted []owned.Found
	// Resources that are already in the desired state are adopted. Record them even if a later resource fails, because
	// their original state is known only now.
	defer func() {
		if adoptErr := a.owned.Adopt(adopted); err == nil {
			err = explainError(adoptErr)
		}
	}()

	for _, res := range decoded.resources {
		if err := a.stopReason(stream); err != nil {
			return err
		}

		id := res.ID()
		endProgress := announce(env, stream, id)
		before, changed, err := a.applyResource(env, res, decoded.resources, boot)
		endProgress()
		if errors.Is(err, context.Canceled) && a.quit.Err() != nil {
			return a.stopReason(stream) // the agent is shutting down; the client did not cancel
		}
		if err != nil {
			return explainError(fmt.Errorf("%s: %w", kinds.Display(id), err))
		}

		if !changed && resource.Remembered(res) {
			adopted = append(adopted, owned.Found{Resource: res, Observed: before})
		}
		_ = stream.SendMsg(&protocol.Progress{Resource: id, Phase: protocol.End, Changed: changed})
	}
	return nil
}

// applyResource applies a resource if it differs from the desired state or has a pending restart, and verifies the
// result. It first writes the host's records: the previous state, and the restarts that the change requires of the
// other resources in step. boot is the current boot ID.
func (a *server) applyResource(env *resource.Env, r resource.Resource, step []resource.Resource,
	boot string) (before resource.Observed, changed bool, err error) {
	before, err = r.Observe(a.work, env)
	if err != nil {
		return before, false, err
	}
	if before.Blocked != "" {
		return before, false, before.Refusal()
	}

	pending, err := a.owned.Pending(r, boot)
	if err != nil {
		return before, false, err
	}
	changes := r.Diff(before)
	if len(changes) == 0 && len(pending) == 0 {
		return before, false, nil
	}

	if resource.Remembered(r) {
		if err := a.owned.Add(r, before); err != nil {
			return before, false, fmt.Errorf("recording the previous state: %w", err)
		}
	}
	if resource.Triggers(changes) || len(pending) > 0 {
		if err := a.owned.Mark(r.ID(), step, boot); err != nil {
			return before, false, fmt.Errorf("recording pending restarts: %w", err)
		}
	}

	if t, ok := r.(resource.Triggered); ok && len(pending) > 0 {
		err = t.Fire(a.work, env, pending) // its inputs have changed
	} else {
		err = r.Apply(a.work, env, before)
	}
	if err != nil {
		return before, false, err
	}
	if err := a.owned.Unmark(r.ID()); err != nil {
		return before, false, err
	}
	return before, true, a.verifyApplied(env, r)
}

// verifyApplied returns an error if a resource that was just applied still differs from the desired state.
func (a *server) verifyApplied(env *resource.Env, r resource.Resource) error {
	if v, ok := r.(resource.SelfVerifying); ok && v.VerifiesItself() {
		return nil
	}

	after, err := r.Observe(a.work, env)
	if err != nil {
		return fmt.Errorf("verifying the result: %w", err)
	}
	if after.Blocked != "" {
		return after.Refusal()
	}
	remaining := r.Diff(after)
	if len(remaining) == 0 {
		return nil
	}

	if e, ok := r.(resource.Explained); ok {
		if why := e.WhyNot(a.work, env); why != "" {
			return fmt.Errorf("applied, but the change does not persist: %s: %s", remaining[0], why)
		}
	}
	return fmt.Errorf("applied, but it still differs: %s. Check whether something else on the host reverts it: %s",
		remaining[0], resource.LikelyWriter(r.ID()))
}

// announce reports to the client that work on a resource starts, and forwards its progress messages until ended is
// called. For that time, it sets env.Progress and env.Warn.
func announce(env *resource.Env, s grpc.ServerStream, id resource.ID) (ended func()) {
	forwarded := make(chan struct{})
	// Progress messages are dropped if necessary, so that a resource never waits for the client.
	messages := make(chan *protocol.Progress, 1)
	go func() {
		defer close(forwarded)
		for m := range messages {
			_ = s.SendMsg(m)
		}
	}()

	env.Progress = func(message string) {
		select {
		case messages <- &protocol.Progress{Resource: id, Phase: protocol.At, Message: message}:
		default:
		}
	}

	env.Warn = func(message string) { // warnings are never dropped
		messages <- &protocol.Progress{Resource: id, Phase: protocol.Warn, Message: message}
	}
	_ = s.SendMsg(&protocol.Progress{Resource: id, Phase: protocol.Begin})
	return func() {
		env.Progress = nil
		env.Warn = nil
		close(messages)
		<-forwarded
	}
}
