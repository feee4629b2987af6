package ssh

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"strings"
	"sync"
	"time"

	"golang.org/x/crypto/ssh"
	"golang.org/x/crypto/ssh/agent"
	"golang.org/x/sync/singleflight"
)

// maxMissed is the number of requests in a row that the user may leave unanswered. The logins that wait then fail
// together, instead of one time limit after another.
const maxMissed = 2

var (
	// errAgentBusy ends a handshake that has waited too long for its turn to sign.
	errAgentBusy = errors.New("ssh-agent is busy with other logins")
	// errNotConfirmed means that the agent waited for the user in vain.
	errNotConfirmed = errors.New("the use of the key was not confirmed in time")
)

// keyAgent is an ssh-agent. Each request has its own connection, so the agent can restart or get new keys at any time.
type keyAgent struct {
	ctx    context.Context
	socket string
	notice func(string)
	// timeout limits a request that needs no user, and userTimeout one that may. A signature that takes longer than
	// slowAfter is taken to wait for the user.
	timeout, userTimeout, slowAfter time.Duration

	listing singleflight.Group
	// turn is held by the login that may sign, because a user confirms one request at a time.
	turn chan struct{}

	mu           sync.Mutex
	responded    bool      // the agent has listed its keys at least once
	firstTimeout error     // set if the first request timed out
	needsTouch   bool      // a signature has needed the user
	signingSince time.Time // the start of the pending signature, or zero
	lastSlow     time.Time // the end of the latest slow signature
	missedInARow int       // unanswered signatures in a row
}

func newKeyAgent(ctx context.Context, socket string, c Config) *keyAgent {
	return &keyAgent{ctx: ctx, socket: socket, notice: c.Notice, turn: make(chan struct{}, 1),
		timeout: c.Timeout, userTimeout: 4 * c.Timeout, slowAfter: c.Timeout / 15}
}

// request connects to the agent and calls do. It returns os.ErrDeadlineExceeded if that takes longer than limit.
func (a *keyAgent) request(ctx context.Context, limit time.Duration, do func(agent.ExtendedAgent) error) error {
	ctx, cancel := context.WithTimeoutCause(ctx, limit, os.ErrDeadlineExceeded)
	defer cancel()
	conn, err := (&net.Dialer{}).DialContext(ctx, "unix", a.socket)
	if err == nil {
		context.AfterFunc(ctx, func() { _ = conn.Close() })
		err = do(agent.NewClient(conn))
	}
	if err != nil && ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return err
}

// keys returns the keys and certificates that the agent holds now. Concurrent calls share one request.
func (a *keyAgent) keys(ctx context.Context) ([]ssh.PublicKey, error) {
	select {
	case r := <-a.listing.DoChan("", func() (any, error) { return a.list() }):
		return r.Val.([]ssh.PublicKey), r.Err
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// list requests the agent's keys. If the agent has never responded and the request times out, all later calls fail at
// once with the same error.
func (a *keyAgent) list() (keys []ssh.PublicKey, err error) {
	a.mu.Lock()
	limit := a.timeout
	earlierTimeout := a.firstTimeout
	if a.responded {
		// The agent works, but answers no request while it waits for the user to confirm another login's signature.
		limit = maxMissed * a.userTimeout
	}
	a.mu.Unlock()
	if earlierTimeout != nil {
		return nil, earlierTimeout
	}

	err = a.request(a.ctx, limit, func(c agent.ExtendedAgent) error {
		listed, err := c.List()
		for _, key := range listed {
			keys = append(keys, key)
		}
		return err
	})
	a.mu.Lock()
	defer a.mu.Unlock()

	a.responded = a.responded || err == nil
	if !a.responded && errors.Is(err, os.ErrDeadlineExceeded) {
		a.firstTimeout = err // do not delay every login that has a key file
	}
	return keys, err
}

// takeTurn waits until a login that began at the given time may sign. The caller must then call endTurn.
func (a *keyAgent) takeTurn(ctx context.Context, began time.Time) error {
	select {
	case a.turn <- struct{}{}:
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	if a.unattendedSince(began) {
		a.endTurn()
		return errNotConfirmed
	}
	return nil
}

func (a *keyAgent) endTurn() { <-a.turn }

// unattendedSince reports whether the user was found to be absent after the given time.
func (a *keyAgent) unattendedSince(t time.Time) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.missedInARow >= maxMissed && a.lastSlow.After(t)
}

// waitedSince reports whether the agent has waited for the user after the given time.
func (a *keyAgent) waitedSince(t time.Time) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.lastSlow.After(t) || (!a.signingSince.IsZero() && time.Since(a.signingSince) > a.slowAfter)
}

// sign requests a signature from ssh-agent. A slow response is taken to mean that the agent waits for the user to touch
// or confirm the key; sign then shows a hint and records the delay for other logins. The caller must have called
// takeTurn, because a user confirms one request at a time.
func (a *keyAgent) sign(ctx context.Context, key ssh.PublicKey, data []byte, algorithm string) (
	signature *ssh.Signature, err error) {
	// Only RSA keys have a choice of algorithms. All others need no flag.
	flags := map[string]agent.SignatureFlags{
		ssh.KeyAlgoRSASHA256: agent.SignatureFlagRsaSha256,
		ssh.KeyAlgoRSASHA512: agent.SignatureFlagRsaSha512,
	}[algorithm]

	a.mu.Lock()
	a.signingSince = time.Now()
	a.mu.Unlock()
	hint := time.AfterFunc(a.slowAfter, func() {
		a.notice("waiting for ssh-agent: if your key needs a touch or a confirmation, give one for each login")
	})
	defer hint.Stop()

	err = a.request(ctx, a.userTimeout, func(c agent.ExtendedAgent) (err error) {
		signature, err = c.SignWithFlags(key, data, flags)
		return err
	})
	a.mu.Lock()
	defer a.mu.Unlock()

	took := time.Since(a.signingSince)
	a.signingSince = time.Time{}
	if took > a.slowAfter {
		a.lastSlow = time.Now()
		a.needsTouch = true
	}

	switch {
	case err == nil:
		a.missedInARow = 0
		a.needsTouch = a.needsTouch || strings.HasPrefix(key.Type(), "sk-") // a FIDO security key
		return signature, nil
	case ctx.Err() == nil && took >= a.timeout:
		// A hardware key that is not touched times out by itself. Only the delay tells that from a refusal.
		a.missedInARow++
		return nil, errNotConfirmed
	}
	return nil, fmt.Errorf("ssh-agent did not sign with the key %s: %w", ssh.FingerprintSHA256(plainKey(key)), err)
}
