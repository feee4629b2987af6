package ssh

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"golang.org/x/crypto/ssh"
	"golang.org/x/sync/singleflight"
)

// Config configures a Dialer. The zero value uses the same files and agent as ssh(1), and never prompts.
type Config struct {
	// Home is the directory that ~ expands to. The default is the user's home directory.
	Home string
	// Dir is searched for a relative Target.Key before the working directory is.
	Dir string
	// Settings is the user's SSH configuration file. The default is ~/.ssh/config.
	Settings string
	// System is the directory of the system-wide ssh_config and ssh_known_hosts. The default is /etc/ssh.
	System string
	// KnownHosts lists the user's known hosts files, unless the SSH configuration names others. The default is
	// ~/.ssh/known_hosts and known_hosts2. New hosts are added to the first file.
	KnownHosts []string
	// Agent is the socket of ssh-agent. The default is $SSH_AUTH_SOCK, and NoAgent disables the agent.
	Agent string
	// FirstContact decides whether to trust an unknown host key. If it is nil, unknown keys are rejected. Calls are
	// serialized.
	FirstContact func(context.Context, FirstContact) (bool, error)
	// Passphrase returns the passphrase of a key. If it is nil, encrypted keys are skipped. Calls are serialized.
	Passphrase func(ctx context.Context, file string) ([]byte, error)
	// Timeout limits the time to connect and log in. The default is 15 s.
	Timeout time.Duration
	// KeepAlive is the keepalive interval. The default is 5 s. The connection is closed after three intervals without a
	// response.
	KeepAlive time.Duration
	// Notice, if not nil, receives messages for the user. Each distinct message is delivered once.
	Notice func(message string)
}

// Dialer opens SSH connections. It is safe for concurrent use.
type Dialer struct {
	config Config
	local  *workstation
	hosts  *hostKeys
	keys   *identities
	ctx    context.Context // for bastion connections, which outlive the call that opened them
	stop   context.CancelFunc

	mu       sync.Mutex
	bastions map[string]*Client // keyed by route ID
	joining  singleflight.Group

	authorized once[error] // results for bastions, keyed by route ID
}

// NoAgent is the Config.Agent value that disables ssh-agent.
const NoAgent = "none"

// NewDialer returns a Dialer. Configuration and key files are read on first use.
func NewDialer(c Config) (*Dialer, error) {
	if c.Home == "" {
		home, err := os.UserHomeDir()
		if err != nil {
			return nil, fmt.Errorf("finding your home directory: %w", err)
		}
		c.Home = home
	}
	c.Settings = cmp.Or(c.Settings, filepath.Join(c.Home, ".ssh", "config"))
	c.System = cmp.Or(c.System, "/etc/ssh")
	if len(c.KnownHosts) == 0 {
		c.KnownHosts = []string{"~/.ssh/known_hosts", "~/.ssh/known_hosts2"}
	}
	if c.Agent = cmp.Or(c.Agent, os.Getenv("SSH_AUTH_SOCK")); c.Agent == NoAgent {
		c.Agent = ""
	}
	c.Timeout = cmp.Or(c.Timeout, 15*time.Second)
	c.KeepAlive = cmp.Or(c.KeepAlive, 5*time.Second)
	var told sync.Map
	notice := c.Notice
	c.Notice = func(message string) {
		if _, again := told.LoadOrStore(message, true); !again && notice != nil {
			notice(message)
		}
	}
	d := &Dialer{config: c, keys: newIdentities(c.Passphrase, c.Timeout), hosts: newHostKeys(c),
		bastions: map[string]*Client{}}
	d.ctx, d.stop = context.WithCancel(context.Background())
	d.local = newWorkstation(d.ctx, c)
	return d, nil
}

// Close closes the connections to bastions and agents.
func (d *Dialer) Close() {
	d.stop()
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, b := range d.bastions {
		b.Close()
	}
	clear(d.bastions)
	d.keys.close()
}

// Dial connects to a host. The error is an *Error, unless the context ended.
func (d *Dialer) Dial(ctx context.Context, t Target) (*Client, error) {
	r, err := d.route(ctx, t)
	if err != nil {
		return nil, err
	}
	return d.dial(ctx, r, nil)
}

func (d *Dialer) route(ctx context.Context, t Target) (*route, error) {
	r, err := d.local.resolve(ctx, t, 0)
	if err != nil && ctx.Err() == nil {
		return nil, &Error{Host: t.Name, Address: t.Address, Reason: Misconfigured, Err: err}
	}
	return r, ctx.Err()
}

// maxTries limits the connection attempts. An attempt is repeated after a prompt, or after the connection to a bastion
// was lost.
const maxTries = 5

// dial connects, using keys if password is nil. The user is prompted between handshakes, because a handshake would time
// out while waiting for the answer.
func (d *Dialer) dial(ctx context.Context, r *route, password []byte) (*Client, error) {
	var err error
	for range maxTries {
		var c *Client
		c, err = d.connect(ctx, r, password)
		var unknown unknownKeyError
		var locked passphraseNeededError
		switch {
		case errors.As(err, &unknown):
			err = d.hosts.acceptNewKey(ctx, r, unknown)
		case errors.As(err, &locked):
			err = d.keys.unlock(ctx, locked.file)
		case errors.Is(err, errBastionEnded) && ctx.Err() == nil:
			continue // reconnect to the bastion, or get its actual error
		default:
			return c, err
		}
		if err != nil {
			return nil, err
		}
	}
	if err == nil {
		err = errors.New("the login still needs another prompt")
	}
	return nil, &Error{Host: r.name, Address: r.address, Reason: Unreachable, Err: fmt.Errorf("after %d attempts: %w",
		maxTries, err)}
}

func (d *Dialer) connect(ctx context.Context, r *route, password []byte) (*Client, error) {
	fails := func(reason Reason, err error, fix string) error {
		if ctx.Err() != nil {
			return ctx.Err()
		}
		return r.newError(reason, err, fix)
	}
	// Do this before the timeout starts, since none of it depends on the host.
	login := d.keys.login(r)
	login.password = password
	trust, err := d.hosts.trust(r)
	if err != nil {
		return nil, err
	}
	var bastion *Client
	if r.via != nil {
		if bastion, err = d.bastion(ctx, r.via); err != nil {
			return nil, err
		}
	}
	within, cancel := context.WithTimeout(ctx, d.config.Timeout)
	defer cancel()
	raw, err := dialTransport(within, r, bastion)
	if err != nil {
		return nil, fails(Unreachable, err, "Check that the host is running, that its address is correct, "+
			"and that no firewall blocks port "+port(r.address))
	}
	conn := &activityConn{Conn: raw}
	algorithms, known := trust.algorithms()
	// The SSH library wraps callback errors in indistinguishable messages, so save the error here.
	var key error
	var verified ssh.PublicKey
	config := &ssh.ClientConfig{
		User: r.user, HostKeyAlgorithms: algorithms,
		HostKeyCallback: func(_ string, _ net.Addr, k ssh.PublicKey) error {
			if verified != nil && sameKey(verified, k) { // rekeying, perhaps after a certificate has expired
				return nil
			}
			if key = cmp.Or(checkRevoked(within, r, k), trust.check(k)); key == nil {
				verified = k
			}
			return key
		},
		BannerCallback: func(string) error { return nil },
	}
	login.configure(config)
	// Closing the connection on timeout aborts the handshake.
	stop := context.AfterFunc(within, func() { _ = conn.Close() })
	c, channels, requests, err := ssh.NewClientConn(conn, r.address, config)
	if !stop() && err == nil {
		err = within.Err()
	}
	if err == nil {
		return newClient(ssh.NewClient(c, channels, requests), conn, d.config.KeepAlive), nil
	}
	_ = conn.Close()
	var negotiation *ssh.AlgorithmNegotiationError
	proxy, _ := raw.(*proxied)
	switch {
	case ctx.Err() != nil:
		return nil, ctx.Err()
	case login.locked != nil:
		return nil, login.locked
	case key != nil:
		return nil, key
	case errors.As(err, &negotiation) && known && strings.Contains(negotiation.What, "host key"):
		return nil, keyChanged(r,
			fmt.Errorf("the host offers key types %s, but its known key is of type %s",
				strings.Join(negotiation.RequestedAlgorithms, ", "), strings.Join(algorithms, ", ")))
	case proxy != nil && verified == nil:
		output := bytes.TrimSpace(proxy.stderr.Bytes())
		return nil, fails(Unreachable, fmt.Errorf("ProxyCommand failed with output %q: %w", output,
			cmp.Or(within.Err(), err)), "Check that ssh reaches the host without prompting")
	case within.Err() != nil:
		return nil, fails(Unreachable, fmt.Errorf("the host accepted the connection, but the SSH handshake did not finish within %s: %w",
			d.config.Timeout, within.Err()), "Check that sshd is listening on that port and is healthy")
	}
	if refusal := login.refusal(r, err); refusal != nil {
		return nil, refusal
	}
	return nil, fails(Unreachable, err, "Check that sshd is listening on that port")
}

// errBastionEnded means that a connection through a bastion failed because the shared, possibly stale, connection to
// the bastion was lost.
var errBastionEnded = errors.New("the connection to the bastion was lost")

// dialTransport opens the connection that carries SSH to a host, through its bastion or ProxyCommand if it has one.
func dialTransport(ctx context.Context, r *route, bastion *Client) (net.Conn, error) {
	if r.proxy != "" {
		return startProxy(ctx, r.proxy)
	}
	if bastion == nil {
		return (&net.Dialer{}).DialContext(ctx, "tcp", r.address)
	}
	conn, err := bastion.ssh.DialContext(ctx, "tcp", r.address)
	// Any error other than a refusal by the bastion means that the connection to the bastion was lost. The library's
	// message for that varies.
	var refused *ssh.OpenChannelError
	if err != nil && !errors.As(err, &refused) {
		select {
		case <-bastion.Ended():
			return nil, errBastionEnded
		case <-ctx.Done():
		}
	}
	if err != nil {
		return nil, fmt.Errorf("through %s: %w", r.via.name, err)
	}
	return conn, nil
}

func port(address string) string {
	_, p, _ := net.SplitHostPort(address)
	return p
}

// bastion returns the connection to a bastion, which all hosts behind it share. The connection therefore does not end
// with the context of the first caller.
func (d *Dialer) bastion(ctx context.Context, r *route) (*Client, error) {
	id := r.id()
	live := func() *Client {
		d.mu.Lock()
		defer d.mu.Unlock()
		if b := d.bastions[id]; b != nil && b.Alive() {
			return b
		}
		return nil
	}
	if b := live(); b != nil {
		return b, nil
	}
	joined := d.joining.DoChan(id, func() (any, error) {
		if b := live(); b != nil {
			return b, nil
		}
		b, err := d.dial(d.ctx, r, nil)
		if err != nil {
			return nil, err
		}
		d.mu.Lock()
		defer d.mu.Unlock()
		if d.ctx.Err() != nil {
			b.Close()
			return nil, d.ctx.Err()
		}
		d.bastions[id] = b
		return b, nil
	})
	select {
	case <-ctx.Done():
		return nil, ctx.Err()
	case r := <-joined:
		if r.Err != nil {
			return nil, r.Err
		}
		return r.Val.(*Client), nil
	}
}
