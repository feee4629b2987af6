package ssh

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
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
	// Timeout limits the time to connect and log in. The default is 15 s. Waiting for ssh-agent does not count; the
	// user has four times as long to confirm a signature.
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

	proxyLogins chan struct{} // semaphore for maxProxyLogins

	mu            sync.Mutex
	bastions      map[string]*Client // keyed by route ID
	bastionLogins singleflight.Group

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
	c.Agent = cmp.Or(c.Agent, os.Getenv("SSH_AUTH_SOCK"))
	if c.Agent == NoAgent {
		c.Agent = ""
	}

	c.Timeout = cmp.Or(c.Timeout, 15*time.Second)
	c.KeepAlive = cmp.Or(c.KeepAlive, 5*time.Second)
	// Wrap Notice so that it is never nil and delivers each distinct message once.
	var delivered sync.Map
	notice := c.Notice
	c.Notice = func(message string) {
		if _, isRepeat := delivered.LoadOrStore(message, true); !isRepeat && notice != nil {
			notice(message)
		}
	}

	d := &Dialer{config: c, hosts: newHostKeys(c), bastions: map[string]*Client{},
		proxyLogins: make(chan struct{}, maxProxyLogins)}
	d.ctx, d.stop = context.WithCancel(context.Background())
	d.local = newWorkstation(d.ctx, c)
	d.keys = newIdentities(d.ctx, c)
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

const (
	// maxTries limits the connection attempts, for all the reasons that dial has to repeat one.
	maxTries = 8
	// maxDrops limits the attempts that the other side ends without an answer, as a busy sshd does at random.
	maxDrops = 3
)

// dial connects and logs in, using keys if password is nil. It repeats the handshake after a failure that it can
// resolve, such as an unknown host key or a locked key file. The user is prompted between handshakes, because a
// handshake would time out while waiting for the answer.
func (d *Dialer) dial(ctx context.Context, r *route, password []byte) (*Client, error) {
	var err error
	began := time.Now()
	queueFirst := false
	drops := 0
	for range maxTries {
		attempt := &handshake{dialer: d, route: r, login: d.keys.login(ctx, r), began: began, queuesFirst: queueFirst}
		attempt.login.password = password
		var c *Client
		c, err = attempt.run(ctx)

		// A case that resolves the failure sets err to nil or continues, which starts the next attempt.
		var unknown unknownKeyError
		var locked passphraseNeededError
		switch {
		case err == nil:
			return c, nil
		case ctx.Err() != nil:
			return nil, ctx.Err()
		case errors.As(err, &unknown):
			err = d.hosts.acceptNewKey(ctx, r, unknown)
		case errors.As(err, &locked):
			err = d.keys.unlock(ctx, locked.file)
		case errors.Is(err, errBastionEnded):
			continue // reconnect to the bastion, or get its actual error
		case attempt.maySignLater():
			queueFirst = true // next time, wait for ssh-agent before connecting
			continue
		case attempt.dropped && drops+1 < maxDrops: // a busy sshd drops connections at random
			drops++
			queueFirst = queueFirst || attempt.slowSignature
			backoff := time.Duration(drops) * d.config.Timeout / 30 // by default, half a second for each drop
			err = pause(ctx, backoff)
		}
		if err != nil {
			return nil, err
		}
	}

	// All attempts are used up. Prefer the last error if it names a cause and a remedy.
	if _, explained := errors.AsType[*Error](err); explained {
		return nil, err
	}
	return nil, r.newError(Unreachable, fmt.Errorf("the login was not complete after %d attempts", maxTries), "")
}

// pause waits between d and twice as long, so that logins that failed together do not return together.
func pause(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d + rand.N(d)):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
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

	// Any error other than a refusal by the bastion means that ctx has ended or that the connection to the bastion was
	// lost. The SSH library's message for a lost connection varies, so wait to see which of the two has happened.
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
	cachedClient := func() *Client {
		d.mu.Lock()
		defer d.mu.Unlock()
		if b := d.bastions[id]; b != nil && b.Alive() {
			return b
		}
		return nil
	}
	if b := cachedClient(); b != nil {
		return b, nil
	}

	// Concurrent callers share one login. Another one may have finished since the check above.
	result := d.bastionLogins.DoChan(id, func() (any, error) {
		if b := cachedClient(); b != nil {
			return b, nil
		}
		var noPassword []byte // log in with keys
		b, err := d.dial(d.ctx, r, noPassword)
		if err != nil {
			return nil, err
		}
		d.mu.Lock()
		defer d.mu.Unlock()

		if d.ctx.Err() != nil { // the Dialer was closed during the login
			b.Close()
			return nil, d.ctx.Err()
		}
		d.bastions[id] = b
		return b, nil
	})

	select {
	case <-ctx.Done():
		return nil, ctx.Err()
	case outcome := <-result:
		if outcome.Err != nil {
			return nil, outcome.Err
		}
		return outcome.Val.(*Client), nil
	}
}
