package proof

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/client/ssh"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/engine/agent"
	"github.com/kubewright/kubewright/internal/engine/run"
)

const (
	// loginTime is only a last resort. Each phase of a login has its own limit, which excludes waiting for the user.
	loginTime = 10 * time.Minute
	// maxComparedHosts is the number of unchanged hosts with which a failed login is compared.
	maxComparedHosts = 2
)

// errNotTheHost marks a failed login that says nothing about the host.
var errNotTheHost = errors.New("the host could not be tested from this workstation")

// login tries a new SSH login. A failure on the way to the host has the reason NotChecked. The error is not nil if the
// existing connection is lost too.
func (p *Prover) login(ctx context.Context, host string) (failure condition.Condition, lost error) {
	f := p.tester.fleet
	err := within(ctx, f, loginTime, func(ctx context.Context) error { return f.Login(ctx, host) })
	if err == nil {
		return condition.Condition{}, nil
	}

	failure = condition.Newf(condition.LoginFailed, "", "a new SSH login fails: %v", err)
	if ssh.FailedBeforeHost(err) {
		failure.Reason = condition.NotChecked
		err = fmt.Errorf("%w: %w", errNotTheHost, err)
	}
	if agent.IsLost(err) {
		lost = err
	}
	return failure, lost
}

// needsLogin reports whether a host cannot pass without a login. Otherwise a setting that locks the user out would
// reach all hosts over the open connections.
func needsLogin(p facts.PendingProof) bool {
	return (p.Canary && len(p.Settings) > 0) || p.Failure.Reason == condition.LoginFailed
}

// compareLogins determines whether a failed login to host is the workstation's fault. It returns an error if logins
// also fail on other hosts that have the same SSH settings and no untested change. This finds the causes that the SSH
// error does not reveal, such as a lost VPN or a ProxyCommand's expired token.
func (p *Prover) compareLogins(ctx context.Context, host string, failure condition.Condition) error {
	pending := p.record.current().Pending
	sshSettings := p.tester.cluster.Host(host).SSH
	var failed []string
	for _, h := range p.tester.cluster.Hosts {
		if _, changed := pending[h.Name]; changed || !p.Covers(h.Name) || h.SSH != sshSettings {
			continue
		}

		otherFailure, lost := p.login(ctx, h.Name)
		if !otherFailure.Failed() {
			return nil // logins from this workstation work, so the fault is the host's
		}
		if errors.Is(lost, run.ErrHostSkipped) {
			continue
		}
		failed = append(failed, h.Name)
		if len(failed) == maxComparedHosts {
			break
		}
	}

	if len(failed) == 0 {
		return nil
	}
	return fmt.Errorf("%w, which cannot log in to %s either; %s", errNotTheHost, words.List(failed, maxComparedHosts),
		failure.Message)
}
