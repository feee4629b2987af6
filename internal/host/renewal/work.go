package renewal

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/kubewright/kubewright/internal/host/owned"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/credential"
	"github.com/kubewright/kubewright/internal/resource/kinds"
)

// leaf is a resource that manages a file with a leaf certificate.
type leaf interface {
	resource.Resource
	resource.Certified
	resource.Keeper
}

// work describes the renewals and restarts that are currently due on a host.
type work struct {
	Settings
	leaves, readers []resource.Resource
	restarts        owned.Restarts
	due             []leaf
	// urgent is true if renewal cannot wait for etcd to become available: half of a certificate's renewal window has
	// passed, or a process still uses a certificate that has been replaced.
	urgent bool
	// oldServer is true if the API server has exceeded maxUptime and must restart.
	oldServer bool
}

func (w work) none() bool { return len(w.due) == 0 && !w.urgent && !w.oldServer }

// findWork determines what is due, without changing anything.
func findWork(ctx context.Context, env *resource.Env) (w work, err error) {
	if w.Settings, err = readSettings(env); err != nil {
		return w, err
	}
	if w.leaves, err = decodeAll(w.Certificates, kinds.Decode); err != nil {
		return w, err
	}
	if w.readers, err = decodeAll(w.Readers, kinds.Decode); err != nil {
		return w, err
	}
	if w.restarts, err = owned.OpenRestarts(env); err != nil {
		return w, err
	}

	for _, r := range w.readers {
		by, err := w.pendingTriggers(r)
		if err != nil {
			return w, err
		}
		w.urgent = w.urgent || len(by) > 0
	}

	w.oldServer = ranTooLong(ctx, env, w.APIServer)
	err = w.findDue(ctx, env)
	return w, err
}

// findDue selects certificates by remaining lifetime only. All other differences are left to apply, because an
// interrupted apply may have changed a certificate without updating the settings.
func (w *work) findDue(ctx context.Context, env *resource.Env) error {
	found, err := credential.CertificatesReport{}.Look(ctx, env)
	if err != nil {
		return err
	}

	for _, c := range found.([]credential.CertificateFound) {
		left := c.Until.Sub(env.Kernel.Now())
		life := c.Until.Sub(c.From)
		if c.Problem != "" || left >= life/3 {
			continue
		}

		for _, r := range w.leaves {
			l, ok := r.(leaf)
			if !ok || !slices.Contains(l.Keeps(), c.Path) {
				continue
			}
			if _, byKubelet := l.(credential.KubeletIdentity); !byKubelet || left < 0 {
				w.due = append(w.due, l)
				w.urgent = w.urgent || left < life/6
			}
		}
	}
	return nil
}

// pendingTriggers returns the changes that reader still has to restart for, but only if one of them is a certificate.
// Other pending restarts are left to apply.
func (w work) pendingTriggers(reader resource.Resource) ([]resource.ID, error) {
	by, err := w.restarts.Owed(reader)
	if !slices.ContainsFunc(w.leaves, func(l resource.Resource) bool { return slices.Contains(by, l.ID()) }) {
		return nil, err
	}
	return by, err
}

// do renews all due certificates and then restarts their readers. It continues after a failure and returns all errors.
func (w work) do(ctx context.Context, env *resource.Env) (restarted bool, failed error) {
	for _, l := range w.due {
		if err := w.renew(ctx, *env, l); err != nil {
			failed = errors.Join(failed, fmt.Errorf("renewing %s: %w", l.ID(), err))
		} else {
			env.ReportProgress("renewed " + l.ID().String())
		}
	}

	for _, r := range w.readers {
		by, err := w.pendingTriggers(r)
		if t, ok := r.(resource.Triggered); ok && len(by) > 0 {
			env.ReportProgress("restarting " + r.ID().Name)
			if err = t.Fire(ctx, env, by); err == nil {
				restarted = true
				err = w.restarts.Done(r.ID())
			}
		}
		if err != nil {
			failed = errors.Join(failed, fmt.Errorf("restarting %s: %w", r.ID().Name, err))
		}
	}

	if w.oldServer {
		env.ReportProgress("restarting " + w.APIServer.Name)
		return true, errors.Join(failed, resource.StopStaticPod(ctx, env, w.APIServer))
	}
	return restarted, failed
}

func (w work) renew(ctx context.Context, env resource.Env, l leaf) error {
	env.Sign = func(ctx context.Context, of resource.ID, request []byte) (certificate []byte, err error) {
		if len(w.Signers) > 0 {
			certificate, err = w.requestFromSigners(ctx, &env, signRequest{of, request})
		} else {
			certificate, err = sign(&env, l.Requested(), request)
		}
		if err != nil {
			return nil, err
		}
		// Record the pending restart before the certificate is written, but only after signing succeeded. Otherwise a
		// certificate that cannot be signed would restart its readers on every attempt.
		return certificate, w.restarts.Owe(of, w.readers)
	}
	return resource.Ensure(ctx, &env, l)
}
