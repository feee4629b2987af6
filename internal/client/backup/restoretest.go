package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/kubewright/kubewright/internal/client/etcd"
)

// testEvery is the age at which a store's last successful test is repeated by the timer. It is slightly less than the
// timer's weekly interval.
const testEvery = 6 * 24 * time.Hour

// namedStore is a store and its name. The name is empty for the host's own directory.
type namedStore struct {
	name string
	Store
}

func (h Host) stores() []namedStore {
	list := []namedStore{{"", Directory(h.Directory)}}
	for _, s := range h.Stores {
		list = append(list, namedStore{s.Called, s})
	}
	return list
}

// Test restores the newest backup in each store into a short-lived etcd and API server, counts the objects and reads
// back the marker Secret. It records the result in the backup's metadata. Recently tested stores are skipped unless all
// is true, in which case it is also an error if there is no backup to test.
func (h Host) Test(ctx context.Context, all bool) error {
	return h.withLockIfAvailable(ctx, func(ctx context.Context) error {
		var failed []error
		tested := false
		for _, p := range h.stores() {
			found, err := h.testNewest(ctx, p, all)
			tested = tested || found
			failed = append(failed, err)
		}

		if err := errors.Join(failed...); err != nil || tested || !all {
			return err
		}
		missing := "backup"
		if h.Signing {
			missing = "signed backup"
		}
		return fmt.Errorf("no %s to test on this host or in any store; take one with \"kubewright backup now\"", missing)
	})
}

// withLockIfAvailable calls do while holding the cluster-wide backup lock. If etcd has no quorum, it calls do without
// the lock: a cluster that is down takes no backups, and testing its backups is then most important.
func (h Host) withLockIfAvailable(ctx context.Context, do func(ctx context.Context) error) error {
	config, err := h.Etcd.credentials()
	if err != nil {
		return err
	}
	members, _ := h.Etcd.members(ctx, config)
	if can := votersWithLeader(members); len(can) > 0 {
		return etcd.Locked(ctx, config, can[0].URL, lockKey, h.Settings.Host, do)
	}
	return do(ctx)
}

// BadError reports that a backup cannot be restored because the backup itself is faulty.
type BadError struct{ error }

func (e BadError) Unwrap() error { return e.error }

// inconclusiveError reports that a test could not be carried out. The backup may still be good.
type inconclusiveError struct{ error }

func (e inconclusiveError) Unwrap() error { return e.error }

// testNewest tests the newest backup in a store, if there is one.
func (h Host) testNewest(ctx context.Context, p namedStore, always bool) (tested bool, err error) {
	found, err := h.selectable(ctx, p)
	if err != nil {
		return false, err
	}

	now := time.Now()
	for _, i := range found {
		if !always && i.Good() && now.Sub(i.Test.Time) < testEvery {
			return false, nil
		}
	}

	if len(found) == 0 {
		return false, nil
	}
	return true, h.testOne(ctx, p, Newest(found)[0])
}

// testOne tests one backup and records the result.
func (h Host) testOne(ctx context.Context, p namedStore, i Info) error {
	from := cmp.Or(p.name, h.Directory)
	h.say("testing %s from %s", i.Name, from)
	objects, err := h.testRestore(ctx, p, i)
	if ctx.Err() != nil {
		return ctx.Err() // an interrupted test is inconclusive
	}

	test := Test{Time: time.Now().UTC().Truncate(time.Second), Host: h.Settings.Host, Objects: int(objects)}
	var noted error
	if errors.As(err, &inconclusiveError{}) {
		err = fmt.Errorf("backup %s in %s could not be tested: %w", i.Name, from, err)
	} else {
		if err != nil {
			err = BadError{fmt.Errorf("backup %s in %s cannot be restored: %w", i.Name, from, err)}
			test.Failed = err.Error()
		}
		noted = h.noteTest(ctx, p, i, test)
	}
	return errors.Join(err, noted,
		h.updateRecord(func(r *Record) { r.Tested = Run{Time: test.Time, Backup: i.Name}.failed(err) }))
}

// testRestore starts a temporary cluster from a backup, checks the marker and returns the number of objects.
func (h Host) testRestore(ctx context.Context, p namedStore, i Info) (objects int64, err error) {
	past, err := h.startOpened(ctx, p, i)
	if err != nil {
		return 0, err
	}
	defer past.Close()

	if i.Marker == "" {
		return past.Objects, nil // the API server was unavailable during the backup
	}
	switch found, err := readMarker(ctx, past.client); {
	case err != nil:
		return past.Objects, fmt.Errorf("reading the marker Secret written before the backup: %w", err)
	case found != i.Marker:
		return past.Objects, errors.New("the marker Secret does not have the value written just before the backup")
	}
	return past.Objects, nil
}

// findBackup finds a backup by name in the given store or, if store is empty, in the host's own directory. It rejects a
// backup with an invalid signature.
func (h Host) findBackup(ctx context.Context, store, name string) (namedStore, Info, error) {
	trust, err := h.trust()
	if err != nil {
		return namedStore{}, Info{}, err
	}

	for _, p := range h.stores() {
		if p.name != store {
			continue
		}

		all, err := p.List(ctx)
		if err != nil {
			return p, Info{}, err
		}
		if i := slices.IndexFunc(all, func(i Info) bool { return i.Name == name }); i >= 0 {
			if trust.Verify(all[i]) == Invalid {
				return p, Info{}, InvalidSignature(name)
			}
			return p, all[i], nil
		}
		return p, Info{}, fmt.Errorf("backup %s not found in %s", name, cmp.Or(store, h.Directory))
	}
	return namedStore{}, Info{}, fmt.Errorf("host %s has no store named %s; run \"kubewright apply\" to update its settings from the cluster file",
		h.Settings.Host, store)
}

// TestNamed tests the named backup.
func (h Host) TestNamed(ctx context.Context, store, name string) error {
	return h.withLockIfAvailable(ctx, func(ctx context.Context) error { // the lock keeps it from being pruned
		p, i, err := h.findBackup(ctx, store, name)
		if err != nil {
			return err
		}
		return h.testOne(ctx, p, i)
	})
}

// OpenNamed starts a temporary cluster from the named backup.
func (h Host) OpenNamed(ctx context.Context, store, name string) (*Opened, error) {
	p, i, err := h.findBackup(ctx, store, name)
	if err != nil {
		return nil, err
	}
	return h.startOpened(ctx, p, i)
}

// File opens the named backup without decrypting it.
func (h Host) File(ctx context.Context, store, name string) (io.ReadCloser, error) {
	p, _, err := h.findBackup(ctx, store, name)
	if err != nil {
		return nil, err
	}
	return p.Open(ctx, name)
}

// startOpened decrypts a backup with the cluster's own key and starts a temporary cluster from it on this host.
func (h Host) startOpened(ctx context.Context, p namedStore, i Info) (*Opened, error) {
	own, err := h.clusterKey()
	if err != nil {
		return nil, err
	}
	trust, err := h.trust()
	if err != nil {
		return nil, err
	}

	r, err := p.Open(ctx, i.Name)
	if err != nil {
		return nil, inconclusiveError{err}
	}
	defer func() { _ = r.Close() }()

	download := &failureTracker{from: r}
	past, err := func() (*Opened, error) {
		a, err := Open(download, own)
		if err != nil {
			return nil, err
		}
		defer a.Close()

		warning, err := trust.CheckListed(a, i)
		if err != nil {
			return nil, err
		}
		if warning != "" {
			h.say("Warning: %s", warning)
		}
		return startOpened(ctx, a, h.Directory, h.say)
	}()
	if err != nil && download.failed {
		err = inconclusiveError{err} // the download failed, so the backup may be intact
	}
	return past, err
}

// failureTracker is a reader that records whether any read failed.
type failureTracker struct {
	from   io.Reader
	failed bool
}

func (a *failureTracker) Read(b []byte) (int, error) {
	n, err := a.from.Read(b)
	a.failed = a.failed || (err != nil && !errors.Is(err, io.EOF))
	return n, err
}
