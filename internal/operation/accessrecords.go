package operation

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster/access"
	"github.com/kubewright/kubewright/internal/cluster/rotation"
	"github.com/kubewright/kubewright/internal/engine"
	"github.com/kubewright/kubewright/internal/engine/agent"
	"github.com/kubewright/kubewright/internal/engine/event"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
	"github.com/kubewright/kubewright/internal/resource/kube/useraccess"
)

// accessRecords is one command's view of the credentials. It needs no host locks.
type accessRecords struct {
	access.Observation
	session *engine.Session
	// hosts lists the control plane nodes whose records were read. failures has an error for each of the others.
	hosts    []string
	failures []error
	// otherBindings is useraccess.Bindings.BySubject.
	otherBindings map[string][]string
}

// readAccessRecords merges the records of the control plane nodes. It fails if none can be read.
func readAccessRecords(ctx context.Context, s *engine.Session) (*accessRecords, error) {
	r := &accessRecords{session: s}
	r.Now = time.Now()
	hosts, missing := s.Facts()
	for _, h := range s.Cluster().With(v1alpha1.ControlPlane) {
		f, connected := hosts[h.Name]
		if !connected {
			r.failures = append(r.failures, errors.New(missing.Messages()[h.Name]))
			continue
		}
		if f.Identity.Cluster == "" && !f.Kubernetes.API {
			continue // the host has not joined yet
		}

		var stored useraccess.Records
		if err := r.query(ctx, h.Name, useraccess.RecordsReport{}, &stored); err != nil {
			r.failures = append(r.failures, err)
			continue
		}
		if stored.Damaged {
			r.warn(fmt.Sprintf("%s: ignoring %s, which is damaged; the next kubeconfig or revocation replaces it",
				h.Name, useraccess.RecordsFile))
		}

		r.hosts = append(r.hosts, h.Name)
		r.Records = access.Merge(r.Records, stored.Credentials)
		r.RetiredCAs = append(r.RetiredCAs, f.Kubernetes.Keys.Key(rotation.Kubernetes).Retired...)
		// Use the earliest clock, so that a single wrong one cannot expire valid credentials.
		if f.Clock.Before(r.Now) {
			r.Now = f.Clock
		}
	}

	if len(r.hosts) == 0 {
		const noRecords = "no control plane node of an installed cluster is reachable"
		return nil, errors.Join(append([]error{errors.New(noRecords)}, r.failures...)...)
	}
	return r, nil
}

// store adds credentials to the records, and writes all records to the hosts. It fails only if no host has them.
func (r *accessRecords) store(ctx context.Context, credentials ...access.Credential) error {
	r.Records = access.Merge(r.Records, credentials)
	var failures []error
	for _, host := range r.hosts {
		if err := r.query(ctx, host, useraccess.Store{Credentials: r.Records, Now: r.Now}, &struct{}{}); err != nil {
			failures = append(failures, err)
		}
	}

	if len(failures) == len(r.hosts) {
		return fmt.Errorf("storing the records of credentials: %w", errors.Join(failures...))
	}
	r.failures = append(r.failures, failures...)
	return nil
}

// readBindings reads the role bindings from the API.
func (r *accessRecords) readBindings(ctx context.Context) error {
	var found useraccess.Bindings
	err := r.session.WithAPI(ctx, func(client *agent.Client, _ v1alpha1.Host, api kubeapi.API) error {
		return client.Query(ctx, useraccess.BindingsReport{API: api}, &found)
	})
	r.Bindings = found.Credentials
	r.BindingsKnown = err == nil
	r.otherBindings = found.BySubject
	return err
}

// bind creates the bindings of a credential.
func (r *accessRecords) bind(ctx context.Context, c access.Credential) error {
	if !c.Revocable() {
		return nil
	}
	return r.session.WithAPI(ctx, func(client *agent.Client, _ v1alpha1.Host, api kubeapi.API) error {
		return client.Query(ctx, useraccess.Bind{API: api, Credential: c}, &struct{}{})
	})
}

// unbind deletes bindings.
func (r *accessRecords) unbind(ctx context.Context, bindings []access.Binding) error {
	if len(bindings) == 0 {
		return nil
	}
	return r.session.WithAPI(ctx, func(client *agent.Client, _ v1alpha1.Host, api kubeapi.API) error {
		return client.Query(ctx, useraccess.Unbind{API: api, Bindings: bindings}, &struct{}{})
	})
}

// deleteObsolete deletes the bindings of all revoked and expired credentials.
func (r *accessRecords) deleteObsolete(ctx context.Context) error {
	if err := r.readBindings(ctx); err != nil {
		return err
	}
	return r.unbind(ctx, access.Obsolete(r.Records, r.Bindings, r.Now))
}

func (r *accessRecords) query[T any](ctx context.Context, host string, report resource.ReportOf[T], result *T) error {
	client, err := r.session.Fleet().Connected(ctx, host)
	if err == nil {
		err = client.Query(ctx, report, result)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", host, err)
	}
	return nil
}

func (r *accessRecords) warn(message string) {
	r.session.Fleet().Event(event.Event{Kind: event.Warning, Message: message})
}
