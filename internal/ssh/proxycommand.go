package ssh

import (
	"context"
	"fmt"
	"net"
	"os"
	"strings"
	"sync"
	"syscall"
	"time"
)

// proxied is a connection over the standard input and output of a ProxyCommand.
type proxied struct {
	net.Conn
	end    func() // ends the command, and waits for that
	stderr tail   // complete after Close
}

func startProxy(ctx context.Context, command string) (net.Conn, error) {
	// No other command may inherit an end, or the connection would outlive this one.
	syscall.ForkLock.RLock()
	pair, err := syscall.Socketpair(syscall.AF_UNIX, syscall.SOCK_STREAM, 0)
	if err == nil {
		syscall.CloseOnExec(pair[0])
		syscall.CloseOnExec(pair[1])
	}
	syscall.ForkLock.RUnlock()
	if err != nil {
		return nil, err
	}
	ours, theirs := os.NewFile(uintptr(pair[0]), "proxy"), os.NewFile(uintptr(pair[1]), "proxy")
	defer func() { _, _ = ours.Close(), theirs.Close() }()
	p := &proxied{}
	if p.Conn, err = net.FileConn(ours); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	cmd := shell(ctx, "exec "+command)
	cmd.Stdin, cmd.Stdout, cmd.Stderr, cmd.WaitDelay = theirs, theirs, &p.stderr, time.Second
	// Away from the terminal: after the first Ctrl-C, running steps need their connections to finish.
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGHUP) }
	p.end = sync.OnceFunc(func() {
		cancel()
		_ = cmd.Wait()
	})
	if err := cmd.Start(); err != nil {
		_ = p.Close()
		return nil, fmt.Errorf("starting its ProxyCommand: %w", err)
	}
	return p, nil
}

func (p *proxied) Close() error {
	defer p.end()
	return p.Conn.Close()
}

// tail keeps the end of what is written to it.
type tail struct{ text string }

func (t *tail) Write(p []byte) (int, error) {
	t.text += string(p)
	t.text = t.text[max(0, len(t.text)-500):]
	return len(p), nil
}

func (t *tail) String() string { return strings.TrimSpace(t.text) }
