package operation

import (
	"context"
	"fmt"

	"github.com/kubewright/kubewright/internal/engine"
)

// untilAPI runs the stages of a restore until the API servers serve the backup.
type untilAPI struct{ restoration }

// Next returns the round of the current stage. The round that starts the API servers is the last.
func (u untilAPI) Next(v engine.Snapshot) (engine.Round, error) {
	round, err := u.restoration.Next(v)
	round.Then = nil
	if u.stage < startAPI {
		round.Then = untilAPI{u.at(u.stage + 1)}
	}
	return round, err
}

// runConfirmed runs the stages that follow the confirmation. It deletes the bindings of revoked credentials as soon as
// the API serves the backup.
func (r restoration) runConfirmed(ctx context.Context, s *engine.Session) error {
	if _, err := s.Run(ctx, untilAPI{r.at(stopCluster)}, engine.Hooks{}); err != nil {
		return err
	}
	if err := s.Refresh(ctx); err != nil {
		return err
	}

	// A webhook may reject changes until its Pods run, so a failure must not keep the controllers from starting.
	accessErr := RestoreAccess(ctx, s, r.taken)
	if _, err := s.Run(ctx, r.at(pruneStaleState), engine.Hooks{Verify: verifyPodNetwork(s)}); err != nil {
		return err
	}
	if accessErr == nil {
		return nil
	}
	if err := RestoreAccess(ctx, s, r.taken); err != nil {
		return &revokedAccessError{err}
	}
	return nil
}

// revokedAccessError reports a finished restore that has brought back the bindings of revoked credentials.
type revokedAccessError struct{ cause error }

func (e *revokedAccessError) Error() string {
	return fmt.Sprintf("the cluster is restored, but revoked credentials may work again: %v. Fix the cause, find "+
		"them with \"kubewright access list\", and run \"kubewright access revoke\" for each", e.cause)
}

func (e *revokedAccessError) Unwrap() error { return e.cause }
