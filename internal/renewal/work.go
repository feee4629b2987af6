package renewal

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/kubewright/kubewright/internal/agent"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/credential"
	"github.com/kubewright/kubewright/internal/resource/kinds"
)

// leaf is a resource with a certificate in one of its files.
type leaf interface {
	resource.Resource
	resource.Certified
	resource.Keeper
}

// work is what a host has to do at one moment.
type work struct {
	Settings
	leaves, readers []resource.Resource
	restarts        agent.Restarts
	due             []leaf
	// urgent says that it cannot wait for etcd to come back: half of the time for renewal is over, or a program still
	// runs with a certificate that was replaced.
	urgent bool
	// oldServer says that the API server has to restart.
	oldServer bool
}

func (w work) none() bool { return len(w.due) == 0 && !w.urgent && !w.oldServer }

// look finds the work, and writes nothing.
func look(ctx context.Context, env *resource.Env) (w work, err error) {
	if w.Settings, err = readSettings(env); err != nil {
		return w, err
	}
	if w.leaves, err = decodeAll(w.Certificates, kinds.Decode); err != nil {
		return w, err
	}
	if w.readers, err = decodeAll(w.Readers, kinds.Decode); err != nil {
		return w, err
	}
	if w.restarts, err = agent.OpenRestarts(env); err != nil {
		return w, err
	}
	for _, r := range w.readers {
		by, err := w.owed(r)
		if err != nil {
			return w, err
		}
		w.urgent = w.urgent || len(by) > 0
	}
	w.oldServer = ranTooLong(ctx, env, w.APIServer)
	err = w.findDue(ctx, env)
	return w, err
}

// findDue goes by age alone. Any other difference is for an apply: one that was interrupted may have changed a
// certificate, and not yet the settings.
func (w *work) findDue(ctx context.Context, env *resource.Env) error {
	found, err := credential.CertificatesReport{}.Look(ctx, env)
	if err != nil {
		return err
	}
	for _, c := range found.([]credential.CertificateFound) {
		left, life := c.Until.Sub(env.Kernel.Now()), c.Until.Sub(c.From)
		if c.Problem != "" || left >= life/3 {
			continue
		}
		for _, r := range w.leaves {
			l, ok := r.(leaf)
			if !ok || !slices.Contains(l.Keeps(), c.Path) {
				continue
			}
			if _, byKubelet := l.(credential.KubeletIdentity); !byKubelet || left < 0 {
				w.due, w.urgent = append(w.due, l), w.urgent || left < life/6
			}
		}
	}
	return nil
}

// owed is what a reader has to restart for, if a certificate is among it. Other restarts are for an apply.
func (w work) owed(reader resource.Resource) ([]resource.ID, error) {
	by, err := w.restarts.Owed(reader)
	if !slices.ContainsFunc(w.leaves, func(l resource.Resource) bool { return slices.Contains(by, l.ID()) }) {
		return nil, err
	}
	return by, err
}

// do renews all that is due, and then restarts what has to. One that fails does not keep the others from it.
func (w work) do(ctx context.Context, env *resource.Env) (restarted bool, failed error) {
	for _, l := range w.due {
		if err := w.renew(ctx, *env, l); err != nil {
			failed = errors.Join(failed, fmt.Errorf("renewing %s: %w", l.ID(), err))
		} else {
			env.Tell("renewed " + l.ID().String())
		}
	}
	for _, r := range w.readers {
		by, err := w.owed(r)
		if t, ok := r.(resource.Triggered); ok && len(by) > 0 {
			env.Tell("restarting " + r.ID().Name)
			if err = t.Fire(ctx, env, by); err == nil {
				restarted, err = true, w.restarts.Done(r.ID())
			}
		}
		if err != nil {
			failed = errors.Join(failed, fmt.Errorf("restarting %s: %w", r.ID().Name, err))
		}
	}
	if w.oldServer {
		env.Tell("restarting " + w.APIServer.Name)
		return true, errors.Join(failed, resource.EndStaticPod(ctx, env, w.APIServer))
	}
	return restarted, failed
}

func (w work) renew(ctx context.Context, env resource.Env, l leaf) error {
	env.Sign = func(ctx context.Context, of resource.ID, request []byte) (certificate []byte, err error) {
		if len(w.Signers) > 0 {
			certificate, err = w.askSigners(ctx, &env, question{of, request})
		} else {
			certificate, err = sign(&env, l.Requested(), request)
		}
		if err != nil {
			return nil, err
		}
		// Before it is written, but no earlier: what cannot be signed must not restart its readers at every attempt.
		return certificate, w.restarts.Owe(of, w.readers)
	}
	return resource.Ensure(ctx, &env, l)
}
