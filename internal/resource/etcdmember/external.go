package etcdmember

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"strings"
	"sync"

	"github.com/kubewright/kubewright/internal/client/etcd"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/credential"
	"github.com/kubewright/kubewright/internal/resource/host/systemd"
)

// ExternalDir holds a control plane node's credentials for an external etcd: ca.crt, client.crt and client.key.
const ExternalDir = credential.PKIDir + "/etcd-external"

// External describes how to connect to an external etcd.
type External struct {
	// Endpoints are the members' client URLs: "https://etcd1.example.com:2379".
	Endpoints []string `json:"endpoints"`
	// Prefix is the prefix of the keys that the API servers store: "/registry".
	Prefix string `json:"prefix"`
	// Access holds the credentials. If it is nil, the host's files in ExternalDir are used.
	Access *ExternalAccess `json:"access,omitempty"`
}

// ExternalAccess holds the CA and client credentials for an external etcd, as PEM. It is sent only to control plane
// nodes.
type ExternalAccess struct {
	CA          []byte `json:"authority"`
	Certificate []byte `json:"certificate"`
	Key         []byte `json:"key"`
}

// queryAll queries all endpoints concurrently.
func (e External) queryAll(ctx context.Context, env *resource.Env) ([]etcd.Server, error) {
	config, err := e.tls(env)
	if err != nil {
		return nil, fmt.Errorf("cannot load the credentials for the external etcd: %w", err)
	}
	servers := make([]etcd.Server, len(e.Endpoints))
	var all sync.WaitGroup
	for i, at := range e.Endpoints {
		all.Go(func() { servers[i] = etcd.QueryServer(ctx, config.Clone(), at, e.Prefix) })
	}
	all.Wait()
	return servers, ctx.Err()
}

func (e External) tls(env *resource.Env) (*tls.Config, error) {
	if e.Access == nil {
		return systemd.HTTPAnswers{CA: ExternalDir + "/ca.crt", Certificate: ExternalDir + "/client"}.TLS(env)
	}
	pair, err := tls.X509KeyPair(e.Access.Certificate, e.Access.Key)
	if err != nil {
		return nil, fmt.Errorf("invalid client certificate or key: %w", err)
	}
	c := &tls.Config{RootCAs: x509.NewCertPool(), Certificates: []tls.Certificate{pair}, MinVersion: tls.VersionTLS12}
	if !c.RootCAs.AppendCertsFromPEM(e.Access.CA) {
		return nil, errors.New("the CA is not a valid PEM certificate")
	}
	return c, nil
}

// ExternalReport checks an external etcd from the host. Its result has one etcd.Server per endpoint, in the same order.
type ExternalReport struct{ External }

// ID is the same on every host. It shows whether the credentials come from the host's files or from the cluster file.
func (r ExternalReport) ID() resource.ID {
	if r.Access != nil {
		return resource.ID{Kind: "external-etcd", Name: "cluster file"}
	}
	return resource.ID{Kind: "external-etcd", Name: "machine"}
}

// Look queries each endpoint once, with a timeout of a few seconds.
func (r ExternalReport) Look(ctx context.Context, env *resource.Env) ([]etcd.Server, error) {
	return r.queryAll(ctx, env)
}

// ExternalAnswers checks that the host can reach at least one member of an external etcd that has quorum.
type ExternalAnswers struct{ External }

// ID is the same on every host.
func (p ExternalAnswers) ID() resource.ID {
	return resource.ID{Kind: "external-etcd-answers", Name: "machine"}
}

// Escalation returns advice, because Kubewright does not manage an external etcd.
func (p ExternalAnswers) Escalation(condition.Condition) resource.Escalation {
	return resource.Escalation{Advice: "Check that the external etcd has a quorum, and that this host can reach it " +
		"with the endpoints and certificates in etcd.external"}
}

// Check queries each endpoint once.
func (p ExternalAnswers) Check(ctx context.Context, env *resource.Env) (condition.Condition, error) {
	servers, err := p.queryAll(ctx, env)
	if err != nil {
		return condition.Condition{}, err
	}
	var why []string
	for _, s := range servers {
		if s.Unhealthy == "" {
			return condition.Condition{}, nil
		}
		why = append(why, s.URL+": "+s.Unhealthy)
	}
	return condition.New(condition.NotReady, "etcd", "external etcd: "+strings.Join(why, "; ")), nil
}
