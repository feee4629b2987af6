package engine

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster/history"
)

// recordTime limits how long a command waits for hosts to store an action.
const recordTime = 10 * time.Second

// RecordAction stores an action on the session's control plane nodes, even after an interrupt. It takes no locks. One
// copy is enough, so it returns an error only if no host has stored the action. If the hosts belong to no cluster, it
// stores nothing and returns nil.
func (s *Session) RecordAction(ctx context.Context, action history.Action) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), recordTime)
	defer cancel()

	hosts := s.Cluster().With(v1alpha1.ControlPlane)
	stored := make([]bool, len(hosts))
	errs := make([]error, len(hosts))
	var writers sync.WaitGroup
	for i, h := range hosts {
		writers.Go(func() {
			stored[i], errs[i] = s.fleet.RecordActions(ctx, h.Name, s.Cluster().Name, history.Actions{action})
		})
	}
	writers.Wait()

	if slices.Contains(stored, true) {
		return nil
	}
	return errors.Join(errs...)
}

// copyActions implements Recorder.CopyActions.
func (s *Session) copyActions(ctx context.Context, host string, actions history.Actions) error {
	c, err := s.fleet.Connected(ctx, host)
	if err == nil {
		_, err = c.RecordActions(ctx, s.Cluster().Name, actions)
	}
	return err
}
