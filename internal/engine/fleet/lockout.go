package fleet

import (
	"context"
	"errors"
	"io"
	"sync"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/engine/agent"
)

// WithoutLockout returns a Connect that stops contacting a host once its sudo has rejected the password. A command that
// refreshes, such as the dashboard, would otherwise repeat the same typo until PAM locks the account. A host that has
// accepted the password before is retried, because its directory service may still be starting after a reboot.
func WithoutLockout(connect Connect) Connect {
	var accepted, rejections sync.Map // by host name; the values of rejections are errors
	return func(ctx context.Context, h v1alpha1.Host, progress func(string)) (io.ReadWriteCloser, error) {
		if rejection, found := rejections.Load(h.Name); found {
			return nil, rejection.(error)
		}

		stream, err := connect(ctx, h, progress)
		if err == nil {
			accepted.Store(h.Name, true)
			return stream, nil
		}

		failure, isLaunchError := errors.AsType[*agent.LaunchError](err)
		_, acceptedBefore := accepted.Load(h.Name)
		if isLaunchError && failure.Reason == agent.WrongPassword && !acceptedBefore {
			rejections.Store(h.Name, err)
		}
		return nil, err
	}
}
