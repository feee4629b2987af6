package e2e

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"github.com/kubewright/kubewright/internal/client/etcd"
	"github.com/kubewright/kubewright/test/e2e/testlog"
)

// TestEtcdLock freezes the member through which one client holds a lock and another waits for it. As after a power
// failure, their connections stay open. Both must have given up before a third client gets the lock.
func TestEtcdLock(t *testing.T) {
	e := newLocalEtcd(t)
	for i := range 3 {
		e.start(t, i)
	}
	config := e.as(t, "root")
	var leader, follower int
	for i := range 3 {
		e.awaitMetric(t, i, "etcd_server_has_leader 1")
		s, err := etcd.GetStatus(t.Context(), config, e.urls[i])
		noError(t, err)
		if s.ID == s.Leader {
			leader = i
			follower = (i + 1) % 3
		}
	}

	held := make(chan struct{}, 3)
	hold := func(member int, key string) <-chan error {
		ended := make(chan error, 1)
		go func() {
			lock := etcd.Lock{Key: key, Holder: "test"}
			ended <- lock.Hold(t.Context(), config, e.urls[member], func(ctx context.Context) error {
				held <- struct{}{}
				<-ctx.Done()
				return ctx.Err()
			})
		}()
		return ended
	}
	holder := hold(follower, "/lock")
	bystander := hold(leader, "/other")
	wait(t, "both locks to be held", func(context.Context) error {
		if len(held) < 2 {
			return fmt.Errorf("%d are held", len(held))
		}
		return nil
	})
	waiter := hold(follower, "/lock")
	e.awaitMetric(t, follower, "etcd_debugging_mvcc_watcher_total 1")

	noError(t, e.programs[follower].Process.Signal(syscall.SIGSTOP))
	noError(t, etcd.Lock{Key: "/lock", Holder: "test"}.Hold(t.Context(), config, e.urls[leader],
		func(context.Context) error { return nil }))

	for name, ended := range map[string]<-chan error{"holder": holder, "waiter": waiter} {
		select {
		case err := <-ended:
			testlog.Printf(t, "the %s gave up: %v", name, err)
			if name == "holder" {
				mentions(t, fmt.Sprint(err), e.urls[follower], "the lock in etcd was lost")
			}
		default:
			t.Errorf("another client got the lock, but the %s has not given up", name)
		}
	}
	select {
	case err := <-bystander:
		t.Errorf("the client of a healthy member lost its lock: %v", err)
	default:
	}
}

// awaitMetric waits until the metrics of a member contain a line.
func (e *localEtcd) awaitMetric(t *testing.T, member int, line string) {
	t.Helper()
	wait(t, fmt.Sprintf("member %d to report %q", member, line), func(ctx context.Context) error {
		curl := exec.CommandContext(ctx, "curl", "--silent", "--noproxy", "*", "--cacert", "ca.crt",
			"--cert", "server.crt", "--key", "server.key", e.urls[member]+"/metrics")
		curl.Dir = e.dir
		metrics, err := curl.Output()
		if err == nil && !strings.Contains(string(metrics), "\n"+line+"\n") {
			return errors.New("the line is missing")
		}
		return err
	})
}
