package ssh

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/crypto/ssh"
)

// handshake is one attempt to connect and log in.
type handshake struct {
	dialer *Dialer
	route  *route
	login  *login
	// began is the start of the first attempt.
	began time.Time
	// queuesFirst makes the attempt wait for its turn at ssh-agent before it connects, because sshd waits only so long
	// for a signature (LoginGraceTime). A first attempt does not, or every host that is down would hold up the others.
	queuesFirst bool

	signing  atomic.Bool  // the attempt is waiting for ssh-agent
	signedAt atomic.Int64 // Unix time in nanoseconds

	// The SSH library wraps the errors of callbacks in indistinguishable messages, so they are saved here.
	keyErr, signErr error
	verifiedHostKey ssh.PublicKey
	slowSignature   bool // waiting for the signature took longer than the timeout
	dropped         bool // the other side closed the connection without an answer
}

// run makes one attempt to connect and log in. It first waits for the bastion, a free ProxyCommand slot and, if
// requested, its turn at ssh-agent. The timeout starts only then, because these waits are not the host's fault.
func (h *handshake) run(ctx context.Context) (*Client, error) {
	d := h.dialer
	r := h.route
	var bastion *Client
	if r.via != nil {
		var err error
		if bastion, err = d.bastion(ctx, r.via); err != nil {
			return nil, err
		}
	}

	if r.proxy != "" {
		select {
		case d.proxyLogins <- struct{}{}:
			defer func() { <-d.proxyLogins }()
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}

	if h.queuesFirst {
		h.signErr = h.login.agent.takeTurn(ctx, h.began)
		if h.signErr != nil {
			return nil, h.agentError(h.signErr)
		}
		defer h.login.agent.endTurn()
	}

	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	go h.limitTime(ctx, cancel)
	return h.connect(ctx, bastion)
}

// limitTime cancels the attempt when the configured timeout has passed. If the attempt waited for ssh-agent during that
// period, the host is not at fault, and a new period starts. limitTime returns when ctx ends.
func (h *handshake) limitTime(ctx context.Context, cancel context.CancelCauseFunc) {
	for ctx.Err() == nil {
		start := time.Now()
		select {
		case <-ctx.Done():
		case <-time.After(h.dialer.config.Timeout):
			// A ProxyCommand may wait for the same agent.
			proxyWaited := h.route.proxy != "" && h.login.agent != nil && h.login.agent.waitedSince(start)
			loginWaited := h.signing.Load() || h.signedAt.Load() >= start.UnixNano()
			if !loginWaited && !proxyWaited {
				cancel(context.DeadlineExceeded)
			}
		}
	}
}

// connect opens the connection, through bastion unless it is nil, verifies the host key and logs in. The callbacks save
// their errors in h, because the SSH library wraps them in indistinguishable messages.
func (h *handshake) connect(ctx context.Context, bastion *Client) (*Client, error) {
	d := h.dialer
	r := h.route
	trust, err := d.hosts.trust(r)
	if err != nil {
		return nil, err
	}

	raw, err := dialTransport(ctx, r, bastion)
	if err != nil {
		return nil, h.transportError(ctx, err)
	}
	conn := &activityConn{Conn: raw}
	algorithms, hasKnownKey := trust.algorithms()
	config := &ssh.ClientConfig{
		User: r.user, HostKeyAlgorithms: algorithms,
		HostKeyCallback: func(_ string, _ net.Addr, k ssh.PublicKey) error {
			// Rekeying presents the same key again. Accept it even if its certificate has expired in the meantime.
			if h.verifiedHostKey != nil && sameKey(h.verifiedHostKey, k) {
				return nil
			}
			h.keyErr = cmp.Or(checkRevoked(ctx, r, k), trust.check(k))
			if h.keyErr == nil {
				h.verifiedHostKey = k
			}
			return h.keyErr
		},
		BannerCallback: func(string) error { return nil },
	}

	h.login.sign = func(key ssh.PublicKey, data []byte, algorithm string) (signature *ssh.Signature, _ error) {
		signature, h.signErr = h.sign(ctx, key, data, algorithm)
		return signature, h.signErr
	}
	h.login.configure(config)

	// Closing the connection on timeout aborts the handshake.
	stop := context.AfterFunc(ctx, func() { _ = conn.Close() })
	c, channels, requests, err := ssh.NewClientConn(conn, r.address, config)
	if !stop() && err == nil { // the login succeeded, but the connection is already being closed
		err = context.Cause(ctx)
	}
	if err == nil {
		d.keys.recordSuccess(r, h.login)
		return newClient(ssh.NewClient(c, channels, requests), conn, d.config.KeepAlive), nil
	}

	_ = conn.Close()
	// Only the types of the known keys were offered, so a host that has none of them has changed its key.
	mismatch, ok := errors.AsType[*ssh.AlgorithmNegotiationError](err)
	if ok && hasKnownKey && strings.Contains(mismatch.What, "host key") {
		return nil, keyChanged(r, fmt.Errorf("the host offers key types %s, but its known key is of type %s",
			strings.Join(mismatch.RequestedAlgorithms, ", "), strings.Join(algorithms, ", ")))
	}
	return nil, h.explain(err, context.Cause(ctx), raw)
}

// sign requests a signature from ssh-agent. Logins sign one at a time, so it first waits for its turn, and fails with
// errAgentBusy if that takes too long. It records the wait in h, so that it does not count against the host's timeout.
func (h *handshake) sign(ctx context.Context, key ssh.PublicKey, data []byte, algorithm string) (
	*ssh.Signature, error) {
	a := h.login.agent
	start := time.Now()
	h.signing.Store(true)
	defer func() {
		h.slowSignature = time.Since(start) > a.timeout
		h.signedAt.Store(time.Now().UnixNano())
		h.signing.Store(false)
	}()

	if !h.queuesFirst { // otherwise run has taken the turn already
		maxWait := a.timeout
		if h.route.proxy != "" {
			// Wait longer, because a new attempt restarts the ProxyCommand, which may make the user touch the key
			// again. The queue is short, since only a few such logins run at once.
			maxWait = a.userTimeout
		}
		queueCtx, cancel := context.WithTimeoutCause(ctx, maxWait, errAgentBusy)
		defer cancel()
		if err := a.takeTurn(queueCtx, h.began); err != nil {
			return nil, err
		}
		defer a.endTurn()
	}
	return a.sign(ctx, key, data, algorithm)
}

// maySignLater reports whether the attempt failed for lack of a signature that another attempt may get.
func (h *handshake) maySignLater() bool {
	return errors.Is(h.signErr, errAgentBusy) ||
		(errors.Is(h.signErr, errNotConfirmed) && !h.login.agent.unattendedSince(h.began))
}

func (h *handshake) agentError(err error) error {
	return h.route.newError(WorkstationFailed, err,
		"Check that ssh-agent is running and unlocked, and touch or confirm the key when it asks")
}

// transportError explains why no connection could be opened.
func (h *handshake) transportError(ctx context.Context, err error) error {
	r := h.route
	switch {
	// The workstation could not start the ProxyCommand, or is out of file descriptors.
	case r.proxy != "", errors.Is(err, syscall.EMFILE), errors.Is(err, syscall.ENFILE):
		return r.newError(WorkstationFailed, err, `Check the limits that "ulimit -a" shows`)
	case ctx.Err() != nil && !errors.Is(err, errBastionEnded):
		err = fmt.Errorf("the connection timed out after %s", h.dialer.config.Timeout)
		if r.via != nil {
			err = fmt.Errorf("through %s: %w", r.via.name, err)
		}
	}

	// The message already names the address. The address that a DNS name resolves to is worth keeping.
	if dial, ok := errors.AsType[*net.OpError](err); ok && r.via == nil && fmt.Sprint(dial.Addr) == r.address {
		err = dial.Err
	}
	return r.newError(Unreachable, err, "Check that the host is running, that its address is correct, "+
		"and that no firewall blocks port "+port(r.address))
}

// explain turns the error of the SSH handshake into its cause and a remedy. timeoutErr is nil unless the time ran out.
// It also sets h.dropped if the other side closed the connection without an answer, which makes dial try again.
func (h *handshake) explain(err, timeoutErr error, transport net.Conn) error {
	r := h.route
	closedByPeer := errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET) || errors.Is(err, syscall.EPIPE)
	// A password is never sent twice, because each failure counts towards locking the account.
	retryableClose := closedByPeer && timeoutErr == nil && !h.login.passwordSent
	proxy, _ := transport.(*proxied) // nil without a ProxyCommand

	switch {
	// An error that a callback has saved is more precise than the SSH library's err.
	case h.login.lockedKeyErr != nil:
		return h.login.lockedKeyErr
	case h.keyErr != nil:
		return h.keyErr
	case h.signErr != nil:
		return h.agentError(h.signErr)
	case proxy != nil && h.verifiedHostKey == nil: // no host key was verified, so the ProxyCommand is the likely cause
		err = fmt.Errorf("ProxyCommand failed with output %q: %w", bytes.TrimSpace(proxy.stderr.Bytes()),
			cmp.Or(timeoutErr, err))
		if proxy.exitCode == 126 || proxy.exitCode == 127 { // the shell could not execute it
			return r.newError(Misconfigured, err, "Install the program, or correct your SSH configuration")
		}
		h.dropped = retryableClose
		e := r.newError(Unreachable, err, "Check that ssh reaches the host without prompting")
		// "ssh -W" prints these words if it reached the bastion, and the bastion did not reach the host.
		hostUnreachable := bytes.Contains(proxy.stderr.Bytes(), []byte("open failed"))
		e.beforeHost = retryableClose && proxy.exitCode > 0 && !hostUnreachable
		return e
	case timeoutErr != nil:
		return r.newError(Unreachable, fmt.Errorf("the host accepted the connection, but the SSH handshake did not "+
			"finish within %s: %w", h.dialer.config.Timeout, timeoutErr),
			"Check that sshd is listening on that port and is healthy")
	}

	if refusal := h.login.refusal(r, err); refusal != nil {
		return refusal
	}
	h.dropped = retryableClose || h.slowSignature
	if h.slowSignature {
		return h.agentError(errors.New("sshd stopped waiting before ssh-agent had signed"))
	}
	return r.newError(Unreachable, err, "Check that sshd is listening on that port")
}
