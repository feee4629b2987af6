package command

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/signal"
	"runtime/debug"
	"syscall"

	"github.com/kubewright/kubewright/internal/host/gather"
	"github.com/kubewright/kubewright/internal/host/lock"
	"github.com/kubewright/kubewright/internal/host/peer"
	"github.com/kubewright/kubewright/internal/host/server"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/local"
	"github.com/kubewright/kubewright/internal/resource/protocol"
)

// serveAgent runs the agent for the duration of an SSH session. The operand is the session's token.
func serveAgent(ctx context.Context, operands []string) error {
	// An agent runs for seconds and uses a few megabytes. Less frequent garbage collection costs little memory
	// and saves a tenth of its CPU time.
	debug.SetGCPercent(400)
	if os.Geteuid() != 0 {
		return errors.New("the agent was not started as root")
	}

	// The agent's own requests ignore a proxy of the SSH session. The variables stay set, because the package manager
	// may need them.
	http.DefaultTransport.(*http.Transport).Proxy = nil

	// The agent detects the end of the session by EOF on standard input, and then finishes the work in
	// progress. Neither SIGHUP nor a write to the closed connection (SIGPIPE) may kill it meanwhile. The
	// signals are caught rather than ignored, because child processes would inherit an ignored signal.
	discarded := make(chan os.Signal, 1)
	signal.Notify(discarded, syscall.SIGHUP, syscall.SIGPIPE)
	if err := os.Chdir("/"); err != nil {
		return err
	}

	stream, err := takeStdio()
	if err != nil {
		return err
	}

	// Install the agent binary before sending the greeting, because afterwards the client may be deleting the
	// agent's directory.
	if err := server.Install(ctx, protocol.Home); err != nil {
		fmt.Fprintln(os.Stderr, "Warning:", err)
	}
	if _, err := fmt.Fprintf(stream, "\n%s %s\n", protocol.Magic, operands[0]); err != nil {
		return err
	}

	machine, err := local.New("/")
	if err != nil {
		return err
	}
	defer func() { _ = machine.Close() }()

	cache := peer.NewCache(resource.Dir, peer.DiskSpace)
	defer cache.Close()
	return server.Serve(ctx, stream, server.ServeOptions{Env: *machine.Env(), Facts: gather.Facts,
		Lock: lock.File{}, Cache: cache})
}

// takeStdio returns a stream that has exclusive use of standard input and output. Any other writes to standard output
// go to standard error from then on.
func takeStdio() (io.ReadWriteCloser, error) {
	in, err := duplicate(syscall.Stdin, "stdin")
	if err != nil {
		return nil, err
	}
	out, err := duplicate(syscall.Stdout, "stdout")
	if err != nil {
		return nil, err
	}

	// Point standard input at /dev/null, and standard output at standard error.
	null, err := os.Open(os.DevNull)
	if err != nil {
		return nil, err
	}
	defer func() { _ = null.Close() }()
	const noFlags = 0
	stdinErr := syscall.Dup3(int(null.Fd()), syscall.Stdin, noFlags)
	stdoutErr := syscall.Dup3(syscall.Stderr, syscall.Stdout, noFlags)
	return stdio{in: in, out: out}, errors.Join(stdinErr, stdoutErr)
}

// duplicate returns a non-blocking copy of a file descriptor, which child processes do not inherit.
func duplicate(fd int, name string) (*os.File, error) {
	copied, err := syscall.Dup(fd)
	if err != nil {
		return nil, err
	}
	syscall.CloseOnExec(copied)
	// In non-blocking mode, closing the file interrupts a pending read.
	if err := syscall.SetNonblock(copied, true); err != nil {
		return nil, err
	}
	return os.NewFile(uintptr(copied), name), nil
}

type stdio struct{ in, out *os.File }

func (s stdio) Read(b []byte) (int, error)  { return s.in.Read(b) }
func (s stdio) Write(b []byte) (int, error) { return s.out.Write(b) }
func (s stdio) Close() error                { return errors.Join(s.in.Close(), s.out.Close()) }
