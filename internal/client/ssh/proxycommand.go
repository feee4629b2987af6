package ssh

import (
	"context"
	"fmt"
	"net"
	"os"
	"sync"
	"syscall"
	"time"

	"github.com/kubewright/kubewright/internal/base/limited"
)

// maxProxyLogins limits the concurrent logins through ProxyCommand. Each command usually logs in to the same bastion,
// and sshd starts to drop connections when ten are not authenticated yet (MaxStartups).
const maxProxyLogins = 8

// proxied is a connection over the standard input and output of a ProxyCommand.
type proxied struct {
	net.Conn
	end    func()       // stops the command and waits for it to exit
	stderr limited.Tail // complete after Close
	// exitCode is set by Close. It is -1 if the command had to be stopped.
	exitCode int
}

// startProxy starts a ProxyCommand and returns a connection to its standard input and output. The command outlives ctx,
// and runs until the connection is closed.
func startProxy(ctx context.Context, command string) (net.Conn, error) {
	// No other command may inherit either socket, or the connection would outlive this command.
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

	ours := os.NewFile(uintptr(pair[0]), "proxy")
	theirs := os.NewFile(uintptr(pair[1]), "proxy")
	defer func() { _, _ = ours.Close(), theirs.Close() }() // net.FileConn and the command get their own copies

	p := &proxied{stderr: limited.Tail{Keep: 500}}
	if p.Conn, err = net.FileConn(ours); err != nil {
		return nil, err
	}

	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	cmd := shell(ctx, "exec "+command)
	cmd.Stdin = theirs
	cmd.Stdout = theirs
	cmd.Stderr = &p.stderr
	cmd.WaitDelay = time.Second

	// Detach from the terminal, because running steps need their connections to finish after the first Ctrl-C.
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGHUP) }
	p.end = sync.OnceFunc(func() {
		cancel()
		_ = cmd.Wait()
		p.exitCode = cmd.ProcessState.ExitCode()
	})

	if err := cmd.Start(); err != nil {
		_ = p.Close()
		return nil, fmt.Errorf("starting ProxyCommand: %w", err)
	}
	return p, nil
}

func (p *proxied) Close() error {
	defer p.end()
	return p.Conn.Close()
}
