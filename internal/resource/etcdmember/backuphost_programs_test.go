//go:build programs

package etcdmember_test

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"filippo.io/age"

	"github.com/kubewright/kubewright/internal/client/backup"
	"github.com/kubewright/kubewright/internal/cluster/pki"
	"github.com/kubewright/kubewright/internal/resource/testkit/apiservertest"
)

// realEtcd is an etcd cluster of one member, with the files that a host needs to back it up.
type realEtcd struct {
	apiservertest.Server
	url, peerURL string
	key          *age.X25519Identity
	// kill stops the member as a power failure does.
	kill func()
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func newRealEtcd(t *testing.T) *realEtcd {
	//lint:ignore SA1019 Existing backup keys are X25519, and age cannot mix them with post-quantum keys.
	key, err := age.GenerateX25519Identity()
	check(t, err)
	e := &realEtcd{Server: apiservertest.New(t), key: key,
		url: "https://" + apiservertest.FreeAddress(t), peerURL: "http://" + apiservertest.FreeAddress(t)}
	e.WriteFile(t, "backup.key", key.String())
	e.WriteFile(t, "identity.json", `{"cluster": "1234"}`)
	e.start(t, "data")
	return e
}

// start starts the member, and returns once it has elected itself.
func (e *realEtcd) start(t *testing.T, dataDir string) {
	e.kill = e.StartProgram(t, fmt.Sprintf(`etcd --data-dir=%s --listen-client-urls=%s --advertise-client-urls=%[2]s
		--listen-peer-urls=%s --initial-advertise-peer-urls=%[3]s --initial-cluster=default=%[3]s
		--cert-file=a.crt --key-file=a.key --trusted-ca-file=ca.crt`, dataDir, e.url, e.peerURL))
	e.run(t, e.etcdctl()+"endpoint health")
}

func (e *realEtcd) etcdctl() string {
	return "etcdctl --cacert=ca.crt --cert=a.crt --key=a.key --dial-timeout=1m --command-timeout=1m --endpoints=" +
		e.url + " "
}

func (e *realEtcd) run(t *testing.T, line string) string {
	t.Helper()
	out, err := apiservertest.Command(t, e.Dir, line).CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v\n%s", line, err, out)
	}
	return string(out)
}

// host returns a control plane node with a directory of its own.
func (e *realEtcd) host(t *testing.T, name string) backup.Host {
	dir := t.TempDir()
	in := func(file string) string { return filepath.Join(e.Dir, file) }
	h := backup.Host{Record: filepath.Join(dir, "record.json"), IdentityFile: in("identity.json"),
		Settings: backup.Settings{Cluster: "test", Host: name, Directory: dir, Identity: in("backup.key"),
			Keys: backup.Keys{Directory: dir},
			Etcd: backup.Etcd{Servers: []string{e.url}, CA: in("ca.crt"), Certificate: in("a.crt"), Key: in("a.key")}}}
	for _, file := range []string{pki.Kubernetes + ".crt", pki.Kubernetes + ".key",
		pki.Etcd + ".crt", pki.Etcd + ".key"} {
		path := filepath.Join(dir, file)
		check(t, os.MkdirAll(filepath.Dir(path), 0o700))
		check(t, os.WriteFile(path, []byte("content"), 0o600))
		h.Files = append(h.Files, path)
	}
	return h
}

// restoreBackup takes a backup on a host, and restarts the member from it.
func (e *realEtcd) restoreBackup(t *testing.T, h backup.Host) {
	taken, err := h.Take(t.Context(), backup.Requested)
	check(t, err)
	file, err := backup.Directory(h.Directory).Open(t.Context(), taken.Name)
	check(t, err)
	defer func() { _ = file.Close() }()
	archive, err := backup.Open(file, e.key)
	check(t, err)
	defer archive.Close()
	var snapshot strings.Builder
	check(t, archive.WriteState(&snapshot))

	e.kill()
	e.WriteFile(t, "snapshot", snapshot.String())
	e.run(t, fmt.Sprintf(`etcdutl snapshot restore snapshot --data-dir=restored --initial-advertise-peer-urls=%s
		--initial-cluster=default=%[1]s`, e.peerURL))
	e.start(t, "restored")
}

// losePower kills the member during a backup on a host, and starts it again.
func (e *realEtcd) losePower(t *testing.T, h backup.Host) {
	h.Say = func(string) { e.kill() } // a backup that need not wait reports nothing before it has the lock
	if _, err := h.Take(t.Context(), backup.Requested); err == nil {
		t.Fatal("the backup succeeded without etcd")
	}
	e.start(t, "data")
}

// aboutTheLock passes on the messages about the lock.
func aboutTheLock(messages chan<- string) func(string) {
	return func(text string) {
		if strings.Contains(text, "lock") {
			messages <- text
		}
	}
}

func TestRealEtcdLockOfADeadHolderIsTaken(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		disaster func(*realEtcd, *testing.T, backup.Host)
		next     string
		limit    time.Duration
	}{
		"restore, same host":        {(*realEtcd).restoreBackup, "m1", 10 * time.Second},
		"restore, other host":       {(*realEtcd).restoreBackup, "m2", 30 * time.Second},
		"power failure, same host":  {(*realEtcd).losePower, "m1", 10 * time.Second},
		"power failure, other host": {(*realEtcd).losePower, "m2", 30 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			e := newRealEtcd(t)
			c.disaster(e, t, e.host(t, "m1"))
			if got := e.run(t, e.etcdctl()+"get --prefix /kubewright"); !strings.Contains(got, "m1") {
				t.Fatalf("the lock was not left behind; etcd has %q", got)
			}

			messages := make(chan string, 10)
			h := e.host(t, c.next)
			h.Say = aboutTheLock(messages)
			start := time.Now()
			_, err := h.Take(t.Context(), backup.Requested)
			took := time.Since(start)
			t.Logf("the backup took %s", took)
			if err != nil || took > c.limit {
				t.Errorf("Take() = %v after %s; want a backup within %s", err, took, c.limit)
			}

			close(messages)
			for text := range messages {
				if c.next == "m1" || !strings.Contains(text, "m1") {
					t.Errorf("the backup on %s reported %q", c.next, text)
				}
			}
		})
	}
}

func TestRealEtcdLockOfALiveHolderIsKept(t *testing.T) {
	t.Parallel()
	e := newRealEtcd(t)
	m1, m2 := e.host(t, "m1"), e.host(t, "m2")
	var backups sync.WaitGroup
	defer backups.Wait()
	var finished atomic.Int32
	take := func(h backup.Host, say func(string)) {
		h.Say = say
		backups.Go(func() {
			if _, err := h.Take(t.Context(), backup.Requested); err != nil {
				t.Errorf("the backup on %s failed: %v", h.Settings.Host, err)
			}
			finished.Add(1)
		})
	}

	holding, release := make(chan string, 10), make(chan struct{})
	defer close(release)
	take(m1, func(text string) {
		holding <- text
		<-release
	})
	if text := <-holding; strings.Contains(text, "lock") {
		t.Fatalf("a backup that need not wait reported %q", text)
	}

	messages := make(chan string, 10)
	for _, h := range []backup.Host{m1, m2} {
		take(h, aboutTheLock(messages))
		select {
		case text := <-messages:
			if !strings.Contains(text, "m1") {
				t.Errorf("the backup on %s reported %q; want the holder's name", h.Settings.Host, text)
			}
		case <-time.After(time.Minute):
			t.Fatalf("the backup on %s does not report that it waits", h.Settings.Host)
		}
	}

	time.Sleep(25 * time.Second) // longer than a dead holder keeps the lock
	if n := finished.Load(); n > 0 {
		t.Errorf("%d backups ended while another held the lock", n)
	}
}

func TestRealEtcdMemberInDoubtWithholdsTheHeartbeat(t *testing.T) {
	t.Parallel()
	e := newRealEtcd(t)
	var heartbeats atomic.Int32
	monitor := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { heartbeats.Add(1) }))
	defer monitor.Close()
	h := e.host(t, "m1")
	h.HeartbeatURL = monitor.URL

	// An earlier backup has found that this member differs, and no majority has confirmed its data since.
	member, _, _ := strings.Cut(e.run(t, e.etcdctl()+"member list"), ",")
	record, err := json.Marshal(backup.Record{Suspects: map[string]string{member: "m1"}})
	check(t, err)
	check(t, os.WriteFile(h.Record, record, 0o600))
	taken, err := h.Take(t.Context(), backup.Scheduled)
	check(t, err)
	kept, err := backup.Directory(h.Directory).List(t.Context())
	if err != nil || len(kept) != 1 || heartbeats.Load() != 0 {
		t.Errorf("got %d backups (%v) and %d heartbeats; want a backup and none", len(kept), err, heartbeats.Load())
	}
	if !strings.Contains(taken.Inconsistency, "m1") {
		t.Errorf("the inconsistency is %q; want the member's name", taken.Inconsistency)
	}

	check(t, os.Remove(h.Record))
	if _, err := h.Take(t.Context(), backup.Scheduled); err != nil || heartbeats.Load() != 1 {
		t.Errorf("without a doubt, Take() = %v with %d heartbeats; want one", err, heartbeats.Load())
	}
}

func TestRealEtcdInterruptedBackupIsNoFailure(t *testing.T) {
	t.Parallel()
	e := newRealEtcd(t)
	// systemd interrupts a scheduled backup that hangs.
	for occasion, wantRecord := range map[backup.Occasion]bool{backup.Requested: false, backup.Scheduled: true} {
		ctx, interrupt := context.WithCancel(t.Context())
		h := e.host(t, "m1")
		h.Say = func(string) { interrupt() }
		_, err := h.Take(ctx, occasion)
		interrupt()
		record, _ := os.ReadFile(h.Record)
		if err == nil || strings.Contains(string(record), "failed") != wantRecord {
			t.Errorf("Take(%d) = %v, and recorded %q; want a recorded failure: %t", occasion, err, record, wantRecord)
		}
	}
}
