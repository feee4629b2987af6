package measure

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// Target is what is to be reached: whatever listens at an address by TCP, or a DNS server there by UDP.
type Target struct {
	At netip.AddrPort `json:"at"`
	// Name that the DNS server is asked for: "kubernetes.default.svc.cluster.local."; empty for TCP.
	Name string `json:"name,omitempty"`
	// IPv6 says that the name has an address of that family, whichever the DNS server is asked by.
	IPv6 bool `json:"ipv6,omitempty"`
}

// Obstacle is what keeps packets from a target, or answers from who asks.
type Obstacle string

// The obstacles.
const (
	NoAnswer Obstacle = "no-answer" // packets are dropped, or nobody is there
	Rejected Obstacle = "rejected"  // a firewall says so, or a Service has no endpoints
	NoRoute  Obstacle = "no-route"
	NoName   Obstacle = "no-name" // the DNS server answers, but not with an address
)

// Reached is what came of a target.
type Reached struct {
	Target
	// Obstacle is empty if it was reached.
	Obstacle Obstacle `json:"obstacle,omitempty"`
	// Why it was not, in words.
	Why string `json:"why,omitempty"`
}

// waits are how long each attempt has for an answer. Each is made by a new socket, so that one of several endpoints
// that is dead does not get all of them.
var waits = []time.Duration{500 * time.Millisecond, time.Second, 2 * time.Second}

// Reach tries targets from a network namespace, given by its path, all at once. A TCP connection that is refused by its
// target (RST) reached it.
func Reach(ctx context.Context, namespace string, targets []Target) ([]Reached, error) {
	f, err := os.Open(namespace)
	if err != nil {
		return nil, fmt.Errorf("opening the network namespace: %w", err)
	}
	defer func() { _ = f.Close() }()
	list, failed := make([]Reached, len(targets)), make([]error, len(targets))
	var all sync.WaitGroup
	for i, t := range targets {
		all.Go(func() { list[i], failed[i] = t.reach(ctx, f) })
	}
	all.Wait()
	return list, errors.Join(failed...)
}

func (t Target) reach(ctx context.Context, namespace *os.File) (Reached, error) {
	r := Reached{Target: t}
	for _, wait := range waits {
		err := t.try(ctx, namespace, wait)
		met, ok := errors.AsType[*obstacleError](err)
		switch {
		case ctx.Err() != nil:
			return r, ctx.Err()
		case err == nil:
			return Reached{Target: t}, nil
		case !ok:
			return r, err
		}
		r.Obstacle, r.Why = met.obstacle, met.why
	}
	// Whoever filters UDP alone should hear it.
	if t.Name != "" && r.Obstacle != NoName && (Target{At: t.At}).try(ctx, namespace, waits[0]) == nil {
		r.Why += "; by TCP it is reached, so UDP does not pass"
	}
	return r, ctx.Err()
}

// obstacleError is that a target was not reached.
type obstacleError struct {
	obstacle Obstacle
	why      string
}

func (e *obstacleError) Error() string { return e.why }

// try makes one attempt.
func (t Target) try(ctx context.Context, namespace *os.File, wait time.Duration) error {
	var fd int
	if err := within(namespace, func() (err error) {
		fd, err = t.connect()
		return err
	}); err != nil {
		return err
	}
	s := os.NewFile(uintptr(fd), t.At.String())
	defer func() { _ = s.Close() }()
	if err := s.SetDeadline(time.Now().Add(wait)); err != nil {
		return err
	}
	stop := context.AfterFunc(ctx, func() { _ = s.SetDeadline(time.Unix(1, 0)) })
	defer stop()
	if t.Name != "" {
		return t.obstacle(s, lookUp(s, t.Name, t.IPv6))
	}
	return t.obstacle(s, connected(s))
}

// connect begins to connect a new socket, in the network namespace of the thread.
func (t Target) connect() (int, error) {
	kind, domain, level, option := unix.SOCK_STREAM, unix.AF_INET, unix.SOL_IP, unix.IP_RECVERR
	var to unix.Sockaddr
	if t.Name != "" {
		kind = unix.SOCK_DGRAM
	}
	if a := t.At.Addr(); a.Is6() {
		domain, level, option = unix.AF_INET6, unix.SOL_IPV6, unix.IPV6_RECVERR
		to = &unix.SockaddrInet6{Port: int(t.At.Port()), Addr: a.As16()}
	} else {
		to = &unix.SockaddrInet4{Port: int(t.At.Port()), Addr: a.As4()}
	}
	fd, err := unix.Socket(domain, kind|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return 0, fmt.Errorf("opening a socket: %w", err)
	}
	// Then the kernel tells who rejects packets, not only that somebody does.
	if err := unix.SetsockoptInt(fd, level, option, 1); err != nil {
		return 0, errors.Join(fmt.Errorf("preparing a socket: %w", err), unix.Close(fd))
	}
	if err := unix.Connect(fd, to); err != nil && !errors.Is(err, unix.EINPROGRESS) {
		_ = unix.Close(fd)
		return 0, unreachable(err, icmpError{})
	}
	return fd, nil
}

// connected waits until a TCP socket is.
func connected(s *os.File) error {
	raw, err := s.SyscallConn()
	if err != nil {
		return err
	}
	var failed error
	waited := raw.Write(func(fd uintptr) bool {
		code, err := unix.GetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_ERROR)
		if err == nil && code != 0 {
			err = unix.Errno(code)
		}
		if failed = err; failed != nil {
			return true
		}
		_, err = unix.Getpeername(int(fd))
		return err == nil
	})
	return errors.Join(failed, waited)
}

// obstacle is what an error of a socket says about the route to its target; nil if it was reached.
func (t Target) obstacle(s *os.File, err error) error {
	if _, told := errors.AsType[*obstacleError](err); err == nil || told {
		return err
	}
	if errors.Is(err, os.ErrDeadlineExceeded) {
		return &obstacleError{NoAnswer, "no answer"}
	}
	by := rejection(s)
	if errors.Is(err, unix.ECONNREFUSED) && !by.from.IsValid() && t.Name == "" {
		return nil
	}
	return unreachable(err, by)
}

// unreachable is that packets do not arrive, with who said so, if anybody did.
func unreachable(err error, by icmpError) error {
	errno, ok := errors.AsType[unix.Errno](err)
	switch {
	case !ok:
		return err
	case by.from.IsValid() && by.rejects:
		return &obstacleError{Rejected, fmt.Sprintf("%s rejects it (%v)", by.from, errno)}
	case by.from.IsValid():
		return &obstacleError{NoRoute, fmt.Sprintf("%s does not reach it (%v)", by.from, errno)}
	case errno == unix.EACCES || errno == unix.EPERM:
		return &obstacleError{Rejected, errno.Error()}
	case errno == unix.ETIMEDOUT:
		return &obstacleError{NoAnswer, "no answer"}
	}
	return &obstacleError{NoRoute, errno.Error()}
}
