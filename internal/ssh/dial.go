package ssh

import (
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

// Config is what connections are made with. The zero value is what ssh(1) uses of the user's, and asks nothing.
type Config struct {
	// Home is the directory that ~ stands for; the user's if empty.
	Home string
	// Dir is where a relative Target.Key is looked for, before the working directory.
	Dir string
	// Settings is the file with the user's settings; ~/.ssh/config if empty.
	Settings string
	// System is the directory with the system's ssh_config and ssh_known_hosts; /etc/ssh if empty.
	System string
	// KnownHosts are the user's files of known hosts, unless settings name others; ~/.ssh/known_hosts and known_hosts2
	// if empty. New hosts are added to the first.
	KnownHosts []string
	// Agent is the socket of ssh-agent; that of the environment if empty, and none if NoAgent.
	Agent string
	// FirstContact is asked whether a host that is not known is the right one; nil refuses it. It is asked one question
	// at a time.
	FirstContact func(context.Context, FirstContact) (bool, error)
	// Passphrase is asked for the passphrase of a key; nil skips keys that have one. It is asked one question at
	// a time.
	Passphrase func(ctx context.Context, file string) ([]byte, error)
	// Timeout for a host to answer and to log in; 15 s if 0.
	Timeout time.Duration
	// KeepAlive is how often a host has to show that it is there; 5 s if 0. It is given up after three times without an
	// answer.
	KeepAlive time.Duration
	// Notice is told what a user should know, each thing once; may be nil.
	Notice func(message string)
}

// Dialer makes connections. Its methods may be called from many goroutines at once.
type Dialer struct {
	config Config
	local  *workstation
	hosts  *hostKeys
	keys   *identities
	ctx    context.Context // of bastions, which outlive who asked for them first
	stop   context.CancelFunc

	mu       sync.Mutex
	bastions map[string]*Client // by their routes' id
	joining  singleflight.Group

	authorized once[error] // bastions, by their routes' id
}

// NoAgent is a Config.Agent that stands for none.
const NoAgent = "none"

// NewDialer makes a Dialer. Files are read when they are needed.
func NewDialer(c Config) (*Dialer, error) {
	if c.Home == "" {
		home, err := os.UserHomeDir()
		if err != nil {
			return nil, fmt.Errorf("looking for your home directory: %w", err)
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

// Close ends the connections to bastions and agents.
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

// Dial connects to a host. What fails is an *Error, unless the context ended.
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

// maxTries bounds how often a connection is tried again, after somebody was asked something or a bastion went away.
const maxTries = 5

// dial connects, with keys if the password is nil. What a person must be asked is asked between handshakes, which would
// not wait for an answer.
func (d *Dialer) dial(ctx context.Context, r *route, password []byte) (*Client, error) {
	var err error
	for range maxTries {
		var c *Client
		c, err = d.connect(ctx, r, password)
		var unknown unknownKeyError
		var locked passphraseNeededError
		switch {
		case errors.As(err, &unknown):
			err = d.hosts.meet(ctx, r, unknown)
		case errors.As(err, &locked):
			err = d.keys.unlock(ctx, locked.file)
		case errors.Is(err, errBastionEnded) && ctx.Err() == nil:
			continue // through a new one, or to what is wrong with it
		default:
			return c, err
		}
		if err != nil {
			return nil, err
		}
	}
	if err == nil {
		err = errors.New("it asks for more and more")
	}
	return nil, &Error{Host: r.name, Address: r.address, Reason: Unreachable, Err: fmt.Errorf("after %d tries: %w",
		maxTries, err)}
}

func (d *Dialer) connect(ctx context.Context, r *route, password []byte) (*Client, error) {
	fails := func(reason Reason, err error, fix string) error {
		if ctx.Err() != nil {
			return ctx.Err()
		}
		return r.fails(reason, err, fix)
	}
	// Before the clock starts: none of this is the host's fault.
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
	raw, err := reach(within, r, bastion)
	if err != nil {
		return nil, fails(Unreachable, err, "Is it on, is its address right, does a firewall keep port "+
			port(r.address)+" from you?")
	}
	conn := &listening{Conn: raw}
	algorithms, known := trust.algorithms()
	// What callbacks say is wrapped by the library in words that cannot be told apart, so it is kept here.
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
	// The connection is closed when the time is over, which ends the handshake.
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
			fmt.Errorf("it offers keys of the kinds %s, and is known by one of %s",
				strings.Join(negotiation.RequestedAlgorithms, ", "), strings.Join(algorithms, ", ")))
	case proxy != nil && verified == nil:
		return nil, fails(Unreachable, fmt.Errorf("through its ProxyCommand, which said %q: %w", &proxy.stderr,
			cmp.Or(within.Err(), err)), "Does ssh reach the host without asking anything?")
	case within.Err() != nil:
		return nil, fails(Unreachable, fmt.Errorf("it took the connection, but said nothing for %s: %w",
			d.config.Timeout, within.Err()), "Is it sshd that answers there, and is it healthy?")
	}
	if refusal := login.refusal(r, err); refusal != nil {
		return nil, refusal
	}
	return nil, fails(Unreachable, err, "Is it sshd that answers there?")
}

// errBastionEnded is what a connection through a bastion fails with when the one to the bastion, which may be an old
// one, is gone.
var errBastionEnded = errors.New("the connection to the bastion has ended")

// reach opens a connection to a host, through its bastion or its ProxyCommand if it has one.
func reach(ctx context.Context, r *route, bastion *Client) (net.Conn, error) {
	if r.proxy != "" {
		return startProxy(ctx, r.proxy)
	}
	if bastion == nil {
		return (&net.Dialer{}).DialContext(ctx, "tcp", r.address)
	}
	conn, err := bastion.ssh.DialContext(ctx, "tcp", r.address)
	// What is not the bastion's own refusal is the end of the connection to it, in words of the library that differ by
	// where it was.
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

// bastion is the connection to a bastion, which all hosts behind it share. It is made for all of them, so it does not
// end with who asked first.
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
