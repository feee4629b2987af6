package etcdmember_test

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"io"
	"slices"
	"strings"
	"testing"

	"filippo.io/age"

	"github.com/kubewright/kubewright/internal/client/backup"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/etcdmember"
	"github.com/kubewright/kubewright/internal/resource/testkit/hosttest"
)

// savedEtcd returns a backup, the snapshot in it, and its decryption key.
func savedEtcd(t *testing.T) (content, state, key []byte) {
	t.Helper()
	//lint:ignore SA1019 Existing backup keys are X25519, and age cannot mix them with post-quantum keys.
	k, err := age.GenerateX25519Identity()
	if err != nil {
		t.Fatal(err)
	}

	state = bytes.Repeat([]byte("etcd"), 1024)
	sum := sha256.Sum256(state)
	state = append(state, sum[:]...)
	var b bytes.Buffer
	if err := backup.Write(&b, []age.Recipient{k.Recipient()}, backup.Info{Format: backup.Format,
		Name: "prod-20261220T130000Z-m1", State: int64(len(state))}, nil, bytes.NewReader(state)); err != nil {
		t.Fatal(err)
	}
	if key, err = backup.FileKey(bytes.NewReader(b.Bytes()), k); err != nil {
		t.Fatal(err)
	}
	return b.Bytes(), state, key
}

// restoring returns a machine that can fetch the backup, with a fake etcdutl that copies the snapshot into the data
// directory.
func restoring(t *testing.T, content, key []byte) (*hosttest.Machine, *resource.Env, *[]string) {
	t.Helper()
	m := hosttest.New("m1", nil)
	env := m.Env(func(context.Context, string) (io.ReadCloser, error) {
		return io.NopCloser(bytes.NewReader(content)), nil
	})
	env.Secret = func(_ context.Context, _ resource.ID, name string) ([]byte, error) {
		if name != etcdmember.BackupKeySecret {
			t.Errorf("unexpected secret %s", name)
		}
		return key, nil
	}

	var asked []string
	m.SetProgram("etcdutl", func(_ context.Context, c resource.Command) (resource.Output, error) {
		asked = c.Args
		r, err := env.Files.Open(c.Args[2])
		if err != nil {
			return resource.Output{}, err
		}
		defer func() { _ = r.Close() }()
		for _, a := range c.Args {
			if dir, is := strings.CutPrefix(a, "--data-dir="); is {
				return resource.Output{}, env.Files.Write(dir+"/member/snap/db", resource.Attributes{Mode: 0o600}, r)
			}
		}
		return resource.Output{Code: 1, Stderr: "no --data-dir"}, nil
	})
	return m, env, &asked
}

func TestEtcdRestored(t *testing.T) {
	content, state, key := savedEtcd(t)
	_, env, asked := restoring(t, content, key)
	b := etcdmember.BackupFetched{Name: "prod-1", Digest: resource.DigestOf(content), Size: int64(len(content)),
		State: int64(len(state)), DataDir: "/var/lib/etcd"}
	r := etcdmember.Restored{Backup: b, Restore: "first", Bump: 1000000000, Name: "m1",
		PeerURL: "https://10.0.0.1:2380", Cluster: "m1=https://10.0.0.1:2380"}
	done := func(r resource.Resource) bool {
		t.Helper()
		o, err := r.Observe(t.Context(), env)
		if err != nil {
			t.Fatal(err)
		}
		return o.Blocked == "" && len(r.Diff(o)) == 0
	}

	for _, one := range []resource.Resource{b, r} {
		if done(one) {
			t.Errorf("%s is up to date before Apply", one.ID())
		}
		if err := one.Apply(t.Context(), env, resource.Observed{}); err != nil {
			t.Fatal(err)
		}
		if !done(one) {
			t.Errorf("%s is not up to date after Apply", one.ID())
		}
	}

	for _, want := range []string{"--bump-revision=1000000000", "--mark-compacted", "--initial-cluster-token=first",
		"--initial-cluster=" + r.Cluster} {
		if !slices.Contains(*asked, want) {
			t.Errorf("etcdutl arguments %q lack %s", *asked, want)
		}
	}

	f, err := env.Files.Open("/var/lib/etcd/member/snap/db")
	if err != nil {
		t.Fatal(err)
	}
	if got, err := io.ReadAll(f); err != nil || !bytes.Equal(got, state) {
		t.Errorf("the data has %d bytes, %v; want %d", len(got), err, len(state))
	}
	if left, err := env.Files.List("/var/lib/etcd"); err != nil || !slices.Equal(left, []string{"member"}) {
		t.Errorf("the data directory contains %v, %v", left, err)
	}

	// Another restore, even from the same backup, neither adopts nor replaces the data.
	r.Restore = "second"
	if o, err := r.Observe(t.Context(), env); err != nil || !strings.Contains(o.Blocked, "must be set aside first") {
		t.Errorf("observed by another restore: %+v, %v", o, err)
	}
	if err := b.Undo(t.Context(), env, resource.Observed{State: resource.Absent}); err != nil || done(b) {
		t.Errorf("Undo did not remove the backup: %v", err)
	}
}

// An unusable backup is detected when it is fetched, before anything is stopped.
func TestBackupIsNotFetched(t *testing.T) {
	content, state, key := savedEtcd(t)
	whole := etcdmember.BackupFetched{Name: "prod-1", Digest: resource.DigestOf(content), State: int64(len(state)),
		DataDir: "/var/lib/etcd"}
	for _, c := range []struct {
		name    string
		content []byte
		key     []byte
		free    uint64
		want    string
	}{
		{"another key", content, make([]byte, 16), 1 << 30, "corrupt"},
		{"no space for the write-ahead log", content, key, 100 << 20,
			"restoring the etcd snapshot needs 122.1MiB in /var/lib"},
		{"truncated", content[:len(content)-20], key, 1 << 30, "truncated"},
	} {
		m, env, _ := restoring(t, c.content, c.key)
		m.SetFree(c.free)
		b := whole
		b.Digest = resource.DigestOf(c.content)
		if err := b.Apply(t.Context(), env, resource.Observed{}); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %v; want %q", c.name, err, c.want)
		}
	}

	// A backup that the machine already has is not transferred.
	_, env, _ := restoring(t, content, key)
	env.Blob = func(context.Context, string) (io.ReadCloser, error) { return nil, errors.New("unexpected transfer") }
	whole.Kept = "/var/lib/kubewright/backups/prod-1.backup"
	if err := env.Files.Write(whole.Kept, resource.Attributes{Mode: 0o600}, bytes.NewReader(content)); err != nil {
		t.Fatal(err)
	}
	if err := whole.Apply(t.Context(), env, resource.Observed{}); err != nil {
		t.Error(err)
	}
}
