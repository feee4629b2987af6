package machines

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/netip"
	"os"
	"strings"
	"syscall"
	"time"

	"golang.org/x/crypto/ssh"
	"golang.org/x/sys/unix"

	"github.com/kubewright/kubewright/internal/base/words"
)

// Result is the output and exit code of a command on a machine.
type Result struct {
	Stdout, Stderr string
	ExitCode       int
}

// Run runs a shell command as root on a machine, over SSH. A non-zero exit code is reported in the Result, not as an
// error. The connection is reused for later commands.
func (s *Set) Run(ctx context.Context, name, command string) (Result, error) {
	client, err := s.client(ctx, name)
	if err != nil {
		return Result{}, err
	}

	// A machine that is cut off or powered off never replies, so close the connection when ctx ends, even though other
	// calls may be using it.
	stop := context.AfterFunc(ctx, func() { s.forget(name) })
	defer stop()

	session, err := client.NewSession()
	if err != nil && ctx.Err() == nil {
		// The machine may have been restarted since the last command.
		s.forget(name)
		if client, err = s.client(ctx, name); err != nil {
			return Result{}, err
		}
		if session, err = client.NewSession(); err != nil {
			return Result{}, fmt.Errorf("opening a session on machine %s: %w", name, err)
		}
	}
	if err != nil { // there was no second attempt, because ctx has ended
		return Result{}, fmt.Errorf("opening a session on machine %s: %w", name, context.Cause(ctx))
	}
	defer session.Close()

	var stdout, stderr bytes.Buffer
	session.Stdout = &stdout
	session.Stderr = &stderr
	err = session.Run(command)
	result := Result{Stdout: stdout.String(), Stderr: stderr.String()}
	var exit *ssh.ExitError
	switch {
	case errors.As(err, &exit):
		result.ExitCode = exit.ExitStatus()
	case ctx.Err() != nil:
		return result, fmt.Errorf("%q on machine %s did not finish: %w", command, name, context.Cause(ctx))
	case err != nil:
		return result, fmt.Errorf("running %q on machine %s: %w", command, name, err)
	}
	return result, nil
}

// client returns the cached SSH connection to a machine, and opens one if there is none.
func (s *Set) client(ctx context.Context, name string) (*ssh.Client, error) {
	s.mu.Lock()
	client := s.clients[name]
	s.mu.Unlock()
	if client != nil {
		return client, nil
	}

	client, err := s.dial(ctx, name)
	if err != nil {
		return nil, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()

	if old := s.clients[name]; old != nil { // another goroutine has connected meanwhile
		client.Close()
		return old, nil
	}
	s.clients[name] = client
	return client, nil
}

// forget closes the cached SSH connection to a machine, if there is one.
func (s *Set) forget(name string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if c := s.clients[name]; c != nil {
		c.Close()
		delete(s.clients, name)
	}
}

// dial opens a new SSH connection to a machine as root. It accepts only the machine's own host key.
func (s *Set) dial(ctx context.Context, name string) (*ssh.Client, error) {
	picked, err := s.pick([]string{name})
	if err != nil {
		return nil, err
	}
	st, err := s.load()
	if err != nil {
		return nil, err
	}

	identity, err := readKey(s.IdentityFile())
	if err != nil {
		return nil, err
	}
	hostKey, err := readKey(s.machineFile(name, hostKeyFile))
	if err != nil {
		return nil, err
	}

	address := net.JoinHostPort(st.addresses(picked[0].Index)[0].String(), "22")
	conn, err := dialWithRetries(ctx, address)
	if err != nil {
		return nil, fmt.Errorf("connecting to machine %s: %w", name, err)
	}
	// The handshake takes no context, so abort it by closing the connection.
	stop := context.AfterFunc(ctx, func() { conn.Close() })
	defer stop()

	c, channels, requests, err := ssh.NewClientConn(conn, address, &ssh.ClientConfig{
		User: "root", Auth: []ssh.AuthMethod{ssh.PublicKeys(identity)},
		HostKeyCallback:   ssh.FixedHostKey(hostKey.PublicKey()),
		HostKeyAlgorithms: []string{ssh.KeyAlgoED25519},
	})
	if err != nil {
		conn.Close()
		return nil, fmt.Errorf("SSH handshake with machine %s: %w", name, err)
	}
	return ssh.NewClient(c, channels, requests), nil
}

// dialWithRetries connects within 3.5 s. If a booting machine misses the first SYN, the kernel retransmits it only
// after 1 s, so a new attempt is faster. The timeout grows because an emulated computer needs longer for each attempt.
func dialWithRetries(ctx context.Context, address string) (net.Conn, error) {
	for patience := 500 * time.Millisecond; ; patience *= 2 {
		conn, err := (&net.Dialer{Timeout: patience, Control: setUserTimeout}).DialContext(ctx, "tcp", address)
		var timeout net.Error
		if err == nil || ctx.Err() != nil || patience >= 2*time.Second || !errors.As(err, &timeout) ||
			!timeout.Timeout() {
			return conn, err
		}
	}
}

// setUserTimeout makes a connection fail when sent data is unacknowledged for 2 s, which means that the machine was
// powered off or cut off. The kernel of a busy machine still acknowledges data.
func setUserTimeout(_, _ string, c syscall.RawConn) error {
	var err error
	return errors.Join(c.Control(func(fd uintptr) {
		err = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, 2000)
	}), err)
}

const hostKeyFile = "ssh_host_ed25519_key"

// ensureKey generates a key pair in path and path.pub, unless path exists.
func ensureKey(path, comment string) error {
	if _, err := os.Stat(path); err == nil {
		return nil
	} else if !errors.Is(err, fs.ErrNotExist) {
		return err
	}

	public, private, err := ed25519.GenerateKey(rand.Reader)
	if err != nil {
		return err
	}
	block, err := ssh.MarshalPrivateKey(private, comment)
	if err != nil {
		return err
	}

	key, err := ssh.NewPublicKey(public)
	if err != nil {
		return err
	}
	line := strings.TrimSpace(string(ssh.MarshalAuthorizedKey(key))) + " " + comment + "\n"
	if err := writeFile(path+".pub", []byte(line), 0o644); err != nil {
		return err
	}
	return writeFile(path, pem.EncodeToMemory(block), 0o600)
}

func readKey(path string) (ssh.Signer, error) {
	content, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	key, err := ssh.ParsePrivateKey(content)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return key, nil
}

// writeSSHFiles writes the ssh_config and known_hosts files with which ssh reaches and trusts the machines.
func (s *Set) writeSSHFiles(n network) error {
	all, err := s.machines()
	if err != nil {
		return err
	}

	var config, knownHosts strings.Builder
	fmt.Fprintf(&config, "# Local machines of set %s: ssh -F %s NAME\n", s.config.Name, s.SSHConfig())
	for _, m := range all {
		addresses := n.addresses(m.Index)
		hostKey, err := readKey(s.machineFile(m.Name, hostKeyFile))
		if err != nil {
			return err
		}
		knownHosts.WriteString(knownHost(addresses, m.Name, hostKey.PublicKey()))
		fmt.Fprintf(&config, "Host %s\n  HostName %s\n", m.Name, addresses[0])
	}

	fmt.Fprintf(&config,
		"Host *\n  User root\n  IdentityFile %s\n  IdentitiesOnly yes\n  UserKnownHostsFile %s\n"+
			"  GlobalKnownHostsFile /dev/null\n  StrictHostKeyChecking yes\n  LogLevel ERROR\n"+
			"  ServerAliveInterval 15\n", // ends the sessions of a machine that has lost power
		s.IdentityFile(), s.KnownHosts())
	if err := writeFile(s.SSHConfig(), []byte(config.String()), 0o600); err != nil {
		return err
	}
	return writeFile(s.KnownHosts(), []byte(knownHosts.String()), 0o600)
}

func knownHost(addresses []netip.Addr, name string, key ssh.PublicKey) string {
	hosts := words.Strings(addresses)
	return fmt.Sprintf("%s,%s %s", strings.Join(hosts, ","), name, ssh.MarshalAuthorizedKey(key))
}
