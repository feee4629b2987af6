package measure

import (
	"context"
	"errors"
	"fmt"
	"os"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// attemptTimeouts holds the timeout of each attempt. Each attempt uses a new socket, so that they do not all go to the
// same dead Service endpoint.
var attemptTimeouts = []time.Duration{500 * time.Millisecond, time.Second, 2 * time.Second}

// Reach probes targets concurrently from the network namespace at the given path, or from the host's own network if
// the path is empty. A TCP target that refuses the connection (RST) counts as reached.
func (Local) Reach(ctx context.Context, namespace string, targets []Target) ([]Reached, error) {
	var namespaceFile *os.File // nil stands for the host's own network
	if namespace != "" {
		var err error
		if namespaceFile, err = os.Open(namespace); err != nil {
			return nil, fmt.Errorf("opening the network namespace: %w", err)
		}
		defer func() { _ = namespaceFile.Close() }()
	}

	results := make([]Reached, len(targets))
	errs := make([]error, len(targets))
	var all sync.WaitGroup
	for i, t := range targets {
		all.Go(func() { results[i], errs[i] = t.reach(ctx, namespaceFile) })
	}
	all.Wait()
	return results, errors.Join(errs...)
}

// reach tries the target until an attempt succeeds, and otherwise reports the obstacle of the last attempt. An error
// means that the probe itself failed or was canceled.
func (t Target) reach(ctx context.Context, namespace *os.File) (Reached, error) {
	r := Reached{Target: t}
	timeouts := attemptTimeouts
	if t.Once {
		timeouts = timeouts[:1]
	}
	for _, wait := range timeouts {
		err := t.try(ctx, namespace, wait)
		obstacleErr, isObstacle := errors.AsType[*obstacleError](err)
		switch {
		case ctx.Err() != nil:
			return r, ctx.Err()
		case err == nil:
			return Reached{Target: t}, nil
		case !isObstacle:
			return r, err
		}
		r.Obstacle = obstacleErr.obstacle
		r.Why = obstacleErr.why
	}

	r.Route = hostRoute(namespace, t.At.Addr())

	// If a DNS server did not respond at all, try TCP too, to detect a filter that blocks only UDP.
	dnsUnanswered := t.Name != "" && r.Obstacle != NoName
	overTCP := Target{At: t.At} // a target without a name is probed with a TCP connection
	if dnsUnanswered && overTCP.try(ctx, namespace, attemptTimeouts[0]) == nil {
		r.Why += "; the server is reachable over TCP, so UDP is blocked"
	}
	return r, ctx.Err()
}

// obstacleError reports that a target was not reached.
type obstacleError struct {
	obstacle Obstacle
	why      string
}

func (e *obstacleError) Error() string { return e.why }

// try makes one attempt from a network namespace: a DNS query if the target has a name, and a TCP connection otherwise.
// It returns an obstacleError if the target was not reached.
func (t Target) try(ctx context.Context, namespace *os.File, wait time.Duration) error {
	var fd int
	if err := runInNamespace(namespace, func() (err error) {
		fd, err = t.connect()
		return err
	}); err != nil {
		return err
	}
	conn := os.NewFile(uintptr(fd), t.At.String())
	defer func() { _ = conn.Close() }()
	if err := conn.SetDeadline(time.Now().Add(wait)); err != nil {
		return err
	}

	stop := context.AfterFunc(ctx, func() { _ = conn.SetDeadline(time.Unix(1, 0)) }) // interrupts the wait
	defer stop()
	if t.Name != "" {
		return t.obstacle(conn, lookUp(conn, t.Name, t.IPv6))
	}
	return t.obstacle(conn, waitConnected(conn))
}

// connect starts connecting a new non-blocking socket in the calling thread's network namespace, and returns its file
// descriptor. It uses UDP for a DNS target, which has a name, and TCP otherwise.
func (t Target) connect() (int, error) {
	socketType := unix.SOCK_STREAM
	domain := unix.AF_INET
	level := unix.SOL_IP
	recvErrOption := unix.IP_RECVERR
	var to unix.Sockaddr
	if t.Name != "" {
		socketType = unix.SOCK_DGRAM
	}

	if a := t.At.Addr(); a.Is6() {
		domain = unix.AF_INET6
		level = unix.SOL_IPV6
		recvErrOption = unix.IPV6_RECVERR
		to = &unix.SockaddrInet6{Port: int(t.At.Port()), Addr: a.As16()}
	} else {
		to = &unix.SockaddrInet4{Port: int(t.At.Port()), Addr: a.As4()}
	}

	fd, err := unix.Socket(domain, socketType|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return 0, fmt.Errorf("opening a socket: %w", err)
	}

	// With RECVERR, the kernel also reports the address that rejected a packet.
	if err := unix.SetsockoptInt(fd, level, recvErrOption, 1); err != nil {
		return 0, errors.Join(fmt.Errorf("setting socket options: %w", err), unix.Close(fd))
	}
	if err := unix.Connect(fd, to); err != nil && !errors.Is(err, unix.EINPROGRESS) {
		_ = unix.Close(fd)
		return 0, unreachable(err, icmpError{})
	}
	return fd, nil
}

// waitConnected waits until a TCP socket is connected.
func waitConnected(s *os.File) error {
	raw, err := s.SyscallConn()
	if err != nil {
		return err
	}

	var connectErr error
	// raw.Write calls the function again whenever the socket becomes writable, until it returns true.
	waitErr := raw.Write(func(fd uintptr) bool {
		code, err := unix.GetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_ERROR)
		if err == nil && code != 0 {
			err = unix.Errno(code)
		}
		connectErr = err
		if connectErr != nil {
			return true
		}
		_, err = unix.Getpeername(int(fd)) // succeeds only once connected
		return err == nil
	})
	return errors.Join(connectErr, waitErr)
}

// obstacle converts a socket error to an obstacleError. It returns nil if the target was reached.
func (t Target) obstacle(s *os.File, err error) error {
	if _, isObstacle := errors.AsType[*obstacleError](err); err == nil || isObstacle {
		return err
	}
	if errors.Is(err, os.ErrDeadlineExceeded) {
		return &obstacleError{obstacle: NoAnswer, why: "no response"}
	}
	icmpErr := lastICMPError(s)
	if errors.Is(err, unix.ECONNREFUSED) && !icmpErr.from.IsValid() && t.Name == "" {
		return nil // a TCP reset, which proves that the target was reached
	}
	return unreachable(err, icmpErr)
}

// unreachable converts the error of a failed connection to an obstacleError, which names the sender of icmpErr unless
// icmpErr is the zero value. An error that is not an errno is returned unchanged.
func unreachable(err error, icmpErr icmpError) error {
	errno, ok := errors.AsType[unix.Errno](err)
	switch {
	case !ok:
		return err
	case icmpErr.from.IsValid() && icmpErr.rejects:
		return &obstacleError{obstacle: Rejected, why: fmt.Sprintf("rejected by %s (%v)", icmpErr.from, errno)}
	case icmpErr.from.IsValid():
		return &obstacleError{obstacle: NoRoute,
			why: fmt.Sprintf("%s reports that the target is unreachable (%v)", icmpErr.from, errno)}
	case errno == unix.EACCES || errno == unix.EPERM:
		return &obstacleError{obstacle: Rejected, why: errno.Error()}
	case errno == unix.ETIMEDOUT:
		return &obstacleError{obstacle: NoAnswer, why: "no response"}
	}
	return &obstacleError{obstacle: NoRoute, why: errno.Error()}
}
