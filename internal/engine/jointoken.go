package engine

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/engine/event"
	"github.com/kubewright/kubewright/internal/engine/run"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
)

// An interrupted run waits for the deletion of its join token, so the attempts are short and few.
const (
	tokenDeletionTime     = 5 * time.Second
	tokenDeletionAttempts = 3
)

// tokenIssuer is the host on which a step created the join token, with its connection to the API.
type tokenIssuer struct {
	host string
	api  kubeapi.API
}

// withJoinTokenCleanup returns the options for the steps of one run, and a function that deletes the join token if one
// of those steps may have created it.
func (s *Session) withJoinTokenCleanup() (options run.Options, cleanUp func(context.Context)) {
	var issuer atomic.Pointer[tokenIssuer]
	options = s.o.Run
	options.BeforeJoinToken = func(host string, api kubeapi.API) { issuer.Store(&tokenIssuer{host: host, api: api}) }

	return options, func(ctx context.Context) {
		if issuer := issuer.Load(); issuer != nil {
			s.deleteJoinToken(context.WithoutCancel(ctx), *issuer)
		}
	}
}

// deleteJoinToken deletes the run's join token through its issuer or another control plane host, and warns if it
// cannot. No step runs any more, and the next run gives a new token to each kubelet that has not joined.
func (s *Session) deleteJoinToken(ctx context.Context, issuer tokenIssuer) {
	id := s.keys.JoinTokenID()
	if id == "" { // no host has received a token
		return
	}

	hosts := []string{issuer.host}
	connected, _ := s.fleet.Facts()
	for _, name := range cluster.Names(s.o.Cluster.With(v1alpha1.ControlPlane)) {
		if _, isConnected := connected[name]; isConnected {
			hosts = lists.AppendNew(hosts, name)
		}
	}

	var failures []error
	for _, host := range hosts[:min(len(hosts), tokenDeletionAttempts)] {
		err := s.deleteJoinTokenOn(ctx, host, kubeapi.TokenDeletion{API: issuer.api, ID: id})
		if err == nil {
			return
		}
		failures = append(failures, err)
	}
	s.fleet.Event(event.Event{Kind: event.Warning, Host: issuer.host, Message: fmt.Sprintf(
		"cannot delete this run's join token, which stays valid for up to an hour: %v. "+
			`Run "kubewright kubectl delete secret %s -n kube-system"`, failures[0], kubeapi.TokenSecretName(id))})
}

func (s *Session) deleteJoinTokenOn(ctx context.Context, host string, deletion kubeapi.TokenDeletion) error {
	ctx, cancel := context.WithTimeout(ctx, tokenDeletionTime)
	defer cancel()

	client, err := s.fleet.Reconnected(ctx, host)
	if err != nil {
		return err
	}
	return client.DeleteToken(ctx, deletion)
}
