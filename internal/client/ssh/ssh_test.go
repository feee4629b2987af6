package ssh

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/crypto/ssh"
	"golang.org/x/crypto/ssh/agent"
)

// person is a test user with a home directory and a host key prompt.
type person struct {
	t      testing.TB
	home   string
	config Config
	asked  atomic.Int32
}

func newPerson(t testing.TB) *person {
	t.Helper()
	t.Setenv("SSH_AUTH_SOCK", "")
	p := &person{t: t, home: t.TempDir()}
	p.config = Config{Home: p.home, KnownHosts: []string{p.file("known_hosts")}, Timeout: 5 * time.Second,
		System: p.file("etc"),
		FirstContact: func(context.Context, FirstContact) (bool, error) {
			p.asked.Add(1)
			return true, nil
		}}
	return p
}

func (p *person) file(name string) string { return filepath.Join(p.home, ".ssh", name) }

func (p *person) write(name, content string) {
	p.t.Helper()
	if err := errors.Join(os.MkdirAll(filepath.Dir(p.file(name)), 0o700), os.WriteFile(p.file(name), []byte(content),
		0o600)); err != nil {
		p.t.Fatal(err)
	}
}

func (p *person) dialer() *Dialer {
	p.t.Helper()
	d, err := NewDialer(p.config)
	if err != nil {
		p.t.Fatal(err)
	}
	p.t.Cleanup(d.Close)
	return d
}

func (s *server) target() Target { return Target{Name: "m1", Address: s.host, Port: s.port} }

// newServerAndUser returns a server and a user who may log in to it as root.
func newServerAndUser(t testing.TB) (*server, *person) {
	t.Helper()
	s := newServer(t)
	p := newPerson(t)
	_, key := newKey(t, p.file("id_ed25519"))
	s.allow("root", key)
	return s, p
}

// mustDial connects to a server.
func mustDial(t testing.TB, s *server, p *person) *Client {
	t.Helper()
	c, err := p.dialer().Dial(t.Context(), s.target())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c
}

// checkConnects dials a target, runs a command, and checks the reply, which names the user and the command.
func checkConnects(t testing.TB, d *Dialer, target Target, want string) {
	t.Helper()
	c, err := d.Dial(t.Context(), target)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	out, err := c.Run(t.Context(), "true", nil)
	if err != nil || string(out.Stdout) != want {
		t.Errorf("got output %q, %v, want %q", out.Stdout, err, want)
	}
}

func checkDialFails(t testing.TB, d *Dialer, target Target, reason Reason, says ...string) {
	t.Helper()
	c, err := d.Dial(t.Context(), target)
	var e *Error
	if !errors.As(err, &e) || e.Reason != reason {
		if c != nil {
			c.Close()
		}
		t.Fatalf("Dial returned %v, want reason %s", err, reason)
	}

	for _, s := range says {
		if !strings.Contains(err.Error(), s) {
			t.Errorf("%q does not contain %q", err, s)
		}
	}
}

func TestLogin(t *testing.T) {
	s := newServer(t)
	s.banner = "Welcome. kubewright-agent 1\nNobody is here.\n"
	p := newPerson(t)
	_, key := newKey(t, p.file("id_ed25519"))
	s.allow("root", key)
	checkConnects(t, p.dialer(), s.target(), "root ran true")

	_, other := newKey(t, p.file("cluster"))
	s.allow("admin", other)
	target := s.target()
	target.User = "admin"
	target.Key = "~/.ssh/cluster"
	checkConnects(t, p.dialer(), target, "admin ran true")
	p.config.Dir = p.home
	target.Key = ".ssh/cluster"
	checkConnects(t, p.dialer(), target, "admin ran true")

	target.Key = "" // root's key is not authorized for admin
	checkDialFails(t, p.dialer(), target, LoginRefused, "authentication failed for admin",
		p.file("id_ed25519"), "authorized_keys")
	target.Key = "~/.ssh/nowhere"
	checkDialFails(t, p.dialer(), target, Misconfigured, "~/.ssh/nowhere does not exist")
}

func TestPassphrase(t *testing.T) {
	s := newServer(t)
	p := newPerson(t)
	_, key := newKeyWith(t, p.file("id_ed25519"), "open sesame")
	s.allow("root", key)
	checkDialFails(t, p.dialer(), s.target(), LoginRefused, "protected by a passphrase: add it to ssh-agent")
	asked := 0
	p.config.Passphrase = func(_ context.Context, file string) ([]byte, error) {
		asked++
		return []byte("open sesame"), nil
	}
	d := p.dialer()
	checkConnects(t, d, s.target(), "root ran true")
	checkConnects(t, d, s.target(), "root ran true")
	if asked != 1 {
		t.Errorf("asked %d times for one passphrase", asked)
	}

	// A slow prompt with a wrong first answer does not time out, and the prompting stops after three wrong answers.
	p.config.Timeout = 200 * time.Millisecond
	tries := []string{"open", "open sesame"}
	p.config.Passphrase = func(_ context.Context, file string) ([]byte, error) {
		<-time.After(300 * time.Millisecond)
		try := tries[0]
		tries = tries[1:]
		return []byte(try), nil
	}
	checkConnects(t, p.dialer(), s.target(), "root ran true")
	p.config.Passphrase = func(context.Context, string) ([]byte, error) { return []byte("?"), nil }
	checkDialFails(t, p.dialer(), s.target(), LoginRefused, "wrong passphrase entered three times")

	// There is no prompt for a key that no host accepts.
	newKeyWith(t, p.file("id_rsa"), "nobody asks")
	_, other := newKey(t, p.file("id_ed25519"))
	s.allow("root", other)
	p.config.Passphrase = func(_ context.Context, file string) ([]byte, error) {
		t.Errorf("asked for the passphrase of %s", file)
		return nil, errors.New("no")
	}
	checkConnects(t, p.dialer(), s.target(), "root ran true")
}

// The user has more keys than the server allows attempts.
func TestTooManyKeys(t *testing.T) {
	s := newServer(t)
	p := newPerson(t)
	config := "Host *\n"
	for i := range 14 { // Go's server allows six rejected keys, and then six failures
		newKey(t, p.file(fmt.Sprint("k", i)))
		config += fmt.Sprintf("  IdentityFile ~/.ssh/k%d\n", i)
	}
	p.write("config", config)
	checkDialFails(t, p.dialer(), s.target(), LoginRefused, "Specify the key in the cluster file")
}

func TestAgent(t *testing.T) {
	s := newServer(t)
	p := newPerson(t)
	_, key := newKeyWith(t, p.file("cluster"), "nobody knows")
	signer, err := os.ReadFile(p.file("cluster"))
	if err != nil {
		t.Fatal(err)
	}
	private, err := ssh.ParseRawPrivateKeyWithPassphrase(signer, []byte("nobody knows"))
	if err != nil {
		t.Fatal(err)
	}

	ring := agent.NewKeyring()
	if err := ring.Add(agent.AddedKey{PrivateKey: private}); err != nil {
		t.Fatal(err)
	}

	// A socket's path must be short.
	dir, err := os.MkdirTemp("", "agent")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	l, err := net.Listen("unix", filepath.Join(dir, "s"))
	if err != nil {
		t.Fatal(err)
	}

	var served sync.WaitGroup
	served.Go(func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			served.Go(func() { _ = agent.ServeAgent(ring, c) })
		}
	})

	p.config.Agent = l.Addr().String()
	s.allow("root", key)
	d := p.dialer()
	checkConnects(t, d, s.target(), "root ran true")
	target := s.target()
	target.Key = "~/.ssh/cluster" // encrypted, but the agent holds it
	checkConnects(t, d, target, "root ran true")
	p.write("token.pub", string(ssh.MarshalAuthorizedKey(key)))
	target.Key = "~/.ssh/token.pub" // the private key exists only in the agent
	checkConnects(t, d, target, "root ran true")
	d.Close()
	_ = l.Close()
	served.Wait()
}

// The agent accepts connections but never responds.
func TestDeafAgent(t *testing.T) {
	s, p := newServerAndUser(t)
	dir, err := os.MkdirTemp("", "agent")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	l, err := net.Listen("unix", filepath.Join(dir, "s"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })

	p.config.Agent = l.Addr().String()
	p.config.Timeout = time.Second
	d := p.dialer()
	var wg sync.WaitGroup
	for range 3 {
		wg.Go(func() { checkConnects(t, d, s.target(), "root ran true") })
	}
	wg.Wait()
}

func TestFirstContact(t *testing.T) {
	s, p := newServerAndUser(t)
	// The file has no final newline.
	p.write("known_hosts",
		"other.example ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIGo5wSxDsxaqj1JIgSnMGAu1YNSuQG8MIqeh4Yc6u9cJ")
	ask := p.config.FirstContact

	p.config.FirstContact = nil
	checkDialFails(t, p.dialer(), s.target(), HostKeyUnknown, ssh.FingerprintSHA256(s.key.PublicKey()),
		"--accept-new-host-keys", "m1 ("+s.address+")")
	p.config.FirstContact = func(_ context.Context, f FirstContact) (bool, error) {
		if f.Fingerprint != ssh.FingerprintSHA256(s.key.PublicKey()) || f.Address != s.address || f.Host != "m1" ||
			f.KeyType != "ssh-ed25519" {
			t.Errorf("asked about %+v", f)
		}
		return false, nil
	}
	checkDialFails(t, p.dialer(), s.target(), HostKeyUnknown)
	if b, err := os.ReadFile(p.file("known_hosts")); err != nil || strings.Contains(string(b), "127.0.0.1") {
		t.Errorf("a rejected host was saved: %s, %v", b, err)
	}

	// Concurrent connections prompt only once, and the key is saved permanently.
	p.config.FirstContact = ask
	d := p.dialer()
	var wg sync.WaitGroup
	for range 8 {
		wg.Go(func() { checkConnects(t, d, s.target(), "root ran true") })
	}
	wg.Wait()
	if n := p.asked.Load(); n != 1 {
		t.Errorf("asked %d times about one host", n)
	}
	p.config.FirstContact = nil
	checkConnects(t, p.dialer(), s.target(), "root ran true")
	if b, err := os.ReadFile(p.file("known_hosts")); err != nil || strings.Count(string(b), "\n") != 2 {
		t.Errorf("known_hosts contains\n%s%v", b, err)
	}
}

// A changed host key is always rejected, regardless of the policy for new hosts.
func TestChangedHostKey(t *testing.T) {
	s, p := newServerAndUser(t)
	d := p.dialer()
	checkConnects(t, d, s.target(), "root ran true")
	before := p.asked.Load()
	logins := 0
	s.locked(func() {
		s.key, _ = newKey(t, "")
		logins = s.logins
	})

	for _, d := range []*Dialer{p.dialer(), d} {
		checkDialFails(t, d, s.target(), HostKeyChanged, p.file("known_hosts"), "ssh-keygen -R '["+s.host+"]:"+
			fmt.Sprint(s.port)+"'")
	}

	s.locked(func() {
		if p.asked.Load() != before || s.logins != logins {
			t.Error("a changed key led to a prompt or a login")
		}
	})
}

// Two unknown keys are presented for one address at the same time. Once one is accepted, the other counts as changed.
func TestTwoKeysAtFirstContact(t *testing.T) {
	s, p := newServerAndUser(t)
	asked := make(chan struct{})
	go2 := make(chan struct{})
	p.config.FirstContact = func(context.Context, FirstContact) (bool, error) {
		close(asked)
		<-go2
		return true, nil
	}

	d := p.dialer()
	r, err := d.route(t.Context(), s.target())
	if err != nil {
		t.Fatal(err)
	}

	first := make(chan error, 1)
	second := make(chan error, 1)
	go func() { first <- d.hosts.acceptNewKey(t.Context(), r, unknownKeyError{key: s.key.PublicKey()}) }()
	<-asked
	_, other := newKey(t, "")
	go func() { second <- d.hosts.acceptNewKey(t.Context(), r, unknownKeyError{key: other}) }()
	close(go2)
	if err := <-first; err != nil {
		t.Error(err)
	}

	var e *Error
	if err := <-second; !errors.As(err, &e) || e.Reason != HostKeyChanged {
		t.Errorf("the second key: %v", err)
	}
	checkConnects(t, d, s.target(), "root ran true")
	if b, err := os.ReadFile(p.file("known_hosts")); err != nil || strings.Count(string(b), "\n") != 1 {
		t.Errorf("known_hosts contains\n%s%v", b, err)
	}
}

// Another ssh process saves a key for the host while the user is comparing fingerprints.
func TestKnownMeanwhile(t *testing.T) {
	s, p := newServerAndUser(t)
	_, other := newKey(t, "")
	p.config.FirstContact = func(context.Context, FirstContact) (bool, error) {
		p.write("known_hosts", fmt.Sprintf("[%s]:%d %s", s.host, s.port, ssh.MarshalAuthorizedKey(other)))
		return true, nil
	}
	checkDialFails(t, p.dialer(), s.target(), HostKeyChanged, "known_hosts:1")
}

// A changed key is detected regardless of how the host's name is spelled and of the key's type.
func TestKnownHostInOtherWords(t *testing.T) {
	s, p := newServerAndUser(t)
	_, other := newKey(t, "")
	p.write("known_hosts", fmt.Sprintf("[localhost]:%d %s[::1]:1 %[2]s", s.port, ssh.MarshalAuthorizedKey(other)))
	checkDialFails(t, p.dialer(), Target{Name: "m1", Address: "LocalHost", Port: s.port}, HostKeyChanged)
	p.write("known_hosts2", fmt.Sprintf("alias %s", ssh.MarshalAuthorizedKey(other)))
	p.write("config", "Host 127.0.0.1\n  UserKnownHostsFile ~/.ssh/known_hosts2\n  HostKeyAlias Alias\n")
	checkDialFails(t, p.dialer(), s.target(), HostKeyChanged, "known_hosts2:1")
	p.write("config", "Host 127.0.0.1\n  StrictHostKeyChecking yes\n")
	checkDialFails(t, p.dialer(), s.target(), HostKeyUnknown)
	p.write("config", "Host 127.0.0.1\n  UserKnownHostsFile /dev/null\n")
	checkDialFails(t, p.dialer(), s.target(), Misconfigured, "/dev/null")
	p.write("config", "Host 127.0.0.1\n  ProxyCommand echo no way to %h >&2\n")
	checkDialFails(t, p.dialer(), s.target(), Unreachable, "ProxyCommand", "no way to 127.0.0.1")
	p.write("config", "Host 127.0.0.1\n  ProxyCommand /no/such/program\n")
	checkDialFails(t, p.dialer(), s.target(), Misconfigured, "Install the program")
	p.write("config", "")

	// The host is known by one key type but offers only another.
	private, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	signer, err := ssh.NewSignerFromKey(private)
	if err != nil {
		t.Fatal(err)
	}
	p.write("known_hosts", fmt.Sprintf("[%s]:%d %s", s.host, s.port, ssh.MarshalAuthorizedKey(s.key.PublicKey())))
	s.locked(func() { s.key = signer })
	checkDialFails(t, p.dialer(), s.target(), HostKeyChanged, "ecdsa-sha2-nistp256", "ssh-ed25519")
	p.write("known_hosts", "")
	p.config.FirstContact = nil
	checkDialFails(t, p.dialer(), s.target(), HostKeyUnknown, "ssh_host_ecdsa_key.pub")
}

// The prompt for a bastion takes longer than the connection timeout, and the first caller cancels in the meantime.
func TestBastionOutlivesWhoAskedFirst(t *testing.T) {
	bastion := newServer(t)
	s := newServer(t)
	p := newPerson(t)
	_, key := newKey(t, p.file("id_ed25519"))
	bastion.allow("jump", key)
	s.allow("root", key)
	p.config.Timeout = 200 * time.Millisecond
	asked := make(chan struct{}, 2)
	p.config.FirstContact = func(context.Context, FirstContact) (bool, error) {
		asked <- struct{}{}
		<-time.After(400 * time.Millisecond)
		return true, nil
	}

	d := p.dialer()
	target := s.target()
	target.Bastion = "jump@" + bastion.address
	ctx, cancel := context.WithCancel(t.Context())
	first := make(chan error, 1)
	go func() { _, err := d.Dial(ctx, target); first <- err }()
	<-asked
	cancel()
	checkConnects(t, d, target, "root ran true")

	if err := <-first; !errors.Is(err, context.Canceled) {
		t.Errorf("the first caller got %v", err)
	}
	target.Bastion = "jump@" + bastion.address + ",jump@" + bastion.address
	checkDialFails(t, d, target, Misconfigured, "its own bastion")
	bastion.locked(func() { bastion.deaf = true })
	bastion.drop()
	target.Bastion = "jump@" + bastion.address
	checkDialFails(t, d, target, Unreachable, "bastion jump@"+bastion.address, "handshake did not finish")
}

func TestBastion(t *testing.T) {
	bastion := newServer(t)
	s := newServer(t)
	p := newPerson(t)
	_, key := newKey(t, p.file("id_ed25519"))
	bastion.allow("jump", key)
	s.allow("root", key)
	target := s.target()
	target.Bastion = "jump@" + bastion.address
	d := p.dialer()
	var wg sync.WaitGroup
	for range 5 {
		wg.Go(func() { checkConnects(t, d, target, "root ran true") })
	}
	wg.Wait()
	bastion.locked(func() {
		if bastion.logins != 1 || len(bastion.forwarded) < 5 || bastion.forwarded[0] != s.address {
			t.Errorf("got %d logins at the bastion, which forwarded to %q", bastion.logins, bastion.forwarded)
		}
	})
	bastion.drop() // the next dial opens a new connection
	checkConnects(t, d, target, "root ran true")

	target.Bastion = "nobody@" + bastion.address
	checkDialFails(t, d, target, LoginRefused, "bastion nobody@"+bastion.address)
	if _, err := d.Dial(t.Context(), target); !FailedBeforeHost(err) {
		t.Errorf("the host is blamed for %v", err)
	}
	target.Bastion = "jump@" + bastion.address
	target.Port = 1
	checkDialFails(t, d, target, Unreachable, "through bastion")
}

func TestUnreachable(t *testing.T) {
	p := newPerson(t)
	newKey(t, p.file("id_ed25519"))
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	address := l.Addr().(*net.TCPAddr)
	_ = l.Close()
	checkDialFails(t, p.dialer(), Target{Name: "m1", Address: "127.0.0.1", Port: address.Port}, Unreachable,
		"m1 ("+address.String()+"): unreachable: connect: connection refused. Check", "firewall")

	s := newServer(t)
	s.locked(func() { s.deaf = true })
	p.config.Timeout = 100 * time.Millisecond
	checkDialFails(t, p.dialer(), s.target(), Unreachable, "handshake did not finish")

	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := p.dialer().Dial(ctx, s.target()); !errors.Is(err, context.Canceled) {
		t.Errorf("a cancelled connection: %v", err)
	}
}

func TestProxyCommandSpeaksForTheHostOnlyIfItGotThere(t *testing.T) {
	s, p := newServerAndUser(t)
	for script, beforeHost := range map[string]bool{
		"echo the token has expired >&2; exit 1":                    true,
		"echo channel 0: open failed: connect failed >&2; exit 255": false,
		"exit 0": false, // the host closed the connection
	} {
		p.write("config", "ProxyCommand sh -c '"+script+"'\n")
		if _, err := p.dialer().Dial(t.Context(), s.target()); err == nil || FailedBeforeHost(err) != beforeHost {
			t.Errorf("%s: FailedBeforeHost is not %t for %v", script, beforeHost, err)
		}
	}
}

func TestDroppedConnectionIsTriedAgain(t *testing.T) {
	s, p := newServerAndUser(t)
	s.locked(func() { s.busyFor = maxDrops - 1 })
	checkConnects(t, p.dialer(), s.target(), "root ran true")
	s.locked(func() { s.busyFor = maxDrops })
	checkDialFails(t, p.dialer(), s.target(), Unreachable, "sshd")
}

// The connection to an unresponsive host is closed, and its running commands fail.
func TestHostStopsAnswering(t *testing.T) {
	s, p := newServerAndUser(t)
	p.config.KeepAlive = 20 * time.Millisecond
	c := mustDial(t, s, p)
	s.locked(func() { s.deaf = true })
	if out, err := c.Run(t.Context(), "hang", nil); err == nil {
		t.Errorf("a command on an unreachable host succeeded: %+v", out)
	}
	<-c.Ended()
	if c.Alive() {
		t.Error("Alive returned true")
	}
}

// A host that ignores keepalive requests but sends data counts as alive.
func TestHostIsBusy(t *testing.T) {
	s, p := newServerAndUser(t)
	p.config.KeepAlive = 50 * time.Millisecond
	c := mustDial(t, s, p)
	s.locked(func() { s.deaf = true })
	if out, err := c.Run(t.Context(), "talk", nil); err != nil || len(out.Stdout) != 100 {
		t.Errorf("a busy host: %d, %v", len(out.Stdout), err)
	}
}

func TestCommands(t *testing.T) {
	s, p := newServerAndUser(t)
	c := mustDial(t, s, p)
	if out, err := c.Run(t.Context(), "exit 7", nil); err != nil || out.Code != 7 || string(out.Stderr) != "failed" {
		t.Errorf("a command that fails: %+v, %v", out, err)
	}
	if out, err := c.Run(t.Context(), "cat", strings.NewReader("in")); err != nil || string(out.Stdout) != "in" {
		t.Errorf("cat: %+v, %v", out, err)
	}

	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Millisecond)
	defer cancel()
	if _, err := c.Run(ctx, "hang", nil); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("a command that hangs: %v", err)
	}
	proc, err := c.Start("cat")
	if err != nil {
		t.Fatal(err)
	}

	fmt.Fprint(proc, "ping")
	b := make([]byte, 4)
	if _, err := proc.Read(b); err != nil || string(b) != "ping" {
		t.Errorf("Read() after writing ping = %q, %v; want ping", b, err)
	}
	if err := proc.CloseWrite(); err != nil {
		t.Error(err)
	}
	if code, err := proc.Wait(); err != nil || code != 0 {
		t.Errorf("got exit code %d, %v", code, err)
	}
}

func TestResolve(t *testing.T) {
	p := newPerson(t)
	p.write("config", `Host web
  HostName 192.0.2.1
  User deploy
  Port 2200
  IdentityFile ~/.ssh/web
  IdentitiesOnly yes
Host inner
  ProxyJump first@192.0.2.8,192.0.2.9:2222
Host loop
  ProxyJump loop
Host locked
  IdentityAgent none
  IdentityFile none
Host *.example
  User all
`)
	for _, key := range []string{"web", "id_rsa", "k"} {
		p.write(key, "")
	}

	p.config.Agent = "/agent"
	d := p.dialer()
	show := func(r *route) string {
		var b strings.Builder
		for ; r != nil; r = r.via {
			fmt.Fprintf(&b, "%s@%s keys=%s only=%t agent=%s; ", r.user, r.address, strings.Join(r.keys, ","),
				r.identitiesOnly, r.agent)
		}
		return strings.TrimSuffix(strings.ReplaceAll(b.String(), p.home, "/home"), "; ")
	}

	for _, c := range []struct {
		target Target
		want   string
	}{
		{Target{Address: "192.0.2.7"}, "root@192.0.2.7:22 keys=/home/.ssh/id_rsa only=false agent=/agent"},
		{Target{Address: "web"}, "deploy@192.0.2.1:2200 keys=/home/.ssh/web only=true agent=/agent"},
		{Target{Address: "web", User: "u", Port: 1, Key: "~/.ssh/k"},
			"u@192.0.2.1:1 keys=/home/.ssh/k only=true agent=/agent"},
		{Target{Address: "a.example"}, "all@a.example:22 keys=/home/.ssh/id_rsa only=false agent=/agent"},
		{Target{Address: "locked"}, "root@locked:22 keys= only=false agent="},
		{Target{Address: "fd00:0::1", Bastion: "[fd00::2]:2200"},
			"root@[fd00::1]:22 keys=/home/.ssh/id_rsa only=false agent=/agent; root@[fd00::2]:2200 " +
				"keys=/home/.ssh/id_rsa only=false agent=/agent"},
		{Target{Address: "inner"},
			"root@inner:22 keys=/home/.ssh/id_rsa only=false agent=/agent; root@192.0.2.9:2222 " +
				"keys=/home/.ssh/id_rsa only=false agent=/agent; first@192.0.2.8:22 keys=/home/.ssh/id_rsa " +
				"only=false agent=/agent"},
	} {
		r, err := d.route(t.Context(), c.target)
		if err != nil || show(r) != c.want {
			t.Errorf("route to %+v: got\n%s, %v, want\n%s", c.target, show(r), err, c.want)
		}
	}

	for _, bad := range []Target{{Address: "loop"}, {Address: "x", Bastion: "a@"}, {Address: "x", Bastion: "a:b"},
		{Address: "x", Key: "/keys/none"}} {
		if r, err := d.route(t.Context(), bad); err == nil {
			t.Errorf("%+v should be invalid, but resolved to %s", bad, show(r))
		}
	}
}
