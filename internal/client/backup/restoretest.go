package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"
)

// testEvery is the age at which a remote store's last successful test is repeated by the timer. It is slightly less
// than the timer's weekly interval.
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
// back the marker Secret. It records the result in the backup's metadata. Recently tested remote stores are skipped
// unless all is true, in which case it is also an error if there is no backup to test.
func (h Host) Test(ctx context.Context, all bool) error {
	return h.withLockIfAvailable(ctx, func(ctx context.Context) error { return h.testStores(ctx, h.stores(), all) })
}

// testStores implements Test for the given stores.
func (h Host) testStores(ctx context.Context, stores []namedStore, all bool) error {
	var errs, failedTests []error
	tested := false
	for _, store := range stores {
		// Only this host tests its own directory. Skipping it would leave up to 13 days between two tests.
		_, local := store.Store.(Directory)
		testedStore, err := h.testNewest(ctx, store, all || local)
		tested = tested || testedStore
		errs = append(errs, err)
		if testedStore {
			failedTests = append(failedTests, err)
		}
	}

	// Each test replaces the recorded result, so a later pass has hidden an earlier failure.
	if failure := errors.Join(failedTests...); failure != nil && ctx.Err() == nil {
		errs = append(errs, h.updateRecord(func(r *Record) { r.Tested = r.Tested.failed(failure) }))
	}
	if err := errors.Join(errs...); err != nil {
		return err
	}
	if tested || !all {
		return nil
	}

	missing := "backup"
	if h.Signing {
		missing = "signed backup"
	}
	return fmt.Errorf("no %s to test on this host or in any store; take one with \"kubewright backup now\"", missing)
}

// withLockIfAvailable calls do while holding the cluster-wide backup lock. If etcd has no quorum, it calls do without
// the lock: a cluster that is down takes no backups, and testing its backups is then most important.
func (h Host) withLockIfAvailable(ctx context.Context, do func(ctx context.Context) error) error {
	config, err := h.Etcd.credentials()
	if err != nil {
		return err
	}
	members, _ := h.Etcd.members(ctx, config)
	if voters := votersWithLeader(members); len(voters) > 0 {
		return h.holdLock(ctx, config, voters[0].URL, do)
	}
	return do(ctx)
}

// BadError reports that a backup cannot be restored because the backup itself is faulty.
type BadError struct{ error }

func (e BadError) Unwrap() error { return e.error }

// inconclusiveError reports that a test could not be carried out. The backup may still be good.
type inconclusiveError struct{ error }

func (e inconclusiveError) Unwrap() error { return e.error }

// testNewest tests the newest backup in a store, if there is one. Unless force is set, it skips a store in which any
// backup has recently passed a test.
func (h Host) testNewest(ctx context.Context, store namedStore, force bool) (tested bool, err error) {
	backups, err := h.selectable(ctx, store)
	if err != nil {
		return false, err
	}

	now := time.Now()
	for _, i := range backups {
		if !force && i.Good() && now.Sub(i.Test.Time) < testEvery {
			return false, nil
		}
	}

	if len(backups) == 0 {
		return false, nil
	}
	return true, h.testOne(ctx, store, Newest(backups)[0])
}

// testOne tests one backup and records the result in the host's Record. It also records the result in the backup's
// metadata, unless the test was inconclusive and so says nothing about the backup.
func (h Host) testOne(ctx context.Context, store namedStore, info Info) error {
	location := cmp.Or(store.name, h.Directory)
	h.say("testing %s from %s", info.Name, location)
	objects, err := h.testRestore(ctx, store, info)
	if ctx.Err() != nil {
		return ctx.Err() // an interrupted test is inconclusive
	}

	test := Test{Time: time.Now().UTC().Truncate(time.Second), Host: h.Settings.Host, Objects: int(objects)}
	var noteErr error
	if errors.As(err, &inconclusiveError{}) {
		err = fmt.Errorf("backup %s in %s could not be tested: %w", info.Name, location, err)
	} else {
		if err != nil {
			err = BadError{fmt.Errorf("backup %s in %s cannot be restored: %w", info.Name, location, err)}
			test.Failed = err.Error()
		}
		noteErr = h.noteTest(ctx, store, info, test)
	}

	run := Run{Time: test.Time, Backup: info.Name}.failed(err) // marked as failed only if err is not nil
	recordErr := h.updateRecord(func(r *Record) { r.Tested = run })
	return errors.Join(err, noteErr, recordErr)
}

// testRestore starts a temporary cluster from a backup and returns its number of objects. It fails unless the marker
// Secret has the random value that was written just before the backup was taken.
func (h Host) testRestore(ctx context.Context, store namedStore, info Info) (objects int64, err error) {
	opened, err := h.startOpened(ctx, store, info)
	if err != nil {
		return 0, err
	}
	defer opened.Close()

	if info.Marker == "" {
		return opened.Objects, nil // no marker was written, because the API server was unavailable
	}
	return opened.Objects, opened.Use(ctx, func(ctx context.Context) error {
		switch marker, err := readMarker(ctx, opened.client); {
		case err != nil:
			return fmt.Errorf("reading the marker Secret written before the backup: %w", err)
		case marker != info.Marker:
			return errors.New("the marker Secret does not have the value written just before the backup")
		}
		return nil
	})
}

// findBackup finds a backup by name in the given store or, if store is empty, in the host's own directory. It rejects a
// backup with an invalid signature.
func (h Host) findBackup(ctx context.Context, store, name string) (namedStore, Info, error) {
	trust, err := h.trust()
	if err != nil {
		return namedStore{}, Info{}, err
	}

	for _, candidate := range h.stores() {
		if candidate.name != store {
			continue
		}

		all, err := candidate.List(ctx)
		if err != nil {
			return candidate, Info{}, err
		}
		i := slices.IndexFunc(all, func(info Info) bool { return info.Name == name })
		if i < 0 {
			return candidate, Info{}, fmt.Errorf("backup %s not found in %s", name, cmp.Or(store, h.Directory))
		}
		if trust.Verify(all[i]) == Invalid {
			return candidate, Info{}, InvalidSignature(name)
		}
		return candidate, all[i], nil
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

// startOpened decrypts a backup with the cluster's own key, verifies its origin, and starts a temporary cluster from it
// on this host. A failure to read from the store is returned as an inconclusiveError.
func (h Host) startOpened(ctx context.Context, store namedStore, info Info) (*Opened, error) {
	clusterKey, err := h.clusterKey()
	if err != nil {
		return nil, err
	}
	trust, err := h.trust()
	if err != nil {
		return nil, err
	}

	file, err := store.Open(ctx, info.Name)
	if err != nil {
		return nil, inconclusiveError{err}
	}
	defer func() { _ = file.Close() }()

	download := &failureTracker{from: file}
	verifyAndStart := func() (*Opened, error) {
		archive, err := Open(download, clusterKey.file.Identities...)
		if err != nil {
			return nil, err
		}
		defer archive.Close()

		warning, err := trust.CheckListed(archive, info)
		if err != nil {
			return nil, err
		}
		if warning != "" {
			h.say("Warning: %s", warning)
		}
		return startOpened(ctx, archive, h.Directory, h.say)
	}

	opened, err := verifyAndStart()
	if err != nil && download.failed {
		err = inconclusiveError{err} // the download failed, so the backup may be intact
	}
	return opened, err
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
