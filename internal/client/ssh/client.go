package ssh

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/crypto/ssh"
)

// Client is an SSH connection to a host. It is safe for concurrent use.
type Client struct {
	ssh        *ssh.Client
	conn       *activityConn
	ended      chan struct{} // closed when the connection has ended
	goroutines sync.WaitGroup
	stop       context.CancelFunc

	timedOut atomic.Bool
}

// activityConn is a connection that records when it last received data.
type activityConn struct {
	net.Conn
	lastRead atomic.Int64 // Unix time in nanoseconds
}

func (l *activityConn) Read(p []byte) (int, error) {
	n, err := l.Conn.Read(p)
	if n > 0 {
		l.lastRead.Store(time.Now().UnixNano())
	}
	return n, err
}

func newClient(c *ssh.Client, heard *activityConn, interval time.Duration) *Client {
	ctx, stop := context.WithCancel(context.Background())
	client := &Client{ssh: c, conn: heard, ended: make(chan struct{}), stop: stop}
	client.goroutines.Go(func() {
		_ = c.Wait()
		close(client.ended)
	})
	client.goroutines.Go(func() { client.keepAlive(ctx, interval) })
	return client
}

// keepAlive sends a keepalive request when the connection has been idle for an interval, and closes the connection
// after three more intervals without any data from the host. This detects a host that lost power. Any data counts, so
// a busy host need not answer the requests.
func (c *Client) keepAlive(ctx context.Context, interval time.Duration) {
	tick := time.NewTicker(interval)
	defer tick.Stop()

	replies := make(chan error, 1)
	requestPending := false
	silentIntervals := 0
	for {
		select {
		case <-ctx.Done():
			return
		case <-c.ended:
			return
		case err := <-replies:
			requestPending = false
			if err != nil {
				return
			}
		case <-tick.C:
			if time.Since(time.Unix(0, c.conn.lastRead.Load())) < interval {
				silentIntervals = 0
				continue
			}

			silentIntervals++
			if silentIntervals > 3 {
				c.timedOut.Store(true)
				_ = c.ssh.Close()
				return
			}
			if requestPending {
				continue // one request at a time
			}

			requestPending = true
			c.goroutines.Go(func() {
				const wantReply = true
				_, _, err := c.ssh.SendRequest("keepalive@openssh.com", wantReply, nil)
				replies <- err
			})
		}
	}
}

// Alive reports whether the connection is still open.
func (c *Client) Alive() bool {
	select {
	case <-c.ended:
		return false
	default:
		return true
	}
}

// Ended returns a channel that is closed when the connection has ended, for any reason.
func (c *Client) Ended() <-chan struct{} { return c.ended }

// Close closes the connection and all its sessions.
func (c *Client) Close() {
	c.stop()
	_ = c.ssh.Close()
	c.goroutines.Wait()
}

// Output is the output and exit code of a command.
type Output struct {
	Stdout, Stderr []byte
	Code           int
}

// Run runs a command in the user's login shell and waits for it to exit. A non-zero exit code is reported in the
// Output, not as an error.
//
// When ctx ends, Run returns immediately. The command may keep running until the connection is closed, and stdin may
// still be read until it ends.
func (c *Client) Run(ctx context.Context, command string, stdin io.Reader) (Output, error) {
	type result struct {
		out Output
		err error
	}
	done := make(chan result, 1)
	opened := make(chan *ssh.Session, 1)

	// sshd confirms the closing of a session only after the command has exited, so Run does not wait for that. The
	// goroutine ends with the connection at the latest.
	c.goroutines.Go(func() {
		var r result
		session, err := c.ssh.NewSession()
		if err == nil {
			opened <- session
			var stdout, stderr bytes.Buffer
			session.Stdin = stdin
			session.Stdout = &stdout
			session.Stderr = &stderr
			err = session.Run(command)
			r.out = Output{Stdout: stdout.Bytes(), Stderr: stderr.Bytes()}
			_ = session.Close()
		}
		r.err = err
		done <- r
	})

	select {
	case <-ctx.Done():
		select {
		case session := <-opened:
			_ = session.Close()
		default: // the session is not open yet
		}
		return Output{}, ctx.Err()
	case r := <-done:
		var exit *ssh.ExitError
		switch {
		case ctx.Err() != nil:
			return r.out, ctx.Err()
		case errors.As(r.err, &exit):
			r.out.Code = exit.ExitStatus()
		case r.err != nil && c.timedOut.Load():
			return r.out, fmt.Errorf("running a command: the host stopped responding, so the connection was closed: %w", r.err)
		case r.err != nil:
			return r.out, fmt.Errorf("running a command: %w", r.err)
		}
		return r.out, nil
	}
}

// Process is a command that is running on a host. Read reads its standard output, and Write writes to its standard
// input.
type Process struct {
	io.Reader
	io.WriteCloser
	// Stderr is the command's standard error. The caller must drain it.
	Stderr io.Reader

	session *ssh.Session
}

// Start starts a command in the user's login shell.
func (c *Client) Start(command string) (*Process, error) {
	session, err := c.ssh.NewSession()
	if err != nil {
		return nil, fmt.Errorf("starting a command: %w", err)
	}
	p := &Process{session: session}
	var errIn, errOut, errErr error
	p.WriteCloser, errIn = session.StdinPipe()
	p.Reader, errOut = session.StdoutPipe()
	p.Stderr, errErr = session.StderrPipe()
	if err := errors.Join(errIn, errOut, errErr, session.Start(command)); err != nil {
		_ = session.Close()
		return nil, fmt.Errorf("starting a command: %w", err)
	}
	return p, nil
}

// CloseWrite closes the command's standard input.
func (p *Process) CloseWrite() error { return p.WriteCloser.Close() }

// Close closes the session, which makes sshd close the command's standard input and output.
func (p *Process) Close() error { return p.session.Close() }

// Wait waits for the command to exit and returns its exit code.
func (p *Process) Wait() (int, error) {
	err := p.session.Wait()
	if exit, ok := errors.AsType[*ssh.ExitError](err); ok {
		return exit.ExitStatus(), nil
	}
	return 0, err
}
