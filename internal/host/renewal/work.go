package renewal

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/kubewright/kubewright/internal/host/owned"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/credential"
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
	// restartAPIServer is true if the API server has exceeded maxUptime and must restart.
	restartAPIServer bool
}

func (w work) isEmpty() bool { return len(w.due) == 0 && !w.urgent && !w.restartAPIServer }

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
		triggers, err := w.pendingTriggers(r)
		if err != nil {
			return w, err
		}
		w.urgent = w.urgent || len(triggers) > 0 // the reader still uses a certificate that has been replaced
	}

	w.restartAPIServer = ranTooLong(ctx, env, w.APIServer)
	err = w.findDue(ctx, env)
	return w, err
}

// findDue adds the certificates in the last third of their lifetime to w.due, and sets w.urgent for one in the last
// sixth. All other differences are left to apply, because an interrupted apply may have changed a certificate without
// updating the settings.
func (w *work) findDue(ctx context.Context, env *resource.Env) error {
	certificates, err := credential.CertificatesReport{}.Look(ctx, env)
	if err != nil {
		return err
	}

	for _, certificate := range certificates {
		remaining := certificate.Until.Sub(env.Kernel.Now())
		lifetime := certificate.Until.Sub(certificate.From)
		if certificate.Problem != "" || remaining >= lifetime/3 {
			continue
		}

		// Find the resource that manages this certificate's file.
		for _, r := range w.leaves {
			l, ok := r.(leaf)
			if !ok || !slices.Contains(l.Keeps(), certificate.Path) {
				continue
			}
			// The kubelet renews its own certificate, but cannot once it has expired.
			if _, renewedByKubelet := l.(credential.KubeletIdentity); !renewedByKubelet || remaining < 0 {
				w.due = append(w.due, l)
				w.urgent = w.urgent || remaining < lifetime/6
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

// do renews all due certificates, and then restarts the services and Pods that read them, and an API server that has
// run for too long. It continues after a failure and returns all errors.
func (w work) do(ctx context.Context, env *resource.Env) (restarted bool, errs error) {
	for _, l := range w.due {
		if err := w.renew(ctx, *env, l); err != nil {
			errs = errors.Join(errs, fmt.Errorf("renewing %s: %w", kinds.Display(l.ID()), err))
		} else {
			env.ReportProgress("renewed " + kinds.Display(l.ID()))
		}
	}

	for _, reader := range w.readers {
		triggers, err := w.pendingTriggers(reader) // the certificates that were replaced since its last restart
		if triggered, ok := reader.(resource.Triggered); ok && len(triggers) > 0 {
			env.ReportProgress("restarting " + reader.ID().Name)
			err = triggered.Fire(ctx, env, triggers)
			if err == nil {
				restarted = true
				err = w.restarts.Done(reader.ID())
			}
		}
		if err != nil {
			errs = errors.Join(errs, fmt.Errorf("restarting %s: %w", reader.ID().Name, err))
		}
	}

	if w.restartAPIServer {
		env.ReportProgress("restarting " + w.APIServer.Name)
		// The kubelet starts the stopped Pod again.
		return true, errors.Join(errs, resource.StopStaticPod(ctx, env, w.APIServer))
	}
	return restarted, errs
}

// renew replaces one certificate. A host without CA keys sends the request to a control plane node. env is a copy,
// because renew replaces its Sign function.
func (w work) renew(ctx context.Context, env resource.Env, l leaf) error {
	env.Sign = func(ctx context.Context, of resource.ID, request []byte) (certificate []byte, err error) {
		if len(w.Signers) > 0 {
			certificate, err = w.requestFromSigners(ctx, &env, signRequest{Of: of, Request: request})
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
